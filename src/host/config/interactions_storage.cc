// The warnings about stores: their drivers, their retention policies, and what a sub-path does not inherit.
#include <algorithm>

#include <fmt/core.h>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/glob.h"
#include "host/config/feature.h"
#include "host/config/retention.h"

namespace hansa::config {
namespace {

// Returns true if the pattern can match a repository whose first component is `first`. It tries the beginnings of the
// pattern that end with a component, and closes a brace that such a cut leaves open.
bool may_match_below(const oci::Glob& pattern, std::string_view first) {
  const std::string text = pattern.text() + "/";
  for (std::size_t end = text.find('/'); end != std::string::npos; end = text.find('/', end + 1)) {
    for (const char* closing : {"", "}"}) {
      const auto beginning = oci::Glob::compile(text.substr(0, end) + closing);
      if (beginning && beginning->matches(first)) return true;
    }
  }
  return false;
}

std::string policy_key(const Section& store, std::size_t index) {
  return fmt::format("{}.retention.policies[{}]", store.path(), index);
}

void warn_about_store(const StoreSettings& settings, const Section& store, Problems& problems) {
  constexpr std::uint64_t largest_part = 20 * MiB;  // As the help of chunksize says.
  warn_about_hidden_rules(settings.retention.rules, store.path() + ".retention.policies", problems);
  warn_about_unnamed_kinds(settings.retention.rules, store.path() + ".retention.policies", problems);
  if (!settings.bucket) return;
  const Section driver = store.object("storageDriver");
  if (!settings.redirect_blob_url) {
    driver.warn_unused({"redirectendpoint"}, "while " + store.path() + ".redirectBlobURL is false");
  }
  if (settings.bucket->part_size > largest_part) {
    driver.warn("chunksize", "is lowered to 20 MiB, because the parts of uploads are held in memory");
  }
}

void warn_about_cache_driver(const Storage& settings, const Section& storage) {
  const Section driver = storage.object("cacheDriver");
  if (!settings.redis) return;
  if (driver.find("url") != nullptr) {
    driver.warn_unused({"addr", "db", "username", "password", "master_name", "sentinel_username", "sentinel_password"},
                       "beside storage.cacheDriver.url; remove one of them");
  } else if (driver.find("master_name") == nullptr) {
    driver.warn_unused({"sentinel_username", "sentinel_password"}, "without storage.cacheDriver.master_name; set it");
  }
}

// `written` has the keys of the sub-path with their defaults, because an operator who wrote one has decided.
void warn_about_inheritance(const ValidFile& file, const SubPath& path, const Section& written) {
  const Section storage = file.given.object("storage");
  if (file.config.storage.gc && written.find("gc") == nullptr) {
    written.warn("gc", "is false by default and is not inherited from storage.gc, so nothing below " + path.route +
                           " is ever removed; set it to true or false");
  }
  std::vector<std::string> keys = {"hydrateBlobOnRead", "redirectBlobURL"};
  if (key_schema().find_path("storage.maxRepoBytes") != nullptr) keys.emplace_back("maxRepoBytes");  // Of an extension.
  if (path.gc) keys.insert(keys.end(), {"gcDelay", "gcInterval", "gcTimeWindow"});
  for (const std::string& key : keys) {
    if (storage.find(key) == nullptr || written.find(key) != nullptr) continue;
    written.warn(key, "is not inherited from storage." + key + "; set it here too");
  }
  const Section retention = written.object("retention");
  for (const std::string key : {"dryRun", "delay"}) {
    if (!path.gc || storage.object("retention").find(key) == nullptr || retention.find(key) != nullptr) continue;
    retention.warn(key, "is not inherited from storage.retention." + key + "; set it here too");
  }
}

void warn_about_routes_of_policies(const ValidFile& file, const SubPath& path, const Section& written) {
  constexpr std::string_view unlikely_name = "0-any-other-name";
  const std::string first = path.route.substr(1);
  const auto& outer = file.config.storage.retention.rules.policies;
  for (std::size_t i = 0; i < outer.size(); ++i) {
    for (const oci::Glob& pattern : outer[i].repositories) {
      if (!may_match_below(pattern, first)) continue;
      // A pattern for all repositories is not a mistake if the sub-path has a retention section of its own.
      if (written.find("retention") != nullptr && may_match_below(pattern, unlikely_name)) continue;
      file.in.warn(policy_key(file.given.object("storage"), i) + ".repositories",
                   "\"" + pattern.text() + "\" has no effect below " + path.route + ", because " + written.path() +
                       " inherits nothing; put the policy into its retention, and set its gc");
    }
  }
  const auto& own = path.retention.rules.policies;
  for (std::size_t i = 0; i < own.size(); ++i) {
    for (const oci::Glob& pattern : own[i].repositories) {
      if (may_match_below(pattern, first)) continue;
      file.in.warn(policy_key(written, i) + ".repositories",
                   "\"" + pattern.text() + "\" matches no repository of " + written.path() +
                       "; patterns match whole names, such as " + first + "/**");
    }
  }
}

}  // namespace

void warn_about_stores(const ValidFile& file) {
  const Section storage = file.given.object("storage");
  warn_about_store(file.config.storage, storage, file.in.problems());
  warn_about_cache_driver(file.config.storage, storage);
  const Section routes = file.in.object("storage.subPaths");
  for (const SubPath& path : file.config.storage.sub_paths) {
    const Section store = storage.object("subPaths").entry(path.route);
    warn_about_store(path, store, file.in.problems());
    if (routes.entry(path.route).has("cacheDriver")) {
      store.warn("cacheDriver", "has no effect, because all stores share the metadata of the default store");
    }
    store.warn_unused({"remoteCache"}, "because all stores share the metadata of storage; remove it");
    if (path.bucket) {
      store.warn_unused({"rootDirectory"}, "with a bucket; storage.rootDirectory holds all caches, so remove it");
      store.object("storageDriver")
          .warn_unused({"chunksize"}, "because all stores use storage.storageDriver.chunksize; remove it");
    }
    warn_about_inheritance(file, path, routes.entry(path.route));
    warn_about_routes_of_policies(file, path, routes.entry(path.route));
  }
}

}  // namespace hansa::config
