// Helpers shared by the handlers of the distribution API: paths, entity tags and pagination.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/metrics/server_metrics.h"
#include "base/oci/digest.h"
#include "base/oci/name.h"
#include "net/http/protocol/message.h"

namespace hansa::api::distribution {

inline constexpr std::string_view digest_header = "Docker-Content-Digest";

// Return paths such as "/v2/{name}/blobs/{digest}". They have no host, so they work behind any proxy.
std::string blob_path(const oci::RepositoryName& name, const oci::Digest& digest);
std::string manifest_path(const oci::RepositoryName& name, const oci::Digest& digest);
std::string upload_path(const oci::RepositoryName& name, std::string_view session);

// Strips parameters and converts to lower case: "Text/Html; charset=x" becomes "text/html".
std::string base_media_type(std::string_view field);

// Returns the entity tag of content, which is its digest in quotes.
std::string entity_tag(std::string_view digest);
// Returns whether If-None-Match is "*" or lists this digest as a weak or strong tag (RFC 9110, 13.1.2).
bool none_match_hits(const http::Headers& headers, const oci::Digest& digest);

// Returns the first value of a parameter, or nullopt if it is absent or empty. Clients send unset options as "from=".
std::optional<std::string_view> given_parameter(const http::Query& query, std::string_view name);

// Percent-encodes a query value: "a b+c" becomes "a%20b%2Bc". '/' and ':' are not encoded.
std::string query_encode(std::string_view text);

// Returns the parameter "n", up to `largest`. Returns `largest` if it is not a count, because clients ask for
// everything with values such as "-1" and "".
std::size_t page_limit(const http::Query& query, std::size_t largest);
// Returns the parameter "last", or an empty string.
std::string page_after(const http::Query& query);

// Adds the Link header for the next page. `rest` holds further parameters in the form "&a=b".
void add_next_link(http::Response& response, std::string_view path, std::size_t limit, std::string_view last,
                   std::string_view rest = {});

// If `stale` is set, adds the Warning header of the distribution specification and counts the response. A response is
// stale if it was served without a quorum and may be outdated (P6).
void mark_stale(http::Response& response, bool stale, metrics::ServerMetrics& metrics);

// Returns the value of Docker-Upload-Location for the upload at `path`. ollama prefers that header to Location, and
// cannot resolve a path in either.
//
// Without `external_url`, the host is the one that the request names. The URL then has a scheme only if the client is
// known to use TLS. ollama adds "http" to a URL without a scheme if it runs with --insecure, and fails otherwise, so a
// proxy that terminates TLS cannot cause an unencrypted upload.
std::string ollama_upload_url(const http::Request& request, const std::string& external_url, std::string_view path);

}  // namespace hansa::api::distribution
