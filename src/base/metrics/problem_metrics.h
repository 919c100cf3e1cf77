// Exports the problems of a node (base/io/problems.h).
#pragma once

#include "base/log.h"
#include "base/metrics/metrics.h"

namespace hansa::metrics {

// Sets hansa_problem for every type of problem. Call it before a scrape.
void export_problems(Registry& registry, Logger& log);

}  // namespace hansa::metrics
