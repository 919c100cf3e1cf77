// Destination is the registry into which an import writes: a node in this process, or a running server (ADR 108).
//
// Thread safety: use it on one executor. Await each task before its reference parameters end.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/random.h"
#include "catalog/catalog.h"
#include "extensions/migrate/importer/lookup.h"
#include "extensions/migrate/importer/source_files.h"
#include "extensions/migrate/layout/layout_index.h"
#include "host/cli/client.h"
#include "registry/registry.h"

namespace hansa::importer {

struct SourceBlob {
  oci::Digest digest;
  std::string file;  // The path of a file that has only this blob, or empty.
  std::function<io::Task<Result<SourceFile>>()> open;
  bool is_missing = false;  // True if look_up() has shown that the repository lacks it.
  // The only repository from which the blob may be mounted. A source can name any digest, so this is either a
  // repository to which the same source has delivered the bytes, or one of LookupAnswer::locations.
  std::optional<oci::RepositoryName> mount_from = {};
};

class Destination {
 public:
  virtual ~Destination() = default;
  // Fails with ErrorCode::denied if the repository is a cache. Any other obstacle may be left to the writes.
  virtual io::Task<Result<void>> admit(oci::RepositoryName repository) = 0;
  // Makes the blob present in the repository. Returns true if the source's bytes were read and verified, and false if
  // the repository had the blob or has mounted it.
  virtual io::Task<Result<bool>> put_blob(const oci::RepositoryName& repository, const SourceBlob& blob) = 0;
  virtual std::size_t max_concurrent_blobs() const = 0;
  virtual io::Task<Result<void>> put_manifest(const oci::RepositoryName& repository, SourceManifest manifest) = 0;
  virtual std::size_t max_tags_per_put() const = 0;
  // Returns the digest of a manifest, and renews it (H6). Fails with ErrorCode::not_found unless it is known to exist.
  virtual io::Task<Result<oci::Digest>> resolve(const oci::RepositoryName& repository, oci::Reference reference) = 0;
  virtual io::Task<Result<oci::NamespaceAccess>> namespace_of(std::string name_space) = 0;
  // Fails with ErrorCode::denied unless the user may pull and push there.
  virtual io::Task<Result<LookupAnswer>> look_up(oci::RepositoryName repository, Lookup lookup) = 0;
  // Returns the next page of the catalog, which is empty at its end.
  virtual io::Task<Result<std::vector<std::string>>> repositories_after(std::string last) = 0;
};

enum class Transfer : std::uint8_t {
  link,  // As a hard link, if the blob is a file of its own.
  copy,
  link_or_copy,  // As a copy if the file is on another file system.
};

// How a node in this process treats caches. With the default value, only the commit of a manifest refuses one.
struct CacheRules {
  std::function<io::Task<Result<void>>(oci::RepositoryName)> admit = nullptr;  // See Destination::admit().
  bool fills_caches = false;  // For the takeover of zot's storage, which has settled the kinds beforehand.
};

// Writes with the same code as a push, and with all rights. The references must outlive the result.
std::unique_ptr<Destination> make_local_destination(registry::Registry& registry, catalog::Catalog& catalog,
                                                    Transfer transfer, CacheRules caches = {}, ReadRules readers = {});
// Pushes like any client, so that rights, quotas and policies apply, and retries after faults. Use the result on the
// executor of `client`. The references must outlive the result.
Result<std::unique_ptr<Destination>> make_remote_destination(cli::Client& client, io::Random& random);

}  // namespace hansa::importer
