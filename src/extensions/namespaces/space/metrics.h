// SpaceMetrics publishes the account of space and the use of its limits (docs/reference/metrics.md).
//
// Thread safety: calls of refresh() must not overlap. The arguments of the constructor must outlive it.
#pragma once

#include <array>
#include <cstddef>
#include <set>
#include <string>

#include "base/metrics/metrics.h"
#include "extensions/namespaces/space/report.h"

namespace hansa::namespaces {

// So many namespaces get series of their own, and so many are read for one scrape. If there are more, the scrapes take
// turns, and the label "_other" has the highest ratios of the rest, so that the alerts cover them too.
inline constexpr std::size_t max_measured_namespaces = 1000;

class SpaceMetrics {
 public:
  SpaceMetrics(metrics::Registry& registry, catalog::Catalog& catalog, const SpaceReport& report)
      : registry_(registry), catalog_(catalog), report_(report) {}

  // Fails with the errors of catalog::Snapshot. The metrics then keep their values.
  Result<void> refresh();

 private:
  using Ratios = std::array<double, space_limit_names.size()>;
  Result<void> measure(catalog::Snapshot& view, const registry::SpaceAccount& account);
  void publish(const std::string& name, const Ratios& ratios);

  metrics::Registry& registry_;
  catalog::Catalog& catalog_;
  const SpaceReport& report_;
  std::set<std::string> labelled_;
  std::string after_;  // Where the next scrape continues.
  Ratios others_{};    // The highest ones since `after_` was last empty.
};

}  // namespace hansa::namespaces
