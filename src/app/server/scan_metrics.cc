#include "app/server/scan_metrics.h"

#include <cstddef>
#include <cstdint>
#include <string>

#include "extensions/scan/ports.h"
#include "net/cloud/timestamp.h"

namespace hansa::server {
namespace {

void measure_scan_database(metrics::Registry& registry, const scan::Ports& ports, scan::DatabaseKind kind) {
  const metrics::Labels labels = {{"database", std::string(to_string(kind))}};
  registry.counter("hansa_scan_database_downloads_total", "Downloads of a trivy database by this node", labels)
      .advance_to(static_cast<double>(ports.statistics.downloads[static_cast<std::size_t>(kind)]));
  auto view = ports.catalog.snapshot();
  if (!view) return;
  const auto stored = scan::read_database(*view, kind);
  if (!stored) return;
  const auto& current = stored->record.current;
  const auto updated = cloud::parse_rfc3339(current ? current->updated_at : "");
  registry
      .gauge("hansa_scan_database_updated_timestamp_seconds",
             "When the trivy database in use was built, or 0 if there is none", labels)
      .set(updated ? static_cast<double>(cloud::unix_seconds(*updated)) : 0);
  registry.gauge("hansa_scan_database_failures", "Consecutive failed updates of a trivy database", labels)
      .set(stored->record.failures);
}

}  // namespace

void add_scan_metrics(metrics::Registry& registry, const scan::Ports& ports, bool has_trivy) {
  registry.before_scrape([&registry, &ports, has_trivy] {
    const auto gauge = [&registry](const std::string& name, std::uint64_t value, const std::string& help) {
      registry.gauge(name, help).set(static_cast<double>(value));
    };
    const scan::Statistics& now = ports.statistics;
    const auto scans = [&registry](const char* result) {
      return registry.counter("hansa_scans_total", "Scans that this node has run", {{"result", result}});
    };
    scans("scanned").advance_to(static_cast<double>(now.scanned));
    scans("failed").advance_to(static_cast<double>(now.failed));
    registry.counter("hansa_scan_seconds_total", "Time that the scans of this node have taken")
        .advance_to(static_cast<double>(now.scan_ms) / 1000);
    registry.counter("hansa_scan_sbom_failures_total", "SBOMs that this node could not make or store")
        .advance_to(static_cast<double>(now.sbom_failures));
    gauge("hansa_scan_trivy_available", has_trivy ? 1 : 0, "1 if this node has trivy, otherwise 0");
    gauge("hansa_scan_running", now.running, "Scans that this node is running");
    gauge("hansa_scan_queued", now.queued, "Manifests that this node has queued for a scan");
    gauge("hansa_scan_failed_manifests", now.failed_manifests, "Manifests in the registry whose last scan failed");
    for (const scan::DatabaseKind kind : scan::database_kinds) measure_scan_database(registry, ports, kind);
  });
}

}  // namespace hansa::server
