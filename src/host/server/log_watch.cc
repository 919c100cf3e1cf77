#include "host/server/log_watch.h"

#include <fmt/core.h>

#include <functional>
#include <string>

#include "base/metrics/problem_metrics.h"

namespace hansa::server {
namespace {

std::string describe_log_failure(const ServerLog* log, const char* key) {
  const std::string reason = log->failure();
  if (reason.empty()) return "";
  return fmt::format("cannot write or reopen its {} ({}), so records may be lost; free its disk or fix its permissions",
                     key, reason);
}

}  // namespace

LogWatch::LogWatch(ServerLog& output, const ServerLog* audit)
    : output_(output),
      audit_(audit),
      output_watch_(output, problems::named("log_unwritable"),
                    std::bind_front(describe_log_failure, &output, "log.output")) {
  if (audit == nullptr) return;
  audit_watch_.emplace(output, problems::named("audit_log_unwritable"),
                       std::bind_front(describe_log_failure, audit, "log.audit"));
}

void LogWatch::export_metrics(metrics::Registry& registry) const {
  const auto count = [&registry](const char* name, const ServerLog& log) {
    registry.counter("hansa_log_lost_lines_total", "Lines that could not be written to a log", {{"log", name}})
        .advance_to(static_cast<double>(log.lost_lines()));
  };
  count("output", output_);
  if (audit_ != nullptr) count("audit", *audit_);
  metrics::export_problems(registry, output_);
}

}  // namespace hansa::server
