// Cross-origin rules (the Fetch standard's CORS protocol), for web interfaces that are served from another origin.
#pragma once

#include <string>
#include <vector>

#include "http/protocol/message.h"

namespace hansa::api {

struct Cors {
  std::string allow_origin;  // as configured; empty: "*" for reading, and nobody for changes
  bool credentials = false;  // some method of authentication is configured
};

// "GET, HEAD, OPTIONS": the value of Allow.
std::string method_list(const std::vector<http::Method>& methods);

// A change that a page of another origin asks for, as far as the browser tells (Sec-Fetch-Site, else Origin against
// Host), and that `cors` does not permit. To such a request browsers add a user's password or certificate by themselves
// and, where nobody logs in, their place in the network. False for reading and for clients that are no browsers.
// `named`: the caller is a known user, for whom a configured "*" does not speak.
bool is_foreign_change(const Cors& cors, const http::Request& request, bool named);

// On every answer below /v2/.
void add_cors(const Cors& cors, http::Response& response);

// The answer to OPTIONS for a path with these methods: 204, without authentication. Other origins are offered changes
// only where some origin is configured.
http::Response preflight(const Cors& cors, const std::vector<http::Method>& methods);

}  // namespace hansa::api
