#include "base/metrics/problem_metrics.h"

#include <set>
#include <string>

#include "base/io/problems.h"

namespace hansa::metrics {

void export_problems(Registry& registry, Logger& log) {
  std::set<std::string> present;
  for (const problems::Scope scope : {problems::Scope::node, problems::Scope::registry}) {
    for (const problems::Problem& problem : problems::current(log, scope)) present.insert(problem.name);
  }
  for (const problems::Type& type : problems::all_types) {
    const std::string name(type.name);
    registry
        .gauge("hansa_problem", "1 while this node reports a lasting condition that needs an operator, otherwise 0",
               {{"problem", name}})
        .set(present.contains(name) ? 1 : 0);
  }
}

}  // namespace hansa::metrics
