// JobTable has the state of the background jobs that run on this node. The runner (catalog/jobs/runner.h) writes it,
// and the status reads it. The catalog owns it, because every job works on one catalog.
//
// Thread safety: may be used from any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "base/mutex.h"

namespace hansa::catalog {

enum class JobState : std::uint8_t {
  off,        // This node's configuration does not need the job.
  idle,       // It is between two rounds.
  running,    // A round is in progress.
  elsewhere,  // Its last round left the work to another member.
  stopped,    // The mode forbids it.
  waiting,    // It waits for the metadata store.
};

struct JobResult {
  io::BootTime at;
  std::string error;  // Empty after a success.
};

struct JobStatus {
  std::string_view name;
  std::string instance = {};
  io::Duration period{};
  JobState state = JobState::off;
  std::optional<JobResult> last_result = std::nullopt;
};

// Returns the name of a job in logs and metrics, such as "gc" or "push-mirror/backup".
inline std::string job_label(std::string_view name, std::string_view instance) {
  return std::string(name) + (instance.empty() ? "" : "/") + std::string(instance);
}

class JobTable {
 public:
  using Id = std::uint64_t;
  using Successes = std::map<std::string, std::int64_t>;  // Unix milliseconds by job_label().

  Id add(const JobStatus& status) {
    const MutexLock lock(mutex_);
    return rows_.emplace(++last_id_, status).first->first;
  }
  void update(Id id, const JobStatus& status) {
    const MutexLock lock(mutex_);
    rows_.at(id) = status;
  }
  void remove(Id id) {
    const MutexLock lock(mutex_);
    rows_.erase(id);
  }
  // Returns the instances of one job, in the order in which they were started.
  std::vector<JobStatus> instances_of(std::string_view name) const {
    const MutexLock lock(mutex_);
    std::vector<JobStatus> found;
    for (const auto& [id, status] : rows_) {
      if (status.name == name) found.push_back(status);
    }
    return found;
  }

  void note_success(const std::string& label, std::int64_t unix_ms) {
    const MutexLock lock(mutex_);
    successes_[label] = unix_ms;
  }
  // Adds the successes of an earlier process for the jobs that have had none in this one.
  void add_earlier(Successes earlier) {
    const MutexLock lock(mutex_);
    successes_.merge(earlier);
  }
  Successes successes() const {
    const MutexLock lock(mutex_);
    return successes_;
  }

 private:
  mutable Mutex mutex_;
  Id last_id_ HANSA_GUARDED_BY(mutex_) = 0;
  std::map<Id, JobStatus> rows_ HANSA_GUARDED_BY(mutex_);
  Successes successes_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::catalog
