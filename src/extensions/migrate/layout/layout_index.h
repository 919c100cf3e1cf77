// The access to OCI image layouts. It parses the index.json of a layout, and derives tags from the image names in it.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/task.h"
#include "base/json.h"
#include "base/oci/digest.h"
#include "base/oci/home_namespace.h"
#include "base/oci/manifest.h"
#include "base/oci/name.h"
#include "base/oci/push_time.h"
#include "base/result.h"

namespace hansa::importer {

inline constexpr const char* name_annotation = "org.opencontainers.image.ref.name";
inline constexpr const char* containerd_name_annotation = "io.containerd.image.name";

// All entries of an index.json that have the same digest.
struct LayoutEntry {
  std::string media_type = {};
  std::vector<oci::Tag> tags = {};
  std::size_t row = 0;  // Position of the first of them.
  bool named = false;   // One of them has a name, although that may not have become a tag.
  // When the manifest and its tags were pushed, as far as the source says. A tag without a time has the manifest's.
  std::optional<oci::PushTime> pushed = {};
  std::map<oci::Tag, oci::PushTime> tag_times = {};

  // Takes the time that one entry of index.json states in oci::push_time_annotation. The manifest gets the latest.
  void add_time(const std::optional<oci::Tag>& tag, std::string_view annotation);
};

// A manifest to store.
struct SourceManifest {
  oci::Digest digest;
  std::string media_type;
  std::string body;
  std::vector<oci::Tag> tags;                // At most max_tags_per_put().
  std::optional<oci::PushTime> pushed = {};  // If unset, it counts as pushed now.
  bool overwrite = false;  // If false, a server does not move a tag that a client has pushed meanwhile.
  std::optional<oci::Digest> replaces = {};  // The tags move only if they still have this value.
  std::string imported_from = {};            // See oci::imported_from_header.
};

struct LayoutIndex {
  std::map<oci::Digest, LayoutEntry> entries;
  std::vector<std::string> problems;
  std::map<oci::Digest, oci::NamespaceAccess> homes;
  bool in_push_order = false;  // See is_hansa_export().
};

// Returns an object whose "manifests" is a list or null. Fails with ErrorCode::invalid.
Result<Json> parse_index_file(std::string_view text);
// Hansa lists all manifests of a repository in the order of their pushes, also those that wait for garbage collection.
bool is_hansa_export(const Json& index);

// Returns the tag in `name`, which is a tag or a full image name such as "registry.example/app:1.0". A full name
// without tag and digest means "latest". Returns nullopt if the name has only a digest. Fails if the tag is invalid.
Result<std::optional<oci::Tag>> tag_in_name(std::string_view name);

// "manifests" may be null, as in a newly created layout. If the names of different manifests have the same tag, the
// first gets it and the others are reported as problems.
Result<LayoutIndex> parse_layout_index(std::string_view text);

// Returns the media type of a manifest whose index entry has none, from its mediaType field or else from its structure.
std::string guess_media_type(std::string_view body);

// An OCI image layout and the repository into which it is imported.
struct OciLayout {
  std::string path;  // A directory, or a location in a bucket.
  oci::RepositoryName repository;
  // True for the storage of a registry, which leaves untagged manifests to garbage collection. In an export, a manifest
  // without a name is there because the user wants it.
  bool from_registry = false;
  // For a bundle (bundle_plan.h), this replaces index.json. A bundle can be imported again, so the import adds no tag
  // of its own after a problem, and leaves an index out if one of its children fails.
  std::shared_ptr<const LayoutIndex> planned = nullptr;
  // True if several images arrive in no known order. An entry without a time then gets its build date as a guess.
  bool guesses_times = false;
};

// LayoutAccess reads OCI image layouts and writes their content into the registry. It is implemented for directories
// (extensions/migrate/importer/tree_layouts.h) and for zot's bucket (extensions/migrate/adoption/bucket_layouts.h).
//
// Thread safety: use it from one coroutine at a time.
class LayoutAccess {
 public:
  using Entries = std::vector<std::pair<oci::Digest, LayoutEntry>>;
  using SomeEntries = std::span<const Entries::value_type>;
  virtual ~LayoutAccess() = default;

  // Announces the layout that is imported next. `number` counts from 1.
  virtual void begin(const OciLayout&, std::size_t /*number*/, std::size_t /*count*/) {}
  virtual io::Task<Result<std::string>> read_index(OciLayout layout) = 0;
  // Sorts the entries by push order, because retention ranks manifests from the same GC tick by the order of their
  // records. It may set LayoutEntry::pushed from what else the source knows.
  virtual Entries in_order_of_push(const LayoutIndex& index, const OciLayout& layout) = 0;
  // Announces the entries that are imported next, so that the work for some of them can be done in parallel. Returns
  // how many of the first entries it has covered, at least one. The caller imports those, and then calls it with the
  // rest.
  virtual io::Task<std::size_t> prepare(OciLayout, SomeEntries entries) { co_return entries.size(); }
  // Fails with ErrorCode::corrupt if the content does not match the digest. It also reads configurations.
  virtual io::Task<Result<std::string>> read_manifest(OciLayout layout, oci::Digest digest) = 0;
  virtual io::Task<bool> is_absent(OciLayout layout, oci::Digest digest) = 0;

  // Makes the blobs present in the repository, and adds the number of those that the registry lacked to `added`.
  virtual io::Task<Result<void>> import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs,
                                              std::size_t& added) = 0;
  // Keeps an imported manifest from garbage collection for a while. Fails with ErrorCode::not_found if it is gone.
  virtual io::Task<Result<void>> confirm_manifest(oci::RepositoryName repository, oci::Digest digest) = 0;
  // Returns the manifest of the tag if the tag exists and the import may not move it.
  virtual io::Task<Result<std::optional<oci::Digest>>> fixed_target(oci::RepositoryName repository, oci::Tag tag) = 0;
  // Fails if the repository takes no import. It is called for every repository before anything is written.
  virtual io::Task<Result<void>> admit(oci::RepositoryName /*repository*/) { co_return {}; }
  virtual io::Task<Result<oci::NamespaceAccess>> namespace_of(std::string name_space) = 0;
  // Returns the digests of manifests and blobs that were purged from the repository (see LookupAnswer::purged).
  virtual io::Task<Result<std::vector<oci::Digest>>> purged_from(oci::RepositoryName /*repository*/) {
    co_return std::vector<oci::Digest>();
  }
  virtual std::size_t max_tags_per_put() const = 0;
  virtual io::Task<Result<void>> put_manifest(oci::RepositoryName repository, SourceManifest manifest) = 0;
};

}  // namespace hansa::importer
