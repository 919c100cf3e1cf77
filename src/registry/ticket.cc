#include "registry/ticket.h"

#include "base/crypto/mac.h"

#include <fmt/core.h>

#include "base/strings.h"

namespace hansa::registry {
namespace {

constexpr int hexadecimal = 16;

// No field contains a line break, so the concatenation is unambiguous.
std::string ticket_mac(std::string_view secret, std::string_view expiry, const oci::RepositoryName& repository,
                       const oci::Digest& digest) {
  return crypto::hmac_sha256_hex(
      secret, "hansa ticket\n" + repository.text() + "\n" + digest.text() + "\n" + std::string(expiry));
}

std::int64_t unix_seconds(io::WallTime time) {
  return std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count();
}

Error ticket_error(std::string_view problem) {
  return make_error(ErrorCode::denied, Subject::blob,
                    "the redirect ticket " + std::string(problem) +
                        "; repeat the request at the original node with your credentials");
}

}  // namespace

std::string make_ticket(std::string_view secret, const oci::RepositoryName& repository, const oci::Digest& digest,
                        io::WallTime now) {
  const std::string expiry = fmt::format("{:x}", unix_seconds(now + ticket_lifetime));
  return expiry + "." + ticket_mac(secret, expiry, repository, digest);
}

Result<void> check_ticket(std::string_view secret, std::string_view ticket, const oci::RepositoryName& repository,
                          const oci::Digest& digest, io::WallTime now, io::Duration skew) {
  const auto dot = ticket.find('.');
  if (dot == std::string_view::npos) return ticket_error("is malformed");
  const std::string_view expiry = ticket.substr(0, dot);
  // The expiry cannot be trusted until the MAC is verified.
  if (!crypto::equal_in_constant_time(ticket_mac(secret, expiry, repository, digest), ticket.substr(dot + 1))) {
    return ticket_error("is not for this blob");
  }
  const auto until = strings::parse_number<std::int64_t>(expiry, hexadecimal);
  if (!until) return ticket_error("is malformed");
  if (*until < unix_seconds(now - skew)) return ticket_error("has expired");
  if (*until > unix_seconds(now + skew + max_ticket_lifetime))
    return ticket_error("was issued by a node whose clock is far ahead");
  return {};
}

}  // namespace hansa::registry
