// ResultSweeper removes the result and the report of a manifest that no repository has any more, and counts the failed
// results. It runs on every node that has scanning configured, with or without trivy.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "catalog/jobs/feed_consumer.h"
#include "catalog/jobs/runner.h"
#include "extensions/scan/ports.h"

namespace hansa::scan {

class ResultSweeper {
 public:
  explicit ResultSweeper(const Ports& ports);
  // Runs until the task is cancelled.
  io::Task<void> run();

 private:
  io::Task<Result<void>> step(jobs::Round& round);
  // These two block. They update `failed_` and `orphans_`.
  Result<void> read_changes(const jobs::FeedBatch& batch);
  Result<void> examine(catalog::Snapshot& view, const oci::Digest& manifest);
  io::Task<Result<void>> remove_orphans(jobs::Round& round);

  const Ports& ports_;
  jobs::FeedConsumer feed_;
  bool following_ = false;
  std::optional<std::string> walk_position_;  // Unset while there is no walk over all results.
  io::MonotonicTime next_walk_;
  std::set<oci::Digest> failed_;
  std::set<oci::Digest> orphans_;
};

// Deletes the result record with its report. The plan is empty if there is none, or if the manifest exists.
Result<catalog::Plan> plan_remove_result(const catalog::Planning& planning, const oci::Digest& manifest);

}  // namespace hansa::scan
