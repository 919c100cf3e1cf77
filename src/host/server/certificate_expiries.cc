#include "host/server/certificate_expiries.h"

#include <algorithm>
#include <fstream>
#include <vector>

#include "net/pki/authority.h"

namespace hansa::server {
namespace {

// Returns the expiries in the order of the file.
std::vector<io::WallTime> read_expiries(const std::string& path) {
  std::vector<io::WallTime> expiries;
  std::ifstream file(path);
  std::string block;
  for (std::string line; std::getline(file, line);) {
    block += line + "\n";
    if (!line.starts_with("-----END ")) continue;
    if (const auto info = pki::inspect_certificate(block)) expiries.push_back(info->until);
    block.clear();
  }
  return expiries;
}

}  // namespace

CertificateExpiries::CertificateExpiries(io::Clock& clock, Logger& log)
    : clock_(clock), watch_(log, problems::named("certificate_expired"), [this] { return describe_expired(); }) {}

void CertificateExpiries::record_listener(const std::string& certificate, const std::string& client_ca) {
  record("http", certificate);
  record("http_client_ca", client_ca);
  const std::vector<io::WallTime> chain = read_expiries(certificate);
  const MutexLock guard(mutex_);
  if (!chain.empty()) listener_expiry_ = chain.front();
}

void CertificateExpiries::record(const std::string& use, const std::string& path) {
  const std::vector<io::WallTime> all = read_expiries(path);
  if (all.empty()) return;
  const MutexLock guard(mutex_);
  expiries_[use] = std::chrono::duration_cast<std::chrono::seconds>(std::ranges::min(all).time_since_epoch()).count();
}

std::map<std::string, std::int64_t> CertificateExpiries::all() const {
  const MutexLock guard(mutex_);
  return expiries_;
}

std::string CertificateExpiries::describe_expired() const {
  const io::WallTime now = clock_.wall();
  const MutexLock guard(mutex_);
  if (!listener_expiry_ || now <= *listener_expiry_) return "";
  return "has an expired certificate, which clients refuse; renew the file that http.tls.cert names";
}

}  // namespace hansa::server
