#include "extensions/namespaces/robot_metrics.h"

#include <utility>

#include "extensions/namespaces/plans.h"
#include "extensions/namespaces/robot_secrets.h"
#include "extensions/namespaces/space/metrics.h"

namespace hansa::namespaces {

Result<void> RobotMetrics::refresh() {
  HANSA_RETURN_IF_ERROR(catalog_.read([this](catalog::Snapshot& view) { return count_next_page(view); }));
  if (!after_.empty()) return {};
  for (auto& [name, count] : counts_) {
    registry_
        .gauge("hansa_robots_expiring",
               "Enabled robots of a namespace that expire within 14 days, or whose old secret is in use and does",
               {{"hansa_namespace", name}})
        .set(static_cast<double>(std::exchange(count, 0)));
  }
  return {};
}

Result<void> RobotMetrics::count_next_page(catalog::Snapshot& view) {
  const std::int64_t now_ms = io::unix_ms(catalog_.wall_time());
  HANSA_TRY(const auto page, view.range(accounts::keys::robot_prefix, after_, max_robots_per_scrape));
  for (const meta::KeyValue& stored : page) {
    // A damaged record allows no login, and must not hide the other robots.
    const auto robot = catalog::decode<accounts::RobotRecord>(stored.value);
    if (!robot || (!expires_soon(*robot, now_ms) && !end_of_old_secrets(*robot, now_ms))) continue;
    const auto home = require_namespace(view, auth::namespace_of_robot(user_name_of(*robot)));
    if (!home || home->is_deleted()) continue;
    const auto uses = usage_.last_uses(view, home->name).value_or(SecretUses());
    if (!expires_soon(*robot, now_ms) && !end_of_used_old_secret(*robot, uses, now_ms)) continue;
    const bool has_label = counts_.contains(home->name) || counts_.size() <= max_measured_namespaces;
    ++counts_[has_label ? home->name : "_other"];
  }
  after_ = page.size() == max_robots_per_scrape ? page.back().key : "";
  return {};
}

}  // namespace hansa::namespaces
