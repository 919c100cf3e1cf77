#include "base/metrics/metrics.h"

#include <prometheus/counter.h>
#include <prometheus/family.h>
#include <prometheus/gauge.h>
#include <prometheus/metric_family.h>
#include <prometheus/registry.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <limits>

#include "base/mutex.h"

namespace hansa::metrics {

void Counter::add(double value) const {
  impl_->Increment(value);
}
void Counter::advance_to(double total) const {
  if (const double missing = total - impl_->Value(); missing > 0) impl_->Increment(missing);
}
void Gauge::set(double value) const {
  impl_->Set(value);
}
void Histogram::observe(double value) const {
  const auto bucket = std::ranges::lower_bound(cell_->bounds, value) - cell_->bounds.begin();
  cell_->counts[static_cast<std::size_t>(bucket)].fetch_add(1, std::memory_order_relaxed);
  cell_->sum.fetch_add(value, std::memory_order_relaxed);
}

struct Registry::Impl {
  prometheus::Registry registry;  // Returns the existing metric if it is added again.
  struct HistogramFamily {
    std::string help;
    std::map<Labels, Histogram::Cell> cells;
  };
  Mutex mutex;
  std::map<std::string, HistogramFamily> histograms HANSA_GUARDED_BY(mutex);  // By name.
  std::vector<std::function<void()>> refreshes HANSA_GUARDED_BY(mutex);
};

namespace {

prometheus::ClientMetric exposed(const Labels& labels, const Histogram::Cell& cell) {
  prometheus::ClientMetric metric;
  for (const auto& [name, value] : labels) metric.label.push_back({name, value});
  for (std::size_t i = 0; i < cell.counts.size(); ++i) {
    metric.histogram.sample_count += cell.counts[i].load(std::memory_order_relaxed);
    auto& bucket = metric.histogram.bucket.emplace_back();
    bucket.cumulative_count = metric.histogram.sample_count;
    bucket.upper_bound = i < cell.bounds.size() ? cell.bounds[i] : std::numeric_limits<double>::infinity();
  }
  metric.histogram.sample_sum = cell.sum.load(std::memory_order_relaxed);
  return metric;
}

}  // namespace

Registry::Registry() : impl_(std::make_unique<Impl>()) {}
Registry::~Registry() = default;

Counter Registry::counter(const std::string& name, const std::string& help, const Labels& labels) {
  return Counter(prometheus::BuildCounter().Name(name).Help(help).Register(impl_->registry).Add(labels));
}

Gauge Registry::gauge(const std::string& name, const std::string& help, const Labels& labels) {
  return Gauge(prometheus::BuildGauge().Name(name).Help(help).Register(impl_->registry).Add(labels));
}

Histogram Registry::histogram(const std::string& name, const std::string& help, const Labels& labels,
                              const std::vector<double>& buckets) {
  const MutexLock lock(impl_->mutex);
  auto& family = impl_->histograms[name];
  family.help = help;
  const auto [entry, is_new] = family.cells.try_emplace(labels);
  if (is_new) {
    entry->second.bounds = buckets;
    entry->second.counts = std::vector<std::atomic<std::uint64_t>>(buckets.size() + 1);
  }
  return Histogram(entry->second);
}

void Registry::before_scrape(std::function<void()> refresh) {
  const MutexLock lock(impl_->mutex);
  impl_->refreshes.push_back(std::move(refresh));
}

std::string Registry::render() {
  {
    const MutexLock lock(impl_->mutex);
    for (const auto& refresh : impl_->refreshes) refresh();
  }
  auto families = impl_->registry.Collect();
  const MutexLock lock(impl_->mutex);
  for (const auto& [name, family] : impl_->histograms) {
    prometheus::MetricFamily out;
    out.name = name;
    out.help = family.help;
    out.type = prometheus::MetricType::Histogram;
    for (const auto& [labels, cell] : family.cells) out.metric.push_back(exposed(labels, cell));
    families.push_back(std::move(out));
  }
  return prometheus::TextSerializer().Serialize(families);
}

}  // namespace hansa::metrics
