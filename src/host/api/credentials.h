// Extracts what authentication needs from a request.
#pragma once

#include <string>

#include "host/api/cors.h"
#include "host/api/route.h"
#include "net/http/protocol/message.h"
#include "registry/auth/credentials.h"

namespace hansa::api {

// Returns the credentials of a request to a route with this `need`. `repository` is empty if the path has no valid
// name. Cookies are omitted if another site may have caused the request.
auth::Credentials credentials_of(const http::Request& request, const Cors& cors, Need need,
                                 const oci::RepositoryName& repository);

// Returns the Cookie fields joined by "; ", even if another site has caused the request. A route that uses them needs
// its own protection against forged requests. All others use Credentials::cookies.
std::string all_cookies(const http::Request& request);

}  // namespace hansa::api
