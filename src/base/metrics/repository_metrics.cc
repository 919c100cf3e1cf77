#include "base/metrics/repository_metrics.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <string_view>

namespace hansa::metrics {

template <class Update>
void RepositoryMetrics::update(const std::string& repository, io::MonotonicTime now, io::Duration keep, Update apply) {
  if (repository.empty()) return apply(without_repository_);
  const auto use = [&](Series& series) {
    apply(series);
    series.kept_until.store(now + keep, std::memory_order_relaxed);
    if (now + keep < first_expiry_.load(std::memory_order_relaxed)) first_expiry_ = now + keep;
  };
  {
    const std::shared_lock lock(mutex_);
    if (const auto found = series_.find(repository); found != series_.end()) return use(found->second);
    if (series_.size() >= max_repository_labels && now < first_expiry_.load()) return apply(others_);
  }
  const std::unique_lock lock(mutex_);
  if (series_.size() >= max_repository_labels) remove_expired(now);
  if (series_.size() >= max_repository_labels && !series_.contains(repository)) return apply(others_);
  use(series_[repository]);
}

void RepositoryMetrics::remove_expired(io::MonotonicTime now) {
  std::erase_if(series_, [now](const auto& entry) { return entry.second.kept_until.load() <= now; });
  io::MonotonicTime first = now + max_idle_label;
  for (const auto& [_, series] : series_) first = std::min(first, series.kept_until.load());
  first_expiry_ = first;
}

void RepositoryMetrics::request(const std::string& repository, double seconds, io::MonotonicTime now,
                                bool has_deleted) {
  update(repository, now, has_deleted ? io::Duration() : max_idle_label, [seconds](Series& series) {
    series.requests.fetch_add(1, std::memory_order_relaxed);
    series.seconds.fetch_add(seconds, std::memory_order_relaxed);
  });
}

void RepositoryMetrics::download(const std::string& repository, io::MonotonicTime now) {
  update(repository, now, max_idle_label, [](Series& series) { ++series.downloads; });
}

void RepositoryMetrics::upload(const std::string& repository, io::MonotonicTime now) {
  update(repository, now, max_idle_label, [](Series& series) { ++series.uploads; });
}

// The name of a repository has no character that needs escaping.
std::string RepositoryMetrics::render() const {
  std::string latencies;
  std::string downloads;
  std::string uploads;
  const std::shared_lock lock(mutex_);
  std::map<std::string_view, const Series*> sorted = {{"N/A", &without_repository_}, {"_other", &others_}};
  for (const auto& [name, series] : series_) sorted.emplace(name, &series);
  for (const auto& [name, series] : sorted) {
    const auto add = [name](std::string& text, std::string_view metric, const auto& value) {
      text += fmt::format("{}{{repo=\"{}\"}} {}\n", metric, name, value.load());
    };
    if (series->requests > 0) {
      add(latencies, "zot_http_repo_latency_seconds_count", series->requests);
      add(latencies, "zot_http_repo_latency_seconds_sum", series->seconds);
    }
    if (series->downloads > 0) add(downloads, "zot_repo_downloads_total", series->downloads);
    if (series->uploads > 0) add(uploads, "zot_repo_uploads_total", series->uploads);
  }
  const auto family = [](std::string_view name, std::string_view type, std::string_view help, const std::string& text) {
    return text.empty() ? text : fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n{3}", name, help, type, text);
  };
  return family("zot_http_repo_latency_seconds", "summary", "Request latency in seconds, by repository", latencies) +
         family("zot_repo_downloads_total", "counter", "Manifests pulled, by repository", downloads) +
         family("zot_repo_uploads_total", "counter", "Manifests pushed, by repository", uploads);
}

}  // namespace hansa::metrics
