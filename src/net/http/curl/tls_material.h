// Loads and caches the certificates for each io::HttpTls. Left to itself, libcurl would read and parse all of the
// system's authorities on the event loop for every new connection. Private to this module.
//
// Thread safety: all methods may be called from any executor.
#pragma once

#include <openssl/types.h>

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/http_client.h"
#include "base/mutex.h"

namespace hansa::http::curl {

struct TlsMaterial {
  std::shared_ptr<X509_STORE> trusted;  // The system's authorities and the additional ones. Null without verification.
  std::string authorities;              // The additional ones, as PEM.
  std::string certificate;              // PEM, or empty.
  std::string key;
};

class TlsCache {
 public:
  static constexpr io::Duration reload_interval = std::chrono::minutes(5);  // Picks up renewed certificates.
  static constexpr std::size_t max_entries = 64;

  explicit TlsCache(const io::Clock& clock) : clock_(clock) {}

  // Fails with ErrorCode::invalid and names the file if one is unusable.
  io::Task<Result<std::shared_ptr<const TlsMaterial>>> get(io::HttpTls settings);

 private:
  struct Entry {
    io::HttpTls settings;
    std::shared_ptr<const TlsMaterial> material;
    io::MonotonicTime loaded;
  };
  std::shared_ptr<const TlsMaterial> find(const io::HttpTls& settings);
  Result<std::shared_ptr<const TlsMaterial>> load(const io::HttpTls& settings);

  const io::Clock& clock_;
  Mutex load_mutex_;  // Makes concurrent requests share one load. Event loops never take it.
  Mutex mutex_;
  std::vector<Entry> entries_ HANSA_GUARDED_BY(mutex_);  // Oldest first.
};

}  // namespace hansa::http::curl
