#include "extensions/migrate/adoption/inventory.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/io/wait.h"
#include "catalog/plan/plan_adoption.h"
#include "catalog/records/route.h"
#include "extensions/migrate/adoption/zot_key.h"

namespace hansa::adoption {
namespace {

constexpr std::size_t pages_per_log_line = 100;

}  // namespace

io::Task<Result<Inventory>> Inventory::list(const Ports& ports, std::string store) {
  const Store& bucket = ports.stores.at(store);
  const std::string location = bucket.objects->location(bucket.zot_prefix);
  Inventory inventory;
  inventory.prefix_ = bucket.zot_prefix;
  std::string token;
  for (std::size_t pages = 1; pages == 1 || !token.empty(); ++pages) {
    if (ports.on_activity) {
      ports.on_activity(fmt::format("listing zot's objects in {} ({} so far)", location, inventory.keys_));
    }
    if (pages % pages_per_log_line == 0) {
      ports.log.info("listing zot's objects", {{"url", location}, {"count", inventory.keys_}});
    }
    HANSA_CO_TRY(auto page, co_await bucket.objects->list(bucket.zot_prefix, token));
    for (const object_store::ObjectInfo& object : page.items) inventory.add(object);
    if (inventory.keys_ > max_inventory_keys) {
      co_return make_error(ErrorCode::too_many,
                           fmt::format("{} has more than {} objects of zot; copy the images with a registry client",
                                       location, max_inventory_keys));
    }
    token = std::move(page.next);
  }
  for (const auto& [name, directory] : inventory.directories_) {
    if (!directory.is_repository() || catalog::store_of(name, ports.stores) != store) continue;
    inventory.repositories_.push_back(name);
  }
  co_return inventory;
}

void Inventory::add(const object_store::ObjectInfo& object) {
  if (!object.key.starts_with(prefix_)) return;
  const auto key = parse_zot_key(std::string_view(object.key).substr(prefix_.size()));
  if (!key) return;
  ++keys_;
  auto& [name, directory] = *directories_.try_emplace(key->repository).first;
  if (key->kind == ZotKey::Kind::blob) {
    blobs_[key->digest].push_back({&name, object.size});
    return;
  }
  if (key->kind == ZotKey::Kind::index) directory.index_version = object.version;
  if (key->kind == ZotKey::Kind::marker) directory.has_marker = true;
  directory.other_keys.push_back(object.key);
}

bool Inventory::contains(const oci::RepositoryName& repository, const oci::Digest& digest) const {
  const auto found = blobs_.find(digest);
  return found != blobs_.end() &&
         std::ranges::any_of(found->second, [&repository](const Blob& blob) { return *blob.directory == repository; });
}

std::vector<catalog::BucketObject> Inventory::copies_of(const oci::Digest& digest) const {
  std::vector<catalog::BucketObject> copies;
  const auto found = blobs_.find(digest);
  if (found == blobs_.end()) return copies;
  const bool has_placeholders = is_placeholder(digest, 0);
  for (const Blob& blob : found->second) {
    if (blob.size == 0 && has_placeholders) continue;
    copies.push_back({.key = key_of(digest, blob), .size = blob.size, .adopted = true});
  }
  std::ranges::sort(copies, {}, &catalog::BucketObject::key);
  return copies;
}

std::string Inventory::key_of(const oci::Digest& digest, const Blob& blob) const {
  return prefix_ + blob_key(*blob.directory, digest);
}

io::Task<Result<std::optional<oci::RepositoryName>>> first_changed_repository(catalog::Catalog& catalog,
                                                                              std::string store,
                                                                              const Inventory& inventory) {
  auto query = [&]() -> Result<std::optional<oci::RepositoryName>> {
    for (const oci::RepositoryName& name : inventory.repositories()) {
      HANSA_TRY(const auto adopted, catalog.read(catalog::adopted_repository, store, name));
      const auto& version = inventory.directories().at(name).index_version;
      if (!adopted || adopted->index_version != version) return std::optional(name);
    }
    return std::optional<oci::RepositoryName>();
  };
  co_return co_await io::blocking(io::Pool::metadata, std::move(query));
}

}  // namespace hansa::adoption
