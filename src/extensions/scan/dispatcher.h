// Dispatcher finds the manifests that need a scan and starts the scans of this node. There is no stored queue: a
// manifest needs a scan if its result record says so.
//
// New manifests come from the metadata feed and go first. All others come from a walk over the catalog, which is made
// at the start and whenever the databases or another part of the Basis (schedule.h) change.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/io/scope.h"
#include "catalog/jobs/feed_consumer.h"
#include "extensions/scan/scan_runner.h"
#include "extensions/scan/settings/settings.h"

namespace hansa::scan {

class Dispatcher {
 public:
  Dispatcher(const Ports& ports, ScanRunner& runner, const Settings& settings, std::shared_ptr<const Trivy> trivy);

  // Runs until the task is cancelled. The scans run in `scope`.
  io::Task<void> run(io::TaskScope& scope);
  // Uses other options for the scans that start from now on.
  void set_trivy(std::shared_ptr<const Trivy> trivy);

 private:
  io::Task<Result<void>> step(io::TaskScope& scope);
  Result<void> read_feed();
  io::Task<Result<void>> continue_walk();
  std::optional<ImageToScan> take_next();
  // Starts the scan, defers it, or drops it if it is not needed.
  Result<void> consider(ImageToScan target, io::TaskScope& scope);
  io::Task<void> scan(ImageToScan target);
  void defer(ImageToScan target, io::Duration delay);
  io::Duration idle_time() const;
  Rules rules() const;

  const Ports& ports_;
  ScanRunner& runner_;
  const Settings& settings_;
  std::shared_ptr<const Trivy> trivy_;
  jobs::FeedConsumer feed_;
  bool following_ = false;
  std::string published_options_;
  std::optional<Basis> basis_;  // Of the current or last walk.
  // A manifest may have been missed, so another walk follows the current one.
  bool walk_again_ = false;
  std::optional<std::string> walk_position_;  // Unset while there is no walk.
  std::vector<ImageToScan> walked_;           // What the last page of the walk needs, in random order.
  std::multimap<io::MonotonicTime, ImageToScan> deferred_;
  std::set<ImageToScan> is_deferred_;
  std::set<oci::Digest> running_;
  std::uint32_t faults_ = 0;  // Consecutive pauses of this node.
  io::MonotonicTime paused_until_;
};

}  // namespace hansa::scan
