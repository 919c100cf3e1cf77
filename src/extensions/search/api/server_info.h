// What /v2/_zot/ext/mgmt tells every client, also one that has not logged in. It must never hold a secret, a path or
// the address of an internal server.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace hansa::api::search {

struct ServerInfo {
  struct TokenService {
    std::string realm;
    std::string service;
  };
  // The methods that a login page can offer.
  struct Logins {
    bool passwords = false;  // htpasswd or LDAP. Clients are not told which.
    bool api_keys = false;
    std::optional<TokenService> bearer;
    std::map<std::string, std::string> openid_providers;  // The display name by key. A name may be empty.
    bool anonymous_access = false;                        // Whether some repository has an anonymous policy.
  };

  std::string version;
  std::string spec_version;
  std::vector<std::string> extensions;  // Those of zot's that this program implements, whether enabled or not.
  std::optional<Logins> logins;         // nullopt if no method is configured.
};

// Returns the JSON in zot's format.
std::string mgmt_json(const ServerInfo& info);

}  // namespace hansa::api::search
