// Inventory is one listing of zot's keys in a store. It takes the place of zot's dedupe cache, which may be lost: zot
// stores a duplicate blob as an empty object, a *placeholder*, whose content is that of any non-empty object with the
// same digest. It needs about 200 bytes per distinct blob.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "catalog/records/object_records.h"
#include "extensions/migrate/adoption/adoption.h"

namespace hansa::adoption {

inline constexpr std::size_t max_inventory_keys = 50'000'000;

class Inventory {
 public:
  struct Directory {
    std::optional<std::string> index_version;  // Set if it has an index.json.
    bool has_marker = false;                   // It has an oci-layout.
    std::vector<std::string> other_keys;       // Those two, and the unfinished uploads.
    bool is_repository() const { return index_version && has_marker; }
  };
  struct Blob {
    const oci::RepositoryName* directory = nullptr;  // Points into directories().
    std::uint64_t size = 0;
  };

  // Lists the store and reports the progress. Fails with the store's errors, or with ErrorCode::too_many.
  static io::Task<Result<Inventory>> list(const Ports& ports, std::string store);

  Inventory(Inventory&&) = default;
  Inventory& operator=(Inventory&&) = default;

  const std::map<oci::RepositoryName, Directory>& directories() const { return directories_; }
  const std::map<oci::Digest, std::vector<Blob>>& blobs() const { return blobs_; }
  // Returns the repositories that zot serves from this store, which are those that subPaths routes to it.
  const std::vector<oci::RepositoryName>& repositories() const { return repositories_; }

  // Returns true if the repository has an object for the digest, even if only a placeholder.
  bool contains(const oci::RepositoryName& repository, const oci::Digest& digest) const;
  // Returns the objects of the digest that are not placeholders, in the order of their keys.
  std::vector<catalog::BucketObject> copies_of(const oci::Digest& digest) const;
  // Returns the key of a blob, relative to the store's root directory.
  std::string key_of(const oci::Digest& digest, const Blob& blob) const;

 private:
  Inventory() = default;
  void add(const object_store::ObjectInfo& object);

  std::string prefix_;
  std::map<oci::RepositoryName, Directory> directories_;
  std::map<oci::Digest, std::vector<Blob>> blobs_;
  std::vector<oci::RepositoryName> repositories_;
  std::size_t keys_ = 0;
};

// Returns the first repository of the inventory whose index.json is not the one that was adopted, if there is one.
io::Task<Result<std::optional<oci::RepositoryName>>> first_changed_repository(catalog::Catalog& catalog,
                                                                              std::string store,
                                                                              const Inventory& inventory);

}  // namespace hansa::adoption
