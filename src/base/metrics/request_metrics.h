// RequestMetrics counts the requests of clients, their durations and their waits. Probes and scrapes are not recorded.
//
// Thread safety: all methods are thread-safe. Only the first request with a new status takes a lock.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/request_trace.h"
#include "base/metrics/metrics.h"
#include "base/mutex.h"

namespace hansa::metrics {

// What a client wants, as the label "operation".
enum class Operation : std::uint8_t {
  manifest_pull,
  manifest_push,
  blob_pull,
  blob_push,
  remove,
  list,
  login,
  search,
  admin,
  ui,
  other,
};

// A counter and a histogram of requests for each value of one label. The counter also has the label "code".
class RequestSeries {
 public:
  struct Names {
    const char* label;
    const char* counter;
    const char* counter_help;
    const char* histogram;
    const char* histogram_help;
  };
  RequestSeries(Registry& registry, Names names, const std::vector<std::string_view>& values);
  void record(std::size_t value, int status, double seconds);  // `value` is an index of `values`.
  Counter counter(std::size_t value, int status);

 private:
  static constexpr int max_status = 599;
  struct Row {
    std::string value;
    Histogram durations;
    std::array<std::atomic<const Counter*>, max_status + 1> counters{};  // Created on first use.
  };

  Registry& registry_;
  const Names names_;
  std::deque<Row> rows_;
  Mutex mutex_;
  std::deque<Counter> counters_ HANSA_GUARDED_BY(mutex_);
};

class RequestMetrics {
 public:
  explicit RequestMetrics(Registry& registry);

  // Records a request in zot's series when its handler has returned. `method` is upper case.
  void handled(std::string_view method, int status, double seconds);
  // Records a request when its response has ended.
  void ended(Operation operation, int status, double seconds);
  // Records the waits of a request, or of a call that another member has made for a request.
  void waited(const io::RequestTrace& trace) const;

 private:
  RequestSeries by_method_;
  RequestSeries by_operation_;
  std::vector<Histogram> waits_;  // Indexed by io::Phase.
};

}  // namespace hansa::metrics
