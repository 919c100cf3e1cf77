#include "registry/ticket.h"

#include "base/crypto/mac.h"

#include <fmt/core.h>

#include "base/strings.h"

namespace hansa::registry {
namespace {

constexpr int hexadecimal = 16;

// No field contains a line break, so the concatenation is unambiguous.
std::string ticket_mac(std::string_view secret, std::string_view claims, const oci::RepositoryName& repository,
                       const oci::Digest& digest) {
  return crypto::hmac_sha256_hex(
      secret, "hansa ticket\n" + repository.text() + "\n" + digest.text() + "\n" + std::string(claims));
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
                        io::WallTime now, io::WallTime pull_began) {
  const std::string claims = fmt::format("{:x}-{:x}", unix_seconds(now + ticket_lifetime), io::unix_ms(pull_began));
  return claims + "." + ticket_mac(secret, claims, repository, digest);
}

io::Duration pull_age_in(std::string_view ticket, io::WallTime now) {
  const std::string_view claims = ticket.substr(0, ticket.find('.'));
  const auto dash = claims.find('-');
  if (dash == std::string_view::npos) return {};
  const auto began = strings::parse_number<std::int64_t>(claims.substr(dash + 1), hexadecimal).value_or(0);
  if (began <= 0 || began > io::unix_ms(now)) return {};
  return now - io::WallTime(std::chrono::milliseconds(began));
}

Result<void> check_ticket(std::string_view secret, std::string_view ticket, const oci::RepositoryName& repository,
                          const oci::Digest& digest, io::WallTime now, io::Duration skew) {
  const auto dot = ticket.find('.');
  if (dot == std::string_view::npos) return ticket_error("is malformed");
  const std::string_view claims = ticket.substr(0, dot);
  // The expiry cannot be trusted until the MAC is verified.
  if (!crypto::equal_in_constant_time(ticket_mac(secret, claims, repository, digest), ticket.substr(dot + 1))) {
    return ticket_error("is not for this blob");
  }
  const auto until = strings::parse_number<std::int64_t>(claims.substr(0, claims.find('-')), hexadecimal);
  if (!until) return ticket_error("is malformed");
  if (*until < unix_seconds(now - skew)) return ticket_error("has expired");
  if (*until > unix_seconds(now + skew + max_ticket_lifetime))
    return ticket_error("was issued by a node whose clock is far ahead");
  return {};
}

}  // namespace hansa::registry
