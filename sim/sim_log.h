// SimLog writes log lines with virtual timestamps to standard error if `verbose` is set (hansa_sim --trace).
#pragma once

#include <cstdio>
#include <string>

#include "base/log.h"
#include "sim/ports/world.h"

namespace hansa::sim {

class SimLog final : public Logger {
 public:
  // `prefix` identifies the node in each line and may be empty.
  SimLog(const World& world, bool verbose, std::string prefix = "")
      : world_(world), verbose_(verbose), prefix_(std::move(prefix)) {}
  bool enabled(LogLevel) const override { return verbose_; }
  void write(LogLevel, std::string_view message, LogFields fields, const std::source_location&) override {
    std::string line = std::to_string(std::chrono::duration<double>(world_.now()).count()) + " ";
    if (!prefix_.empty()) line += prefix_ + " ";
    line += message;
    for (const auto& field : fields) {
      if (field.key.empty()) continue;
      line += " " + std::string(field.key) + "=";
      if (const auto* text = std::get_if<std::string>(&field.value)) line += *text;
      if (const auto* text = std::get_if<std::string_view>(&field.value)) line += *text;
      if (const auto* number = std::get_if<std::uint64_t>(&field.value)) line += std::to_string(*number);
      if (const auto* number = std::get_if<std::int64_t>(&field.value)) line += std::to_string(*number);
      if (const auto* flag = std::get_if<bool>(&field.value)) line += *flag ? "true" : "false";
    }
    std::fprintf(stderr, "%s\n", line.c_str());
  }

 private:
  const World& world_;
  bool verbose_;
  std::string prefix_;
};

}  // namespace hansa::sim
