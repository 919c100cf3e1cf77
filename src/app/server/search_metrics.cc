#include "app/server/search_metrics.h"

#include <chrono>
#include <string>

namespace hansa::server {

void add_search_metrics(metrics::Registry& registry, const search::Service& search) {
  registry.before_scrape([&registry, &search] {
    const auto gauge = [&registry](const std::string& name, auto value, const std::string& help) {
      registry.gauge(name, help).set(static_cast<double>(value));
    };
    const auto counter = [&registry](const std::string& name, auto total, const std::string& help) {
      registry.counter(name, help).advance_to(static_cast<double>(total));
    };
    const search::Statistics now = search.statistics();
    gauge("hansa_search_index_ready", now.status.state == search::Status::State::ready,
          "1 if the search index is complete and follows the catalog, otherwise 0");
    gauge("hansa_search_index_repositories", now.repositories, "Repositories in the search index");
    gauge("hansa_search_index_manifests", now.manifests, "Manifests in the search index");
    gauge("hansa_search_index_incomplete_manifests", now.incomplete_manifests,
          "Manifests whose body or configuration the search index could not read yet");
    counter("hansa_search_index_rebuilds_total", now.status.rebuilds,
            "Index files that were replaced because they were damaged, deleted or foreign");
    counter("hansa_search_queries_total", now.queries, "Queries of the search index");
    counter("hansa_search_query_seconds_total", std::chrono::duration<double>(now.query_time).count(),
            "Time that queries of the search index have run");
    counter("hansa_search_limited_queries_total", now.limited_queries,
            "Queries that exceeded a limit on time, size or concurrency");
    counter("hansa_search_late_requests_total", now.late_sessions,
            "Search requests that stopped waiting for an index that was not up to date");
  });
}

}  // namespace hansa::server
