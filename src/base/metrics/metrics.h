// Counters, gauges, histograms and summaries, and their Prometheus text format. There is no global state.
//
// Metrics that zot also has keep zot's names and labels (zot_...). The others are named hansa_.... Repository names
// come from clients, so PerRepository caps the number of such labels.
//
// Thread safety: all methods are thread-safe unless noted. Updating a metric is an atomic operation, but looking one up
// takes a lock, so hot paths should keep the handle.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace prometheus {
class Counter;
class Gauge;
class Histogram;
}  // namespace prometheus

namespace hansa::metrics {

inline constexpr std::size_t max_repository_labels = 1000;  // Further repositories share the label "_other".

using Labels = std::map<std::string, std::string>;

// Counter, Gauge, Histogram and Summary are copyable handles that stay valid as long as their Registry.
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
class Histogram {
 public:
  explicit Histogram(prometheus::Histogram& impl) : impl_(&impl) {}
  void observe(double value) const;

 private:
  prometheus::Histogram* impl_;
};
// A summary with count and sum only. The library's summary keeps samples even without quantiles, which cost a seventh
// of the CPU time of a manifest GET.
class Summary {
 public:
  struct Cell {
    std::atomic<std::uint64_t> count = 0;
    std::atomic<double> sum = 0;
  };
  explicit Summary(Cell& cell) : cell_(&cell) {}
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
  Summary summary(const std::string& name, const std::string& help, const Labels& labels = {});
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

// Keeps one metric per repository. Repositories beyond max_repository_labels share one metric.
template <class Metric>
class PerRepository {
 public:
  using Make = std::function<Metric(const Labels&)>;
  explicit PerRepository(Make make) : make_(std::move(make)) {}
  Metric of(const std::string& repository) {
    {
      const std::shared_lock lock(mutex_);
      if (const auto found = known_.find(repository); found != known_.end()) return found->second;
    }
    const std::unique_lock lock(mutex_);
    const bool full = known_.size() >= max_repository_labels;
    const std::string& label = full ? other_ : repository;
    return known_.try_emplace(label, make_({{"repo", label}})).first->second;
  }

 private:
  const Make make_;
  const std::string other_ = "_other";
  std::shared_mutex mutex_;
  std::unordered_map<std::string, Metric> known_;  // Never iterated.
};

}  // namespace hansa::metrics
