// Gateway is the side of the cache protocol (extensions/cache/protocol.h) that runs on a store node. It sees each
// request before the API does, checks the credential of each request of a cache node, and issues and honours grants.
//
// Thread safety: all methods may be called concurrently. The ports must outlive the gateway, and it the requests.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "base/io/clock.h"
#include "base/key_ring.h"
#include "base/mutex.h"
#include "extensions/accounts/cache_credentials.h"
#include "extensions/cache/gateway/shared_roster.h"
#include "extensions/cache/gateway/suspect_copies.h"
#include "net/http/server/server.h"
#include "registry/registry.h"

namespace hansa::cache {

class Gateway {
 public:
  struct Ports {
    accounts::CacheCredentials& credentials;
    registry::Registry& registry;  // The one that the API uses.
    SharedRoster& roster;
    SuspectCopies& suspects;
    io::Clock& clock;
  };
  struct Options {
    KeyRing secret;  // Signs grants. The same on all store nodes.
  };
  Gateway(Ports ports, Options options) : ports_(ports), options_(std::move(options)) {}

  // Returns a handler that passes the requests of other clients to `api` unchanged.
  http::Handler before(http::Handler api);
  // Sets the authority_fingerprint() of http.tls.cacert.
  void set_client_authority(std::string fingerprint);

  // Totals since the process started.
  std::uint64_t sent_bytes() const { return sent_bytes_; }  // Of the blobs that were requested with a grant.
  std::uint64_t refused_credentials() const { return refused_credentials_; }

 private:
  using Credential = accounts::CacheCredentialRecord;
  using Answer = io::Task<Result<http::Response>>;

  io::Task<http::Response> handle(http::Request& request, const http::Handler& api);
  Answer dispatch(http::Request& request, const Credential& credential, const http::Handler& api);
  Answer relay(http::Request& request, const Credential& credential, const http::Handler& api);
  Result<void> add_grant(const http::Request& request, const Credential& credential, http::Response& response) const;
  Answer heartbeat(const http::Request& request, const Credential& credential);
  Answer granted_blob(const http::Request& request, const Credential& credential);
  Answer wrong_bytes(const http::Request& request, const Credential& credential);
  Result<Grant> grant_of(const http::Request& request, const Credential& credential, io::WallTime now) const;
  std::string client_authority() const;

  const Ports ports_;
  const Options options_;
  mutable Mutex mutex_;
  std::string client_authority_ HANSA_GUARDED_BY(mutex_);
  std::atomic<std::uint64_t> sent_bytes_ = 0;
  std::atomic<std::uint64_t> refused_credentials_ = 0;
};

}  // namespace hansa::cache
