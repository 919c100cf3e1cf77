// KeyStore lists and changes the trusted keys, for the admin API and the import alike. It records each
// change in the audit log. The caller decides who may do what. An acknowledged change holds on every node.
//
// Besides the errors named below, the methods fail like Catalog::submit().
//
// Thread safety: all methods may be called concurrently. `catalog` must outlive the object.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/task.h"
#include "base/json.h"
#include "catalog/catalog.h"
#include "extensions/trust/answers.h"
#include "extensions/trust/keys.h"
#include "registry/auth/audit.h"

namespace hansa::trust {

struct Addition;
struct KeyChanges;

// Who asks, for the audit log.
struct Actor {
  auth::Identity identity = {};
  std::string address = {};  // The client's address, or else how the request arrived.
};

class KeyStore {
 public:
  using Keys = io::Task<Result<std::vector<Key>>>;

  KeyStore(catalog::Catalog& catalog, auth::Audit audit) : catalog_(catalog), audit_(audit) {}

  Keys list();
  // Stores the keys in `content` (see parse_upload()), all or none, and returns them. A key that is already stored is
  // renamed if `name` is not empty. Fails with ErrorCode::invalid.
  Keys add(Store store, std::string content, std::string name, Actor actor);
  // Removes the key whose id starts with `id`, from `store` or from all stores, and returns it. Fails with
  // ErrorCode::not_found or invalid.
  Keys remove(std::string id, std::optional<Store> store, Actor actor);

  // Like add(), but skips the keys that were ever removed. Returns the number of new keys.
  io::Task<Result<std::size_t>> import(Store store, std::string content, std::string origin);
  // Remember that a source has been read completely.
  io::Task<Result<bool>> was_imported(std::string source);
  io::Task<Result<void>> set_imported(std::string source);

 private:
  io::Task<Result<KeyChanges>> store_keys(Store store, std::string content, Addition addition, Actor actor);
  void record(std::string_view action, const Actor& actor, const std::vector<Key>& keys) const;

  catalog::Catalog& catalog_;
  auth::Audit audit_;
};

answers::TrustKeyList describe_keys(const std::vector<Key>& keys);

}  // namespace hansa::trust
