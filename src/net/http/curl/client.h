// The production io::HttpClient. It drives libcurl's multi socket interface from the event loops and speaks HTTP/1.1.
// Each loop has its own connections. See docs/design/outgoing-http.md.
//
// The client adds only the headers Host (unless the caller supplies it) and Content-Length. A URL must be ASCII, and
// must have no fragment and no user name. Error messages name the server, but never the path or the query.
//
// Shutdown order:
// 1. Close the scopes whose tasks send requests. Cancellation ends a request at once, also during name resolution.
// 2. Destroy the client on a thread that is not a loop. Response bodies that still exist then fail with
//    ErrorCode::cancelled. The loops may be running or stopped.
// 3. Destroy the loops.
#pragma once

#include <memory>
#include <string>

#include "base/io/asio/event_loops.h"
#include "base/io/http_client.h"
#include "net/http/curl/proxy.h"

namespace hansa::http::curl {

// Returns a client for tasks that run on `loops`. Masks SIGPIPE on the loop threads.
std::unique_ptr<io::HttpClient> make_client(io::asio::EventLoops& loops,
                                            ProxySettings proxies = proxies_from_environment());
// Like make_client(), but every request goes to the Unix socket at `path`, which has at most 107 bytes.
std::unique_ptr<io::HttpClient> make_socket_client(io::asio::EventLoops& loops, std::string path);

}  // namespace hansa::http::curl
