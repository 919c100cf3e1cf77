// MachineLog is the log of a simulated process. It keeps the problems, and the messages of warnings and errors.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/io/problems.h"
#include "sim/sim_log.h"

namespace hansa::three_sites {

class MachineLog final : public Logger {
 public:
  // With `trace`, it prints all records.
  MachineLog(const sim::World& world, io::Clock& clock, bool trace, std::string name)
      : printed_(world, trace, std::move(name)), problems_(clock) {}

  bool enabled(LogLevel level) const override { return level >= LogLevel::warn || printed_.enabled(level); }
  void write(LogLevel level, std::string_view message, LogFields fields, const std::source_location& where) override {
    if (level >= LogLevel::warn) warnings_.emplace_back(message);
    if (printed_.enabled(level)) printed_.write(level, message, fields, where);
  }
  ProblemTable* problems() override { return &problems_; }
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  sim::SimLog printed_;
  ProblemTable problems_;
  std::vector<std::string> warnings_;
};

}  // namespace hansa::three_sites
