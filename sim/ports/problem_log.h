// ProblemLog discards all records, but has a table of problems (base/io/problems.h).
#pragma once

#include <string>
#include <vector>

#include "base/io/problems.h"

namespace hansa::sim {

class ProblemLog final : public Logger {
 public:
  explicit ProblemLog(io::Clock& clock) : table_(clock) {}
  bool enabled(LogLevel) const override { return false; }
  void write(LogLevel, std::string_view, LogFields, const std::source_location&) override {}
  ProblemTable* problems() override { return &table_; }

  std::vector<std::string> texts(problems::Scope scope = problems::Scope::node) {
    std::vector<std::string> found;
    for (const problems::Problem& problem : problems::current(*this, scope)) found.push_back(problem.text);
    return found;
  }

 private:
  ProblemTable table_;
};

}  // namespace hansa::sim
