// CertificateExpiries remembers when the certificates that this process has loaded expire, for the metrics. It does not
// follow the files by itself, because a file that failed to load does not replace the certificate in use.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/mutex.h"

namespace hansa::server {

class CertificateExpiries {
 public:
  // Records the earliest expiry in the PEM file `path` under the name `use`. Ignores an empty path and a file without
  // certificates. Blocks.
  void record(const std::string& use, const std::string& path);
  // Returns the expiry of each use in seconds since 1970.
  std::map<std::string, std::int64_t> all() const;

 private:
  mutable Mutex mutex_;
  std::map<std::string, std::int64_t> expiries_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::server
