#include "registry/upload/session_ids.h"

#include "base/crypto/mac.h"

namespace hansa::registry {
namespace {

std::string session_id_mac(std::string_view secret, const oci::RepositoryName& repository, std::string_view user,
                           std::string_view prefix) {
  constexpr std::size_t mac_characters = 32;
  // Repository names contain no line breaks, so the concatenation is unambiguous.
  const std::string text = std::string(prefix) + "\n" + repository.text() + "\n" + std::string(user);
  return crypto::hmac_sha256_hex(secret, text).substr(0, mac_characters);
}

}  // namespace

std::string SessionIds::make(io::Random& random, const oci::RepositoryName& repository, std::string_view user,
                             oci::Algorithm algorithm) const {
  constexpr std::size_t random_bytes = 16;
  const std::string node = node_.empty() ? "" : node_ + "_";
  const std::string prefix = node + random.hex(random_bytes) + "-" + std::string(oci::to_string(algorithm));
  return prefix + "-" + session_id_mac(secret_.current, repository, user, prefix);
}

std::optional<oci::Algorithm> SessionIds::verify(const oci::RepositoryName& repository, std::string_view user,
                                                 std::string_view id) const {
  const auto last = id.rfind('-');
  if (last == std::string_view::npos) return std::nullopt;
  const std::string_view prefix = id.substr(0, last);
  const auto is_signed_with = [&](const std::string& secret) {
    return crypto::equal_in_constant_time(session_id_mac(secret, repository, user, prefix), id.substr(last + 1));
  };
  if (!secret_.verify(is_signed_with)) return std::nullopt;
  const auto middle = prefix.rfind('-');
  if (middle == std::string_view::npos) return std::nullopt;
  auto algorithm = oci::parse_algorithm(prefix.substr(middle + 1));
  if (!algorithm) return std::nullopt;
  return *algorithm;
}

std::optional<std::string> SessionIds::opened_by(const oci::RepositoryName& repository, std::string_view user,
                                                 std::string_view id) const {
  if (node_.empty() || !verify(repository, user, id)) return std::nullopt;
  const auto end = id.rfind('_');
  if (end == std::string_view::npos) return std::nullopt;
  return std::string(id.substr(0, end));
}

}  // namespace hansa::registry
