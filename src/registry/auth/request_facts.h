// What the conditions of an access policy know about a request, apart from its caller, action and repository.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/io/time.h"
#include "base/log.h"

namespace hansa::auth {

struct RequestFacts {
  io::WallTime time = {};
  std::string method = {};  // Such as "GET".
  std::string user_agent = {};
  // The tags and digests that a manifest request names, in its path and in `?tag=`. An action must be allowed for each.
  std::vector<std::string> references = {};
  std::string mounted_digest = {};  // The blob of a mount request. It is the reference for reading the source.
  std::string peer_address = {};    // The IP address of the TCP peer, which may be a proxy.
  std::vector<std::string> forwarded_for = {};  // The elements of X-Forwarded-For, from left to right.
  std::string tls_version = {};                 // "1.2" or "1.3", or empty without TLS.
  Logger* log = nullptr;                        // For conditions that cannot be evaluated. May be null.
  // The same request with the connection of the cache node that relayed it, or null. A condition must hold for both, so
  // that a cache node gains nothing from a false statement about its client.
  std::shared_ptr<const RequestFacts> relay = nullptr;
};

}  // namespace hansa::auth
