// How a cache node passes a request to a store node, and the response back (RFC 9110, section 7.6). Pure functions.
#pragma once

#include <string>

#include "net/http/client/client.h"
#include "net/http/protocol/message.h"

namespace hansa::cache {

// Returns the request for a store node, without the credential. Its body is that of `request`. No field of the cache
// protocol comes from the client. `authority` is the fingerprint of the file that verifies client certificates.
http::ClientRequest forwarded_request(const http::Request& request, std::string authority);

// Omits the fields that describe one connection, and those of the cache protocol.
http::Headers end_to_end_fields(const http::Headers& received);

http::Response forwarded_response(http::ClientResponse received, http::Method method);

}  // namespace hansa::cache
