#include "cluster/managed_etcd/versions.h"

#include <fmt/core.h>

#include "store/meta/etcd/rules.h"

namespace hansa::managed_etcd {
namespace {

// The first releases from which the next minor version can follow.
constexpr meta::etcd::ServerVersion first_upgradable_versions[] = {{3, 5, 26}, {3, 6, 11}};

Error unsupported_version_change(std::string_view from, std::string_view to, std::string_view remedy) {
  return make_error(ErrorCode::unsupported, Subject::config,
                    fmt::format("etcd does not support a change from version {} to {}, which "
                                "cluster.metadata.managed.binary names; {}",
                                from, to, remedy));
}

}  // namespace

Result<void> check_data_version(std::string_view data, std::string_view program) {
  const auto from = meta::etcd::parse_version(data);
  const auto to = meta::etcd::parse_version(program);
  if (from.major == 0 || to.major == 0) return {};
  if (to.major == from.major && (to.minor == from.minor || to.minor == from.minor + 1)) return {};
  if (to < from)
    return unsupported_version_change(data, program, fmt::format("use etcd {}.{}", from.major, from.minor));
  return unsupported_version_change(data, program,
                                    fmt::format("run etcd {}.{} on all members first", from.major, from.minor + 1));
}

Result<void> check_member_version(std::string_view oldest, std::string_view program) {
  const auto from = meta::etcd::parse_version(oldest);
  const auto to = meta::etcd::parse_version(program);
  for (const auto& first : first_upgradable_versions) {
    if (from.minor != first.minor || from >= first || to.minor <= from.minor) continue;
    return unsupported_version_change(oldest, program,
                                      fmt::format("run etcd {0}.{1}.{2} or a later {0}.{1} on all members first",
                                                  first.major, first.minor, first.patch));
  }
  return check_data_version(oldest, program);
}

}  // namespace hansa::managed_etcd
