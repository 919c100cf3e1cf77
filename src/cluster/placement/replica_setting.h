// ReplicaSetting changes the number of replicas in the layout, for the operator's command and for the configuration.
//
// The layout has the value in effect. If all members publish the same cluster.replicas, the layout follows it and the
// command is refused. Otherwise the layout keeps its value until the command changes it, so a file that is rolled out
// or edited by mistake on some members moves no data (ADR 51).
//
// Thread safety: call follow_configuration() on the scope's executor. The other methods are thread-safe. The
// constructor's arguments must outlive this object, and the scope must be closed before it is destroyed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/io/scope.h"
#include "base/log.h"
#include "base/mutex.h"
#include "catalog/catalog.h"

namespace hansa::cluster {

// Returns the number that every member which has not left is configured with, or nullopt if there is no such number.
std::optional<std::uint64_t> configured_replicas(const std::vector<catalog::Member>& nodes);

class ReplicaSetting {
 public:
  ReplicaSetting(catalog::Catalog& catalog, Logger& log) : catalog_(catalog), log_(log) {}

  // Starts to apply the configured number. Call it once this member has one. Further calls do nothing.
  void follow_configuration(io::TaskScope& scope);
  // Returns why the configured number is not in effect, or an empty string.
  std::string problem() const;

  // Sets the number for the operator's command, and returns a message for the operator. `replicas` may be
  // catalog::all_replicas. Fails with ErrorCode::precondition if any member is configured with another number, and like
  // catalog::plan_set_replicas().
  io::Task<Result<std::string>> set(std::uint64_t replicas);

 private:
  io::Task<Result<void>> round();
  io::Task<Result<void>> apply_configured();

  catalog::Catalog& catalog_;
  Logger& log_;
  bool following_ = false;
  mutable Mutex mutex_;
  std::string problem_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cluster
