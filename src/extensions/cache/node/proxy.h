// Proxy answers the requests that reach a cache node. Each of them goes to a store node first, so this node serves
// nothing that a store node has not just permitted, and nothing at all while none can be reached.
//
// Thread safety: all methods may be called concurrently. The ports must outlive this object.
#pragma once

#include <string>

#include "base/log.h"
#include "base/lru.h"
#include "base/mutex.h"
#include "extensions/cache/node/site_cache.h"
#include "extensions/cache/node/store_client.h"
#include "net/http/protocol/message.h"

namespace hansa::cache {

// How long a store node's confirmation of a grant lets another cache node report its progress.
inline constexpr io::Duration confirmation_lifetime = std::chrono::seconds(30);
inline constexpr std::size_t max_confirmations = 8192;

class Proxy {
 public:
  // `own_url` is cache.url or its default.
  Proxy(StoreClient& stores, SiteCache& cache, Counters& counters, io::Clock& clock, Logger& log, std::string own_url)
      : stores_(stores), cache_(cache), counters_(counters), clock_(clock), log_(log), own_url_(std::move(own_url)) {}

  io::Task<Result<http::Response>> serve_client(http::Request& request);
  // Serves GET blob_path to another cache node.
  io::Task<Result<http::Response>> serve_peer(http::Request& request);
  // Sets the authority_fingerprint() of http.tls.cacert.
  void set_client_authority(std::string fingerprint);

 private:
  struct Confirmation {
    GrantedBlob blob;
    io::MonotonicTime at;
  };
  io::Task<Result<GrantedBlob>> check_grant(std::string field, bool for_report);
  // `blob_mode` is the value of api::distribution::blob_header.
  io::Task<Result<http::ClientResponse>> ask_store(const http::Request& request, std::string_view blob_mode);
  io::Task<Result<http::Response>> serve_granted(const http::Request& request, const http::Headers& decision);

  StoreClient& stores_;
  SiteCache& cache_;
  Counters& counters_;
  io::Clock& clock_;
  Logger& log_;
  const std::string own_url_;
  LruCache<std::string, Confirmation> confirmed_{{.weight = max_confirmations}};  // By the signed grant.
  Mutex mutex_;
  std::string client_authority_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cache
