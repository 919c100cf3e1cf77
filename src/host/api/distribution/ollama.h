// Additional response headers without which ollama can neither push nor pull (docs/adr/0016-lenient-requests.md).
#pragma once

#include <string>
#include <string_view>

#include "net/http/protocol/message.h"

namespace hansa::api::distribution {

bool is_from_ollama(const http::Request& request);

// Returns the value of Docker-Upload-Location for the upload at `path`. ollama prefers that header to Location, and
// cannot resolve a path in either.
//
// Without `external_url`, the host is the one that the request names. The URL then has a scheme only if the client is
// known to use TLS. ollama adds "http" to a URL without a scheme if it runs with --insecure, and fails otherwise, so a
// proxy that terminates TLS cannot cause an unencrypted upload.
std::string ollama_upload_url(const http::Request& request, const std::string& external_url, std::string_view path);

}  // namespace hansa::api::distribution
