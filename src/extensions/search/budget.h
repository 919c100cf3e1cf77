// Budget limits the time of a query, and the memory that the results of one session may take. It also records
// where other limits have cut those results.
//
// Thread safety: not thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/result.h"
#include "extensions/search/search.h"

namespace hansa::search {

inline constexpr io::Duration max_query_time = std::chrono::seconds(10);

class Budget {
 public:
  explicit Budget(io::Clock& clock) : clock_(clock) {}

  void begin_query() { deadline_ = clock_.monotonic() + max_query_time; }
  // Counts one step of work that has read `bytes`. Fails with ErrorCode::timeout or ErrorCode::too_large.
  Result<void> spend(std::size_t bytes = 0) {
    spent_ += bytes;
    if (spent_ > max_result_bytes) {
      return make_error(ErrorCode::too_large, "the search result is too large; ask for fewer items or fewer fields");
    }
    if (++steps_ % steps_per_clock_read == 0 && clock_.monotonic() > deadline_) {
      return make_error(ErrorCode::timeout, "the search took too long; try again, or ask a narrower question");
    }
    return {};
  }

  // `what` is one of the words that docs/reference/search.md lists for partial results.
  void note_omission(std::string what) { omissions_.insert(std::move(what)); }
  std::vector<std::string> omissions() const { return {omissions_.begin(), omissions_.end()}; }

 private:
  static constexpr std::size_t steps_per_clock_read = 64;

  io::Clock& clock_;
  io::MonotonicTime deadline_;
  std::size_t spent_ = 0;
  std::size_t steps_ = 0;
  std::set<std::string> omissions_;
};

}  // namespace hansa::search
