// LogWatch reports a log that cannot be written as a problem (base/io/problems.h), and counts its lost lines.
//
// Thread safety: thread-safe. The logs must outlive it.
#pragma once

#include <optional>

#include "base/io/problems.h"
#include "base/metrics/metrics.h"
#include "host/server/log.h"

namespace hansa::server {

class LogWatch {
 public:
  LogWatch(ServerLog& output, const ServerLog* audit);  // `audit` is null if there is no audit log.

  // Sets hansa_log_lost_lines_total and hansa_problem. Call it before a scrape.
  void export_metrics(metrics::Registry& registry) const;

 private:
  ServerLog& output_;
  const ServerLog* const audit_;
  const problems::Watch output_watch_;
  std::optional<problems::Watch> audit_watch_;
};

}  // namespace hansa::server
