// Mirrors runs the configured rules of one node, and hands them to requests.
//
// Thread safety: replace() belongs to one executor, on which the rules work. The rest may be used on any. A
// request may keep a PushMirror after it was stopped.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/io/scope.h"
#include "base/io/semaphore.h"
#include "extensions/push_mirror/state/backlog.h"
#include "extensions/push_mirror/transfer/sender.h"

namespace hansa::push_mirror {

// A node confirms at most this many arrivals per rule at once, because any reader can cause these requests to the
// target.
inline constexpr std::size_t parallel_confirmations = 4;

struct PushMirror {
  PushMirror(Rule configured, Counters& totals) : rule(std::move(configured)), counters(totals) {}

  const Rule rule;
  Counters& counters;  // The extension owns them, so that a reload does not reset the metrics.
  Backlog backlog{rule};
  io::Semaphore confirmations{"confirmations of an arrival", parallel_confirmations};
  std::optional<io::TaskScope> tasks;
};

class Mirrors {
 public:
  using List = std::vector<std::shared_ptr<PushMirror>>;

  // Stops the mirrors that are not in `wanted`, and starts those that are new.
  io::Task<void> replace(List wanted);

  List all() const;
  // Fails with ErrorCode::not_found.
  Result<std::shared_ptr<PushMirror>> find(std::string_view name) const;

 private:
  mutable Mutex mutex_;
  List running_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::push_mirror
