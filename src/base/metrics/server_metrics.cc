#include "base/metrics/server_metrics.h"

namespace hansa::metrics {

void export_certificate_expiries(Registry& registry, const std::map<std::string, std::int64_t>& expiries) {
  for (const auto& [use, expiry] : expiries) {
    registry
        .gauge("hansa_certificate_expiry_timestamp_seconds",
               "Unix time at which a loaded certificate, or the first of a chain or bundle, expires, by use",
               {{"certificate", use}})
        .set(static_cast<double>(expiry));
  }
}

ServerMetrics::ServerMetrics(const BuildInfo& build)
    : sent_(registry_.counter("hansa_blob_sent_bytes_total", "Blob bytes sent to clients")),
      received_(registry_.counter("hansa_body_received_bytes_total", "Request body bytes received from clients")),
      stale_answers_(registry_.counter(
          "hansa_stale_answers_total",
          "Responses served from possibly outdated local metadata because its store was unreachable")) {
  registry_.gauge("zot_up", "Always 1 while the server runs").set(1);
  registry_
      .gauge("zot_info", "Build information in the labels; the value is always 0",
             {{"commit", build.commit}, {"binaryType", "hansa"}, {"goVersion", ""}, {"version", build.spec_version}})
      .set(0);
  registry_
      .gauge("hansa_info", "Build information in the labels; the value is always 1",
             {{"version", build.version}, {"commit", build.commit}})
      .set(1);
}

void ServerMetrics::set_gauge(const std::string& name, std::uint64_t value, const std::string& help) {
  registry_.gauge(name, help).set(static_cast<double>(value));
}

void ServerMetrics::set_counter(const std::string& name, std::uint64_t total, const std::string& help) {
  registry_.counter(name, help).advance_to(static_cast<double>(total));
}

void ServerMetrics::export_node(const NodeNumbers& now) {
  set_gauge("hansa_ready", now.ready ? 1 : 0, "1 if the node is ready to serve requests, otherwise 0");
  set_gauge("hansa_degraded", now.degraded ? 1 : 0,
            "1 if the cluster status on this node is degraded or down, otherwise 0");
  set_gauge("hansa_down", now.down ? 1 : 0,
            "1 if the cluster status on this node is down, so that pushes fail, otherwise 0");
  for (const auto& [check, failing] : now.faults) {
    registry_
        .gauge("hansa_health_check_failing", "1 if this node fails the health check, otherwise 0", {{"check", check}})
        .set(failing ? 1 : 0);
  }
  for (const auto& [resource, seconds] : now.probe_seconds) {
    registry_
        .gauge("hansa_probe_duration_seconds", "Median duration of this node's latest probes of the resource",
               {{"resource", resource}})
        .set(seconds);
  }
  for (const auto& [resource, slow] : now.slow) {
    registry_
        .gauge("hansa_cluster_slow",
               "1 if this node is much slower than the other members in the resource, otherwise 0",
               {{"resource", resource}})
        .set(slow ? 1 : 0);
  }
  export_certificate_expiries(registry_, now.certificate_expiries);
  set_gauge("hansa_uploads", now.uploads, "Open upload sessions");
  set_counter("hansa_uploads_refused_total", now.uploads_refused, "Uploads refused because a limit was reached");
  set_counter("hansa_uploads_refused_per_client_total", now.uploads_refused_clients,
              "Uploads refused because a user or address reached its per-client limit");
  set_gauge("hansa_repositories", now.repositories, "Repositories in the registry");
  set_gauge("hansa_manifests", now.manifests, "Manifests in the registry");
  set_counter("hansa_swept_blobs_total", now.swept_blobs, "Blobs removed by garbage collection");
  set_counter("hansa_expired_tags_total", now.expired_tags, "Tags removed by retention policies");
  set_counter("hansa_corrupt_blobs_total", now.corrupt_blobs, "Blobs found to be corrupt or unreadable");
  set_counter("hansa_scrubbed_bytes_total", now.scrubbed_bytes, "Blob bytes verified by scrubs");
  set_gauge("hansa_seconds_since_scrub", now.since_scrub,
            "Seconds since the last complete scrub, or since startup if there was none");
  set_gauge("hansa_disk_total_bytes", now.disk_total, "Size of the data directory's file system in bytes");
  set_gauge("hansa_disk_available_bytes", now.disk_available, "Free bytes on the data directory's file system");
  set_gauge("hansa_connections", now.connections, "Open client connections");
  set_counter("hansa_connections_accepted_total", now.connections_accepted, "Client connections accepted");
  set_counter("hansa_connections_refused_total", now.connections_refused,
              "Client connections refused because a limit was reached");
  set_counter("hansa_connections_refused_per_client_total", now.connections_refused_clients,
              "Client connections refused because an address reached its per-client limit");
  for (const auto& [verb, calls] : now.peer_calls) {
    registry_.counter("hansa_peer_calls_total", "Calls to other members", {{"verb", verb}})
        .advance_to(static_cast<double>(calls));
  }
  set_counter("hansa_peer_connections_total", now.peer_connections,
              "Connections opened for calls to other members; a steady load opens none");
  set_gauge("hansa_clock_error_seconds", now.clock_error,
            "Distance of the system clock from those of the other members, or 0 if they agree");
  set_gauge("hansa_members", now.members, "Members of the cluster; 1 on a single node");
  set_gauge("hansa_members_alive", now.members_alive,
            "Members that respond to heartbeats and, while the metadata store is reachable, hold their liveness lease");
  set_gauge("hansa_missing_blobs", now.replication.missing,
            "Referenced blobs that this node does not have; on a single node, as of the last scrub");
  if (now.metadata) export_metadata(*now.metadata);
  if (now.metadata && !now.bucket) export_replication(now);
  if (now.bucket) export_bucket(*now.bucket);
  if (now.log) export_log(*now.log);
  if (now.read_leases) export_read_leases(*now.read_leases);
}

void ServerMetrics::export_replication(const NodeNumbers& now) {
  set_counter("hansa_redirects_total", now.redirects, "Blob requests redirected to another member");
  set_gauge("hansa_under_replicated_blobs", now.under_replicated_blobs,
            "Blobs that lack a replica: those of members that are down, otherwise the most that one is missing");
  if (now.voters) {
    set_gauge("hansa_voters", now.voters->present, "Voters of the managed etcd");
    set_gauge("hansa_voters_responding", now.voters->responding,
              "Voters of the managed etcd that respond to this node");
    set_gauge("hansa_voters_wanted", now.voters->wanted, "Configured number of voters of the managed etcd");
  }
  if (now.snapshot_age) {
    set_gauge("hansa_metadata_snapshot_age_seconds", *now.snapshot_age,
              "Age of this member's newest periodic etcd snapshot, or the time since startup if it has none");
  }
  const ReplicationNumbers& blobs = now.replication;
  set_gauge("hansa_missing_bytes", blobs.missing_bytes,
            "Size in bytes of the referenced blobs that this member does not have");
  set_gauge("hansa_watermark_exceptions", blobs.exceptions,
            "Referenced blobs that this member lacks and no other member could supply yet");
  set_counter("hansa_backfilled_blobs_total", blobs.backfilled,
              "Blobs fetched from other members by background replication");
  set_counter("hansa_backfilled_bytes_total", blobs.backfilled_bytes,
              "Bytes fetched from other members by background replication");
  set_counter("hansa_fetched_blobs_total", blobs.fetched, "Blobs fetched from other members for any reason");
  set_counter("hansa_fetched_bytes_total", blobs.fetched_bytes, "Blob bytes fetched from other members for any reason");
  const PlacementNumbers& placement = now.placement;
  set_gauge("hansa_replicas", placement.replicas, "Members that store each blob; 0 means all");
  set_gauge("hansa_unavailable_blobs", placement.unavailable_blobs, "Blobs that only members which are down store");
  set_gauge("hansa_assigned_bytes", placement.assigned_bytes, "This member's share of the blobs; 0 if all store all");
  set_gauge("hansa_surplus_bytes", placement.surplus_bytes, "Replicas that this member has yet to hand over or drop");
  set_counter("hansa_dropped_bytes_total", placement.dropped_bytes, "Bytes of replicas dropped after their handover");
  set_gauge("hansa_member_full", placement.full ? 1 : 0,
            "1 if the disk of this member is full, so that it hands pushes to others");
  set_counter("hansa_remote_read_bytes_total", placement.remote_bytes,
              "Bytes read from other members for blobs that are not assigned to this one");
  set_gauge("hansa_extra_copy_bytes", placement.extra_copy_bytes, "Size of the temporary copies of such blobs");
}

void ServerMetrics::export_metadata(const MetadataNumbers& store) {
  set_gauge("hansa_metadata_reachable", store.reachable ? 1 : 0,
            "1 if the metadata store responded to the latest request, otherwise 0");
  set_gauge("hansa_metadata_alarm", store.alarm ? 1 : 0,
            "1 if the metadata appears to have been rolled back or modified by another writer, otherwise 0");
  set_gauge("hansa_metadata_size_bytes", store.size, "Size of the etcd database in bytes; 0 with a commit log");
  set_gauge("hansa_metadata_used_bytes", store.used, "Bytes of the etcd database that count against the limit");
  set_gauge("hansa_metadata_limit_bytes", store.limit, "Used bytes at which pushes are refused; 0 with a commit log");
  set_counter("hansa_metadata_barriers_total", store.barriers,
              "Barriers requested; a barrier waits until the local copy of the metadata is current");
  set_counter("hansa_metadata_barrier_reads_total", store.engine_reads,
              "Requests sent to the metadata store for barriers; concurrent barriers share one request");
  set_counter("hansa_metadata_commits_total", store.commits, "Metadata commits attempted");
  set_counter("hansa_metadata_unknown_commits_total", store.unknown_commits,
              "Metadata commits whose outcome the store did not report");
  set_gauge("hansa_view_lag_revisions", store.view_lag,
            "Revisions that the local copy of the metadata has not applied yet");
  set_counter("hansa_view_resyncs_total", store.resyncs, "Full reloads of the local copy of the metadata");
  set_counter("hansa_view_differences_total", store.view_differences,
              "Mismatches found between the members' local copies of the metadata");
}

void ServerMetrics::export_read_leases(const ReadLeaseNumbers& leases) {
  set_gauge("hansa_read_lease_held", leases.held ? 1 : 0, "1 if this node has a read lease, otherwise 0");
  set_gauge("hansa_read_lease_readers", leases.readers, "Nodes that are registered to take read leases");
  set_counter("hansa_read_lease_reads_total", leases.reads, "Reads that began under a lease instead of a barrier");
  set_counter("hansa_read_lease_waits_total", leases.waits, "Writes and answers that waited for nodes with leases");
  registry_.counter("hansa_read_lease_wait_seconds_total", "Total duration of those waits", {})
      .advance_to(leases.wait_seconds);
  set_counter("hansa_read_lease_expired_waits_total", leases.expired_waits,
              "Waits that lasted until the lease of a silent node had run out");
  set_counter("hansa_read_lease_revocations_total", leases.revocations, "Leases of other nodes that this node revoked");
}

void ServerMetrics::export_bucket(const BucketNumbers& bucket) {
  for (const auto& one : bucket.requests) {
    registry_
        .counter("hansa_bucket_requests_total", "Requests to buckets without retries, by store, operation and outcome",
                 {{"store", one.store}, {"operation", one.operation}, {"outcome", one.outcome}})
        .advance_to(static_cast<double>(one.count));
  }
  set_counter("hansa_bucket_downloaded_bytes_total", bucket.downloaded_bytes, "Blob bytes read from buckets for pulls");
  set_counter("hansa_bucket_uploaded_bytes_total", bucket.uploaded_bytes, "Blob bytes written to buckets");
  set_counter("hansa_cache_peer_bytes_total", bucket.peer_bytes, "Blob bytes read from the caches of other nodes");
  set_counter("hansa_cache_hits_total", bucket.cache_hits, "Blob reads served from the local cache");
  set_counter("hansa_cache_misses_total", bucket.cache_misses, "Blob reads that needed the bucket");
  set_counter("hansa_cache_evictions_total", bucket.cache_evictions, "Blobs evicted from the local cache");
  set_counter("hansa_cache_errors_total", bucket.cache_errors, "Disk errors and corrupt files in the local cache");
  set_gauge("hansa_cache_bytes", bucket.cache_bytes, "Size of the local cache in bytes");
  set_gauge("hansa_cache_limit_bytes", bucket.cache_limit, "Configured limit of the local cache in bytes");
}

void ServerMetrics::export_log(const LogNumbers& log) {
  set_counter("hansa_log_reads_total", log.reads, "Requests that read an item of the commit log");
  set_counter("hansa_log_appends_total", log.appends, "Requests that tried to create an item of the commit log");
  set_counter("hansa_log_deletes_total", log.deletes, "Requests that deleted an item of the commit log");
  set_gauge("hansa_log_entries_since_checkpoint", log.entries_since_checkpoint,
            "Entries of the commit log that a new node must read after the newest checkpoint");
}

void ServerMetrics::set_source(std::function<NodeNumbers()> source) {
  registry_.before_scrape([this, source = std::move(source)] { export_node(source()); });
}

}  // namespace hansa::metrics
