#include "host/server/certificate_expiries.h"

#include <algorithm>
#include <fstream>
#include <optional>

#include "net/pki/authority.h"

namespace hansa::server {

void CertificateExpiries::record(const std::string& use, const std::string& path) {
  if (path.empty()) return;
  std::ifstream file(path);
  std::optional<io::WallTime> earliest;
  std::string block;
  for (std::string line; std::getline(file, line);) {
    block += line + "\n";
    if (!line.starts_with("-----END ")) continue;
    if (const auto info = pki::inspect_certificate(block))
      earliest = std::min(info->until, earliest.value_or(info->until));
    block.clear();
  }
  if (!earliest) return;
  const MutexLock guard(mutex_);
  expiries_[use] = std::chrono::duration_cast<std::chrono::seconds>(earliest->time_since_epoch()).count();
}

std::map<std::string, std::int64_t> CertificateExpiries::all() const {
  const MutexLock guard(mutex_);
  return expiries_;
}

}  // namespace hansa::server
