// The routes of the browser login: GET /zot/auth/login, GET /zot/auth/callback/{provider} and POST
// /zot/auth/backchannel-logout/{provider}.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "catalog/catalog.h"
#include "extensions/accounts/api/browser_sessions.h"
#include "extensions/accounts/api/name_claims.h"
#include "extensions/openid/relying_party.h"
#include "host/api/route.h"
#include "registry/auth/audit.h"

namespace hansa::api {

// The referenced objects must outlive all requests.
struct OpenidServices {
  // Returns the relying party of the current configuration, which is never null. It is called on any event loop.
  std::function<std::shared_ptr<openid::RelyingParty>()> party;
  std::function<std::shared_ptr<NameClaims>()> names;  // Likewise.
  BrowserSessions& sessions;
  catalog::Catalog& catalog;
  auth::Audit audit;
  bool has_login_page = false;  // The web interface explains failed logins at openid::login_page_path.
};

std::vector<Route> openid_routes(OpenidServices services);

}  // namespace hansa::api
