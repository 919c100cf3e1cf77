// MirroredManifests fetches single manifests and commits them. It checks no permissions.
//
// The methods fail with the errors of upstream::Client and of a push, and with ErrorCode::precondition if the tag to
// set was pushed by a client, or has changed since the upstream was asked (catalog::TagClaim).
//
// Thread safety: may be used from any executor.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/resource_budget.h"
#include "catalog/plan/plan_mirror.h"
#include "extensions/mirror/blobs/mirrored_blobs.h"

namespace hansa::mirror {

// Per upstream, for fetched manifests that are too large for an incomplete record and so wait in memory.
inline constexpr std::size_t max_held_manifest_bytes = 16 * MiB;
// The most incomplete manifests (completer.h) in all repositories. A further manifest is stored only once its blobs
// have arrived. Concurrent commits may exceed the limit slightly.
inline constexpr std::size_t max_incomplete_in_total = 1024;

// A manifest whose body matches its digest.
struct Document {
  oci::Digest digest;
  std::shared_ptr<const std::string> body;
  std::shared_ptr<const oci::Manifest> manifest;
  ResourceBudget::Handle reservation = nullptr;
};
// Fails with ErrorCode::invalid if the body does not match the digest, and otherwise like oci::parse_manifest().
io::Task<Result<Document>> parse_document(oci::Digest digest, std::string media_type, std::string body);

enum class Demand : std::uint8_t {
  pull,  // A client has just asked for the image, so older copies give way on a short disk.
  none,  // The attempt repeats an earlier one. It uses only free space, or it would evict images that are in use.
};

class MirroredManifests {
 public:
  using Claim = std::optional<catalog::TagClaim>;  // The tag to set, or nullopt for none.
  using Progress = std::function<void(CopyProgress)>;

  MirroredManifests(Context& context, MirroredBlobs& blobs) : context_(context), blobs_(blobs) {}

  // Fails with ErrorCode::too_many if the documents of the upstream would exceed max_held_manifest_bytes, and like
  // catalog::require_unpurged() for a polling rule.
  io::Task<Result<Document>> fetch(MirroredRepository target, oci::Reference reference);
  // Returns the manifest from the repository's incomplete record, or nullopt if there is none.
  io::Task<Result<std::optional<Document>>> find_incomplete(oci::RepositoryName repository, oci::Digest digest);
  // Returns a manifest that the repository contains.
  io::Task<Result<Document>> read(oci::RepositoryName repository, catalog::ManifestState state);

  // Makes the manifest available to clients as early as possible. Returns true if it was recorded as incomplete, so
  // that its blobs must still be fetched. Returns false if it is stored with all its blobs.
  io::Task<Result<bool>> admit(MirroredRepository target, Document document, Claim claim);
  // Fetches the missing blobs and stores the manifest. `on_progress` may be null.
  io::Task<Result<void>> copy(MirroredRepository target, Document document, Progress on_progress);
  // Works like copy(), but fails with ErrorCode::precondition if the incomplete manifest is deleted in the meantime.
  // Fails with ErrorCode::out_of_space if the image does not fit in the space that `demand` allows.
  io::Task<Result<void>> complete(MirroredRepository target, Document document, Demand demand);
  // Points a tag at a manifest that the repository contains, and returns true if that changed anything.
  io::Task<Result<bool>> set_tag(MirroredRepository target, oci::Digest digest, Claim claim);

  // These remove what came from the target's upstream, and leave anything else alone. An attachment goes with the
  // untagged indexes that list it, which are former versions of an index of referrers.
  io::Task<Result<bool>> remove_tag(MirroredRepository target, oci::Tag tag);
  io::Task<Result<void>> remove_attachment(MirroredRepository target, oci::Digest digest);

 private:
  Result<std::vector<oci::Descriptor>> missing_blobs(const MirroredRepository& target, const Document& document);
  io::Task<Result<bool>> add_incomplete(const MirroredRepository& target, const Document& document, const Claim& claim);
  io::Task<Result<void>> fetch_blobs(const MirroredRepository& target, const Document& document,
                                     const Progress& on_progress);
  io::Task<Result<void>> fetch_into_free_space(const MirroredRepository& target, const Document& document,
                                               std::uint64_t bytes);
  io::Task<Result<void>> store(const MirroredRepository& target, const Document& document, const Claim& claim,
                               bool if_incomplete);

  Context& context_;
  MirroredBlobs& blobs_;
  std::atomic<std::uint64_t> undemanded_bytes_ = 0;  // What the running attempts with Demand::none may still store.
  ResourceBudget held_{"large manifests", ResourceBudget::no_total_limit, PerClientQuota(max_held_manifest_bytes)};
};

}  // namespace hansa::mirror
