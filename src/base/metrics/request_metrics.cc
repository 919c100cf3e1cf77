#include "base/metrics/request_metrics.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace hansa::metrics {
namespace {

// "OTHER" covers all remaining methods, so that clients cannot create labels.
const std::vector<std::string_view> method_names = {"GET",   "HEAD",   "POST",    "PUT",
                                                    "PATCH", "DELETE", "OPTIONS", "OTHER"};
// In the order of Operation.
const std::vector<std::string_view> operation_names = {
    "manifest_pull", "manifest_push", "blob_pull", "blob_push", "delete", "list",
    "login",         "search",        "admin",     "ui",        "other"};
// Seconds. zot has only 0.05, 0.5, 1, 5, 30, 60 and 600, which are too far apart for percentiles.
const std::vector<double> duration_buckets = {0.001, 0.005, 0.02, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 600};

}  // namespace

RequestSeries::RequestSeries(Registry& registry, Names names, const std::vector<std::string_view>& values)
    : registry_(registry), names_(names) {
  for (const std::string_view value : values) {
    const Labels labels = {{names.label, std::string(value)}};
    rows_.emplace_back(std::string(value),
                       registry.histogram(names.histogram, names.histogram_help, labels, duration_buckets));
  }
}

Counter RequestSeries::counter(std::size_t value, int status) {
  status = std::clamp(status, 0, max_status);
  Row& row = rows_[value];
  auto& slot = row.counters[static_cast<std::size_t>(status)];
  if (const Counter* known = slot.load(std::memory_order_acquire)) return *known;
  const MutexLock lock(mutex_);
  if (const Counter* known = slot.load(std::memory_order_acquire)) return *known;
  counters_.push_back(registry_.counter(names_.counter, names_.counter_help,
                                        {{names_.label, row.value}, {"code", std::to_string(status)}}));
  slot.store(&counters_.back(), std::memory_order_release);
  return counters_.back();
}

void RequestSeries::record(std::size_t value, int status, double seconds) {
  counter(value, status).add();
  rows_[value].durations.observe(seconds);
}

RequestMetrics::RequestMetrics(Registry& registry)
    : by_method_(registry,
                 {"method", "zot_http_requests_total", "HTTP requests completed, by method and status code",
                  "zot_http_method_latency_seconds", "Request latency in seconds, by HTTP method"},
                 method_names),
      by_operation_(registry,
                    {"operation", "hansa_requests_total", "Requests of clients, by operation and status code",
                     "hansa_request_duration_seconds", "Time until the last byte of the response, by operation"},
                    operation_names) {
  // Prometheus sees no increase in the first sample of a series, so a short outage would otherwise go unnoticed.
  for (std::size_t operation = 0; operation < operation_names.size(); ++operation) {
    for (const int status : {500, 503}) by_operation_.counter(operation, status);
  }
  for (std::size_t phase = 0; phase < io::server_phases; ++phase) {
    const Labels labels = {{"phase", std::string(io::name_of(static_cast<io::Phase>(phase)))}};
    waits_.push_back(registry.histogram("hansa_wait_duration_seconds", "Time that a request has waited, by phase",
                                        labels, duration_buckets));
  }
}

void RequestMetrics::handled(std::string_view method, int status, double seconds) {
  const auto found = std::find(method_names.begin(), method_names.end() - 1, method);
  by_method_.record(static_cast<std::size_t>(found - method_names.begin()), status, seconds);
}

void RequestMetrics::ended(Operation operation, int status, double seconds) {
  by_operation_.record(std::to_underlying(operation), status, seconds);
}

void RequestMetrics::waited(const io::RequestTrace& trace) const {
  for (std::size_t phase = 0; phase < io::server_phases; ++phase) {
    const io::Duration time = trace.waited(static_cast<io::Phase>(phase));
    if (time > io::Duration()) waits_[phase].observe(std::chrono::duration<double>(time).count());
  }
}

}  // namespace hansa::metrics
