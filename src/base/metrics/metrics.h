// Counters, gauges and histograms, and their Prometheus text format. There is no global state.
//
// Metrics that zot also has keep zot's names and labels (zot_...). The others are named hansa_....
//
// Thread safety: all methods are thread-safe unless noted. Updating a metric is an atomic operation, but looking one up
// takes a lock, so hot paths should keep the handle.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace prometheus {
class Counter;
class Gauge;
}  // namespace prometheus

namespace hansa::metrics {

using Labels = std::map<std::string, std::string>;

// Counter, Gauge and Histogram are copyable handles that stay valid as long as their Registry.
class Counter {
 public:
  explicit Counter(prometheus::Counter& impl) : impl_(&impl) {}
  void add(double value = 1) const;
  // Raises the counter to `total`, to mirror a count that is kept elsewhere. Calls must not run concurrently.
  void advance_to(double total) const;

 private:
  prometheus::Counter* impl_;
};
class Gauge {
 public:
  explicit Gauge(prometheus::Gauge& impl) : impl_(&impl) {}
  void set(double value) const;

 private:
  prometheus::Gauge* impl_;
};
// The library's histogram takes a lock for each observation, and every request makes several.
class Histogram {
 public:
  struct Cell {
    std::vector<double> bounds;
    std::vector<std::atomic<std::uint64_t>> counts;  // One for each bound and one for infinity. Not cumulative.
    std::atomic<double> sum = 0;
  };
  explicit Histogram(Cell& cell) : cell_(&cell) {}
  void observe(double value) const;

 private:
  Cell* cell_;
};

class Registry {
 public:
  Registry();
  ~Registry();
  // Return the metric with this name and labels, creating it if needed. `name` must be a valid Prometheus name and must
  // always be used with the same type.
  Counter counter(const std::string& name, const std::string& help, const Labels& labels = {});
  Gauge gauge(const std::string& name, const std::string& help, const Labels& labels = {});
  Histogram histogram(const std::string& name, const std::string& help, const Labels& labels,
                      const std::vector<double>& buckets);
  // Registers a cheap callback that updates metrics before each render(), on the rendering thread. Callbacks never run
  // concurrently.
  void before_scrape(std::function<void()> refresh);
  // Returns all metrics in the text exposition format 0.0.4.
  std::string render();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

inline constexpr std::string_view text_format = "text/plain; version=0.0.4; charset=utf-8";

}  // namespace hansa::metrics
