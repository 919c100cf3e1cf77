// The requests of `hansa cache` on the admin socket. Each request and each answer is a JSON object:
//
//   {verb: "create", site, trusted, urls}   ->  {id, site, trusted, createdAt, join}
//   {verb: "list"}                          ->  {credentials: [{id, site, trusted, createdAt}]}
//   {verb: "revoke", id}                    ->  {id}
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "extensions/accounts/cache_credentials.h"
#include "registry/auth/audit.h"

namespace hansa::admin {

struct CacheVerbPorts {
  accounts::CacheCredentials& credentials;
  auth::Audit audit;
  std::function<std::vector<std::string>()> default_servers;  // For a join URL without `urls`. May block.
};

io::Task<Result<std::string>> answer_cache(CacheVerbPorts ports, std::string request);

}  // namespace hansa::admin
