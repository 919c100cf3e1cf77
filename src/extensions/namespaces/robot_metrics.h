// RobotMetrics publishes how many robots of each namespace will soon expire, or are using an old secret that will
// (docs/reference/metrics.md).
//
// Thread safety: calls of refresh() must not overlap. The arguments of the constructor must outlive it.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "base/metrics/metrics.h"
#include "catalog/catalog.h"
#include "extensions/namespaces/robot_usage.h"

namespace hansa::namespaces {

// One scrape reads so many robots. If there are more, the counts change when the scrapes have read them all.
inline constexpr std::size_t max_robots_per_scrape = 1000;

class RobotMetrics {
 public:
  RobotMetrics(metrics::Registry& registry, catalog::Catalog& catalog, const RobotUsage& usage)
      : registry_(registry), catalog_(catalog), usage_(usage) {}

  // Fails with the errors of catalog::Snapshot. The metric then keeps its values.
  Result<void> refresh();

 private:
  Result<void> count_next_page(catalog::Snapshot& view);

  metrics::Registry& registry_;
  catalog::Catalog& catalog_;
  const RobotUsage& usage_;
  std::string after_;  // The key after which the next scrape continues.
  // The counts since `after_` was last empty, by label. A label stays, because its series must return to 0.
  std::map<std::string, std::size_t> counts_{{"_other", 0}};
};

}  // namespace hansa::namespaces
