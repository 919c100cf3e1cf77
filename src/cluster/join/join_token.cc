#include "cluster/join/join_token.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "base/crypto/mac.h"

#include "net/cloud/url.h"

#include "base/strings.h"

namespace hansa::cluster {
namespace {

constexpr std::string_view scheme = "hansa://";
constexpr std::size_t digest_digits = 64;

struct Parts {
  std::uint64_t generation = 0;
  std::int64_t expiry = 0;  // seconds
  std::string_view fingerprint;
  std::string_view mac;
};

bool is_digest(std::string_view text) {
  return text.size() == digest_digits && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::string_view next_field(std::string_view& text) {
  const auto dot = text.find('.');
  const std::string_view out = text.substr(0, dot);
  text = dot == std::string_view::npos ? std::string_view{} : text.substr(dot + 1);
  return out;
}

std::optional<Parts> split_token(std::string_view token) {
  Parts out;
  if (token.size() > max_join_url) return std::nullopt;
  const auto generation = strings::parse_number<std::uint64_t>(next_field(token));
  const auto expiry = strings::parse_number<std::int64_t>(next_field(token));
  if (!generation || !expiry) return std::nullopt;
  out.generation = *generation;
  out.expiry = *expiry;
  out.fingerprint = next_field(token);
  out.mac = token;
  if (!is_digest(out.fingerprint) || !is_digest(out.mac)) return std::nullopt;
  return out;
}

std::string signed_part(std::uint64_t generation, std::int64_t expiry, std::string_view fingerprint) {
  return fmt::format("{}.{}.{}", generation, expiry, fingerprint);
}

std::string mac_of(std::string_view secret, const std::string& text) {
  return crypto::hmac_sha256_hex(secret, "hansa join token\n" + text);
}

Error token_denied(const std::string& problem) {
  return make_error(ErrorCode::denied,
                    "the join token " + problem + "; run `hansa cluster token` on a member to get a valid one");
}

std::int64_t seconds(io::WallTime time) {
  return std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count();
}

// Clamps the value, because WallTime ends in the year 2262 and a token can contain any number.
io::WallTime nearest_time(std::int64_t since_1970) {
  return io::WallTime(std::chrono::seconds(std::clamp<std::int64_t>(since_1970, 0, seconds(io::WallTime::max()))));
}

}  // namespace

std::string make_join_token(std::string_view secret, std::string_view fingerprint, std::uint64_t generation,
                            io::WallTime expiry) {
  const std::string text = signed_part(generation, seconds(expiry), fingerprint);
  return text + "." + mac_of(secret, text);
}

std::string join_url(std::string_view address, std::string_view token) {
  return std::string(scheme) + std::string(address) + "/#" + std::string(token);
}

Result<JoinUrl> parse_join_url(std::string_view url) {
  const auto bad = [](const std::string& problem) {
    return make_error(ErrorCode::invalid, Subject::config,
                      "invalid join URL (" + problem +
                          "); expected hansa://HOST:PORT/#TOKEN, as printed by `hansa cluster token` on a member");
  };
  if (url.size() > max_join_url) return bad("it is too long");
  if (!url.starts_with(scheme)) return bad("it does not begin with hansa://");
  url.remove_prefix(scheme.size());
  const auto hash_sign = url.find('#');
  if (hash_sign == std::string_view::npos) return bad("it has no #TOKEN; quote it in a shell");
  std::string_view address = url.substr(0, hash_sign);
  if (address.ends_with('/')) address.remove_suffix(1);
  const auto server = cloud::parse_endpoint(address);
  if (!server || address.contains('/') || address.size() == server->host().size()) return bad("it has no HOST:PORT");
  const std::string_view token = url.substr(hash_sign + 1);
  const auto parts = split_token(token);
  if (!parts) return bad("its token is truncated or modified");
  return JoinUrl{.address = std::string(address),
                 .fingerprint = std::string(parts->fingerprint),
                 .token = std::string(token),
                 .expiry = nearest_time(parts->expiry)};
}

Result<void> check_join_token(std::string_view token, std::string_view secret, std::string_view fingerprint,
                              std::uint64_t generation, io::WallTime now) {
  const auto parts = split_token(token);
  if (!parts) return token_denied("is truncated or modified");
  const std::string expected = mac_of(secret, signed_part(parts->generation, parts->expiry, parts->fingerprint));
  if (!crypto::equal_in_constant_time(expected, parts->mac))
    return token_denied("belongs to another cluster or was modified");
  if (parts->fingerprint != fingerprint) return token_denied("is for a CA that this cluster no longer uses");
  if (parts->generation != generation) return token_denied("was revoked");
  if (seconds(now) >= parts->expiry) return token_denied("has expired");
  return {};
}

}  // namespace hansa::cluster
