#include "app/node_numbers.h"

#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <fstream>

#include "catalog/jobs/job_report.h"
#include "cluster/read_lease/settings.h"

namespace hansa::server {
namespace {

metrics::ReadLeaseNumbers read_lease_numbers(const read_lease::Statistics& leases) {
  return {.held = leases.held,
          .readers = leases.readers,
          .reads = leases.reads,
          .waits = leases.waits,
          .wait_seconds = std::chrono::duration<double>(leases.waited).count(),
          .expired_waits = leases.expired_waits,
          .revocations = leases.revocations};
}

metrics::PlacementNumbers placement_numbers(const node::Status& status, const node::HealthSummary& summary) {
  return {.replicas = summary.replicas,
          .unavailable_blobs = summary.unavailable_blobs,
          .assigned_bytes = summary.assigned_bytes,
          .surplus_bytes = status.repair.surplus_bytes,
          .dropped_bytes = status.repair.dropped_bytes,
          .remote_bytes = status.remote_bytes,
          .extra_copy_bytes = status.extra_copy_bytes,
          .full = status.repair.full};
}

}  // namespace

metrics::NodeNumbers node_numbers(node::Node& node) {
  const node::Status status = node.status();
  metrics::NodeNumbers out{.ready = status.ready,
                           .uploads = status.uploads,
                           .uploads_refused = status.refused_uploads.all,
                           .uploads_refused_clients = status.refused_uploads.per_client,
                           .repositories = status.repositories,
                           .manifests = status.manifests,
                           .swept_blobs = status.swept_blobs,
                           .expired_tags = status.expired_tags,
                           .corrupt_blobs = status.corrupt_blobs,
                           .scrubbed_bytes = status.scrubbed_bytes,
                           .since_scrub = static_cast<std::uint64_t>(
                               std::chrono::duration_cast<std::chrono::seconds>(status.since_scrub).count()),
                           .disk_total = status.disk_total,
                           .disk_available = status.disk_available,
                           .members = status.members,
                           .members_alive = status.members_alive,
                           .redirects = status.redirects};
  out.replication = {.missing = status.missing_blobs + status.repair.pending + status.repair.exceptions,
                     .missing_bytes = status.repair.bytes,
                     .exceptions = status.repair.exceptions,
                     .backfilled = status.repair.backfilled_blobs,
                     .backfilled_bytes = status.repair.backfilled_bytes,
                     .fetched = status.fetched_blobs,
                     .fetched_bytes = status.fetched_bytes};
  if (status.metadata) {
    const auto& store = *status.metadata;
    out.metadata = metrics::MetadataNumbers{.reachable = store.reachable,
                                            .alarm = !store.alarm.empty(),
                                            .view_lag = store.target - std::min(store.target, store.applied),
                                            .barriers = store.barriers,
                                            .engine_reads = store.barrier_reads,
                                            .commits = store.commits,
                                            .unknown_commits = store.unknown,
                                            .resyncs = store.resyncs,
                                            .view_differences = status.view_differences,
                                            .size = store.db_size,
                                            .used = store.db_used,
                                            .limit = store.db_limit};
  }
  if (status.read_leases) out.read_leases = read_lease_numbers(*status.read_leases);
  if (const auto& bucket = status.bucket) {
    out.bucket = metrics::BucketNumbers{.requests = {},
                                        .downloaded_bytes = bucket->downloaded_bytes,
                                        .peer_bytes = bucket->peer_bytes,
                                        .uploaded_bytes = bucket->uploaded_bytes,
                                        .cache_hits = bucket->cache_hits,
                                        .cache_misses = bucket->cache_misses,
                                        .cache_evictions = bucket->cache_evictions,
                                        .cache_errors = bucket->cache_errors,
                                        .cache_bytes = bucket->cache_bytes};
  }
  if (const auto& log = status.log) {
    out.log = metrics::LogNumbers{.reads = log->reads,
                                  .appends = log->creates,
                                  .deletes = log->removes,
                                  .entries_since_checkpoint = log->entry - std::min(log->entry, log->checkpoint_entry)};
  }
  const node::HealthSummary summary = node.health();
  using Health = decltype(summary.health);
  out.degraded = summary.health != Health::healthy;
  out.down = summary.health == Health::down;
  out.faults = summary.faults;
  out.slow = summary.slow;
  out.probe_seconds = summary.probe_seconds;
  out.under_replicated_blobs = summary.under_replicated_blobs;
  out.placement = placement_numbers(status, summary);
  return out;
}

void export_jobs(catalog::Catalog& catalog, metrics::Registry& registry) {
  const catalog::JobTable::Successes successes = catalog.jobs().successes();
  for (const answers::Job& job : jobs::report_jobs(catalog)) {
    if (job.state == "off") continue;
    const std::string name = catalog::job_label(job.name, job.instance);
    registry.gauge("hansa_job_period_seconds", "Pause between two rounds of a background job", {{"name", name}})
        .set(job.period_seconds);
    if (!successes.contains(name)) continue;
    registry
        .gauge("hansa_job_last_success_timestamp_seconds", "When a background job last did its work on this node",
               {{"name", name}})
        .set(static_cast<double>(successes.at(name) / 1000));
  }
}

void add_process_metrics(metrics::Registry& registry) {
  registry.before_scrape([&registry] {
    if (timespec used{}; ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used) == 0) {
      registry.counter("process_cpu_seconds_total", "User and system CPU time of this process in seconds")
          .advance_to(static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9);
    }
    // The kernel produces this file from counters, so reading it does not block.
    std::uint64_t mapped_pages = 0;
    std::uint64_t resident_pages = 0;
    if (std::ifstream statm("/proc/self/statm"); statm >> mapped_pages >> resident_pages) {
      registry.gauge("process_resident_memory_bytes", "Resident memory of this process in bytes")
          .set(static_cast<double>(resident_pages) * static_cast<double>(::sysconf(_SC_PAGESIZE)));
    }
  });
}

}  // namespace hansa::server
