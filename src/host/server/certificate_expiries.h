// CertificateExpiries remembers when the certificates that this process has loaded expire, for the metrics. It does not
// follow the files by itself, because a file that failed to load does not replace the certificate in use. Once
// the certificate of the client listener has expired, that is the problem `certificate_expired` (base/io/problems.h).
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/io/problems.h"
#include "base/mutex.h"

namespace hansa::server {

class CertificateExpiries {
 public:
  // The arguments must outlive this object.
  CertificateExpiries(io::Clock& clock, Logger& log);

  // Records the files of http.tls. `client_ca` may be empty. Blocks.
  void record_listener(const std::string& certificate, const std::string& client_ca);
  // Records the earliest expiry in the PEM file `path` under the name `use`. Ignores an empty path and a file without
  // certificates. Blocks.
  void record(const std::string& use, const std::string& path);
  // Returns the expiry of each use in seconds since 1970.
  std::map<std::string, std::int64_t> all() const;

 private:
  std::string describe_expired() const;

  io::Clock& clock_;
  mutable Mutex mutex_;
  std::map<std::string, std::int64_t> expiries_ HANSA_GUARDED_BY(mutex_);
  // Of the listener's own certificate. Clients may not need the others of its chain.
  std::optional<io::WallTime> listener_expiry_ HANSA_GUARDED_BY(mutex_);
  const problems::Watch watch_;
};

}  // namespace hansa::server
