#include "extensions/accounts/lifetime.h"

#include <algorithm>
#include <limits>

#include "base/json.h"
#include "catalog/catalog.h"
#include "extensions/accounts/records.h"

namespace hansa::accounts {

std::optional<std::int64_t> latest_expiry_for(catalog::Catalog& catalog, const auth::Identity& creator) {
  const std::int64_t now_ms = io::unix_ms(catalog.wall_time());
  if (creator.method == auth::Method::workload && creator.claims) {
    constexpr std::uint64_t max_seconds = std::numeric_limits<std::uint32_t>::max();
    const auto seconds = std::min<std::uint64_t>(json_number(parse_json(*creator.claims), "exp"), max_seconds);
    return std::max(now_ms, static_cast<std::int64_t>(seconds) * 1000);
  }
  if (creator.method == auth::Method::workload || creator.method == auth::Method::certificate) return now_ms;
  if (creator.method != auth::Method::api_key) return std::nullopt;
  const auto key =
      catalog.read(catalog::find_record<ApiKeyRecord>, keys::api_key(creator.credential)).value_or(std::nullopt);
  if (!key) return now_ms;
  return key->expires_ms == 0 ? std::nullopt : std::optional(key->expires_ms);
}

}  // namespace hansa::accounts
