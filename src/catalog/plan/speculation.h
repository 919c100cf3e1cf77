// Speculation: a commit planned without a snapshot (optimistic concurrency control, Kung and Robinson 1981).
//
// After every commit SQLite's readers begin with an empty cache, so a snapshot for each link reads many pages anew.
// But all that a link is planned from seldom changes, and the link itself is new as a rule. So the planner is shown
// records as they were when last read, and no link at all; and the commit compares every record that it was shown. It
// takes effect only if the guess was right, and then writes what a plan from a snapshot would have written.
//
// Thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "catalog/plan/plan.h"
#include "meta/sqlite/database.h"
#include "base/mutex.h"

namespace hansa::catalog {

inline constexpr std::size_t max_remembered_records = 1024;  // one for each repository that is pushed to, and a few

class Speculation {
 public:
  using Read = std::function<Result<std::unique_ptr<meta::sqlite::ReadTransaction>>()>;
  // `read` gives the records that are not remembered; `decoded` outlives this.
  Speculation(Read read, DecodeCaches& decoded) : read_(std::move(read)), decoded_(decoded) {}

  // Empty unless the planner wants a commit, and has read records by their keys only: a refusal, or that nothing is to
  // do, may rest on a wrong guess which nothing would find out.
  std::optional<Plan> plan(const std::function<Result<Plan>(Snapshot&)>& planner);
  // After a guess that led to no commit: all is read anew.
  void forget();

 private:
  class Guess;
  Result<std::unique_ptr<meta::KeyValue>> recall(std::string_view key);

  const Read read_;
  DecodeCaches& decoded_;
  Mutex mutex_;
  std::map<std::string, meta::KeyValue, std::less<>> records_;
};

}  // namespace hansa::catalog
