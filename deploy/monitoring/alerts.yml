# Prometheus alert rules for Hansa. The name of the scrape job must contain "hansa". Rules for a feature that is not in
# use never fire. docs/how-to/monitor-and-troubleshoot.md explains how to install them.
#
# Critical alerts are about what clients experience. They ignore a node that is not ready, because load balancers send
# it no requests, and HansaUnavailable fires if no node is ready. A rate of 0.015 means five requests in five minutes,
# so that single requests to a quiet registry raise no alert.
groups:
  - name: hansa-availability
    rules:
      - alert: HansaNodeUnreachable
        expr: up{job=~".*hansa.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Prometheus cannot scrape {{ $labels.instance }}.'
          runbook_url: docs/how-to/runbook.md#hansanodeunreachable
      - alert: HansaUnavailable
        expr: |-
          count by (namespace, job) (up{job=~".*hansa.*"})
            unless on (namespace, job) (hansa_ready == 1 or hansa_cache_node_ready == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'No node of {{ $labels.job }} is ready.'
          runbook_url: docs/how-to/runbook.md#hansaunavailable
      - alert: HansaNodeNotReady
        expr: hansa_ready == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} runs but is not ready.'
          runbook_url: docs/how-to/runbook.md#hansanodenotready
      - alert: HansaHealthCheckFailing
        expr: hansa_health_check_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} fails the health check {{ $labels.check }}.'
          runbook_url: docs/how-to/runbook.md#hansahealthcheckfailing
      - alert: HansaProblem
        expr: hansa_problem == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has the problem {{ $labels.problem }}.'
          runbook_url: docs/how-to/runbook.md#hansaproblem
      - alert: HansaMemberSlow
        expr: hansa_cluster_slow == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is much slower than the other members in {{ $labels.resource }}.'
          runbook_url: docs/how-to/runbook.md#hansamemberslow
      - alert: HansaClockWrong
        expr: hansa_clock_error_seconds > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of {{ $labels.instance }} differs from those of the other members.'
          runbook_url: docs/how-to/runbook.md#hansaclockwrong
      - alert: HansaServerErrors
        expr: |-
          (sum by (namespace, job, operation) (rate(hansa_requests_total{operation!~"search|admin|ui", code=~"5.."}[5m])) > 0.015)
            / sum by (namespace, job, operation) (rate(hansa_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'More than 5% of the {{ $labels.operation }} requests to {{ $labels.job }} fail.'
          runbook_url: docs/how-to/runbook.md#hansaservererrors
      - alert: HansaRequestsSlow
        expr: |-
          histogram_quantile(0.5,
            sum by (namespace, job, operation, le) (rate(hansa_request_duration_seconds_bucket{operation=~"manifest_pull|manifest_push"}[5m]))) > 1
            and sum by (namespace, job, operation) (rate(hansa_request_duration_seconds_count[5m])) > 0.015
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Most {{ $labels.operation }} requests to {{ $labels.job }} take more than a second.'
          runbook_url: docs/how-to/runbook.md#hansarequestsslow
      - alert: HansaClientsRefused
        expr: rate(hansa_connections_refused_total[5m]) + rate(hansa_uploads_refused_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refuses connections or uploads because of its limits.'
          runbook_url: docs/how-to/runbook.md#hansaclientsrefused
      - alert: HansaDownloadsCut
        expr: increase(hansa_downloads_cut_total{reason=~"source_failed|wrong_content"}[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps ending downloads early ({{ $labels.reason }}).'
          runbook_url: docs/how-to/runbook.md#hansadownloadscut
      - alert: HansaLinkFull
        expr: avg_over_time(hansa_link_full[10m]) > 0.8
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The link of {{ $labels.instance }} has been full for more than half an hour.'
          runbook_url: docs/how-to/runbook.md#hansalinkfull
      - alert: HansaShortOfCpu
        expr: avg_over_time(hansa_short_of_cpu[10m]) > 0.5
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has been short of CPU time for more than half an hour.'
          runbook_url: docs/how-to/runbook.md#hansashortofcpu
      - alert: HansaReadOnly
        expr: max by (namespace, job) (hansa_read_only) == 1
        for: 12h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }} has been read-only for 12 hours.'
          runbook_url: docs/how-to/runbook.md#hansareadonly
      - alert: HansaCertificateExpiring
        expr: hansa_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The certificate "{{ $labels.certificate }}" of {{ $labels.instance }} expires within two weeks.'
          runbook_url: docs/how-to/runbook.md#hansacertificateexpiring
      - alert: HansaRobotExpiring
        expr: max by (namespace, job, hansa_namespace) (hansa_robots_expiring) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A robot of namespace {{ $labels.hansa_namespace }}, or an old secret that is in use, expires soon.'
          runbook_url: docs/how-to/runbook.md#hansarobotexpiring
      - alert: HansaLogLinesLost
        expr: increase(hansa_log_lost_lines_total[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has lost lines of log.{{ $labels.log }}.'
          runbook_url: docs/how-to/runbook.md#hansaloglineslost
  - name: hansa-storage
    rules:
      - alert: HansaQuotaNearlyUsed
        expr: max by (namespace, job, hansa_namespace) (hansa_namespace_limit_ratio{limit="quota"}) > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The images of namespace {{ $labels.hansa_namespace }} use more than 80% of its quota.'
          runbook_url: docs/how-to/runbook.md#hansaquotanearlyused
      - alert: HansaUploadsNearLimit
        expr: max by (namespace, job, hansa_namespace) (hansa_namespace_limit_ratio{limit=~"uploads|waiting"}) > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Unfinished pushes or deleted blobs bring namespace {{ $labels.hansa_namespace }} close to a limit.'
          runbook_url: docs/how-to/runbook.md#hansauploadsnearlimit
      - alert: HansaHistoryNearLimit
        expr: max by (namespace, job, hansa_namespace) (hansa_namespace_limit_ratio{limit=~"history|changes"}) > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The history of {{ $labels.hansa_namespace }} uses more than 80% of a limit.'
          runbook_url: docs/how-to/runbook.md#hansahistorynearlimit
      - alert: HansaDiskLow
        expr: |-
          hansa_disk_available_bytes / hansa_disk_total_bytes < 0.1
            unless (hansa_disk_available_bytes + sum without (upstream) (hansa_mirror_evictable_bytes))
              / hansa_disk_total_bytes >= 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Less than 10% of the disk of {{ $labels.instance }} is free.'
          runbook_url: docs/how-to/runbook.md#hansadisklow
      - alert: HansaDiskFillingUp
        expr: |-
          predict_linear(hansa_disk_available_bytes[1h], 4 * 3600) < 0
            and hansa_disk_available_bytes / hansa_disk_total_bytes < 0.2
            unless (hansa_disk_available_bytes + sum without (upstream) (hansa_mirror_evictable_bytes))
              / hansa_disk_total_bytes >= 0.2
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within four hours.'
          runbook_url: docs/how-to/runbook.md#hansadiskfillingup
      - alert: HansaCorruptBlobs
        expr: increase(hansa_corrupt_blobs_total[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has found corrupt blobs.'
          runbook_url: docs/how-to/runbook.md#hansacorruptblobs
      - alert: HansaBlobsMissing
        expr: |-
          (hansa_watermark_exceptions > 0 or (hansa_missing_blobs > 0 unless hansa_watermark_exceptions))
            unless (hansa_ready == 0 or hansa_member_full == 1)
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} lacks blobs that no other node can supply.'
          runbook_url: docs/how-to/runbook.md#hansablobsmissing
      - alert: HansaBackupOld
        expr: time() - max by (namespace, job) (hansa_backup_last_success_timestamp_seconds) > 26 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The last complete backup of {{ $labels.job }} is older than 26 hours.'
          runbook_url: docs/how-to/runbook.md#hansabackupold
  - name: hansa-cluster
    rules:
      - alert: HansaClusterDown
        expr: max by (namespace, job) (hansa_down unless hansa_ready == 0) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'A ready node of {{ $labels.job }} cannot accept pushes.'
          runbook_url: docs/how-to/runbook.md#hansaclusterdown
      - alert: HansaClusterDegraded
        expr: max by (namespace, job) (hansa_degraded) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }} has been degraded for half an hour.'
          runbook_url: docs/how-to/runbook.md#hansaclusterdegraded
      - alert: HansaMemberDown
        expr: max by (namespace, job) (hansa_members - hansa_members_alive) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A member of {{ $labels.job }} does not respond to the others.'
          runbook_url: docs/how-to/runbook.md#hansamemberdown
      - alert: HansaBlobsUnavailable
        expr: max by (namespace, job) (hansa_unavailable_blobs unless hansa_ready == 0) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'All members of {{ $labels.job }} that store some blobs are down.'
          runbook_url: docs/how-to/runbook.md#hansablobsunavailable
      - alert: HansaVoterDown
        expr: max by (namespace, job) (hansa_voters - hansa_voters_responding) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A voter of the managed etcd of {{ $labels.job }} does not respond.'
          runbook_url: docs/how-to/runbook.md#hansavoterdown
      - alert: HansaReplicationStalled
        expr: hansa_missing_bytes > 0 and increase(hansa_backfilled_bytes_total[15m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} lacks blobs and is not fetching any.'
          runbook_url: docs/how-to/runbook.md#hansareplicationstalled
      - alert: HansaMetadataUnreachable
        expr: hansa_metadata_reachable == 0 unless hansa_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot reach the metadata store.'
          runbook_url: docs/how-to/runbook.md#hansametadataunreachable
      - alert: HansaMetadataAlarm
        expr: hansa_metadata_alarm == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has found that the metadata was rolled back or is corrupt.'
          runbook_url: docs/how-to/runbook.md#hansametadataalarm
      - alert: HansaMetadataNearlyFull
        expr: max by (namespace, job) (hansa_metadata_used_bytes / (hansa_metadata_limit_bytes > 0)) >= 0.75
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The etcd of {{ $labels.job }} has reached 60% of its quota; pushes stop at 80%.'
          runbook_url: docs/how-to/runbook.md#hansametadatanearlyfull
      - alert: HansaBucketErrors
        expr: |-
          sum by (namespace, job, store) (rate(hansa_bucket_requests_total{outcome="error"}[5m]))
            / sum by (namespace, job, store) (rate(hansa_bucket_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'More than 5% of the requests of {{ $labels.job }} to the store "{{ $labels.store }}" fail.'
          runbook_url: docs/how-to/runbook.md#hansabucketerrors
  - name: hansa-features
    rules:
      - alert: HansaUpstreamFailing
        expr: |-
          sum by (namespace, job, upstream) (rate(hansa_mirror_upstream_failures_total[10m])) > 0
            or max by (namespace, job, upstream) (hansa_sync_last_round_failures) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The upstream {{ $labels.upstream }} of {{ $labels.job }} keeps failing.'
          runbook_url: docs/how-to/runbook.md#hansaupstreamfailing
      - alert: HansaSearchIndexNotReady
        expr: hansa_search_index_ready == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The search index of {{ $labels.instance }} is not ready.'
          runbook_url: docs/how-to/runbook.md#hansasearchindexnotready
      - alert: HansaScannerMissing
        expr: max by (namespace, job) (hansa_scan_trivy_available) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Scanning is enabled on {{ $labels.job }}, but no node has trivy.'
          runbook_url: docs/how-to/runbook.md#hansascannermissing
      - alert: HansaVulnerabilityDatabaseOld
        expr: time() - max by (namespace, job) (hansa_scan_database_updated_timestamp_seconds{database="vulnerabilities"}) > 3 * 86400
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The vulnerability database of {{ $labels.job }} is missing or older than three days.'
          runbook_url: docs/how-to/runbook.md#hansavulnerabilitydatabaseold
      - alert: HansaScansFailing
        expr: max by (namespace, job) (hansa_scan_failed_manifests) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Some images in {{ $labels.job }} could not be scanned.'
          runbook_url: docs/how-to/runbook.md#hansascansfailing
      - alert: HansaEventsDelayed
        expr: max by (namespace, job, sink) (hansa_events_oldest_pending_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The sink {{ $labels.sink }} of {{ $labels.job }} has events that are older than ten minutes.'
          runbook_url: docs/how-to/runbook.md#hansaeventsdelayed
      - alert: HansaEventsDropped
        expr: sum by (namespace, job, reason) (increase(hansa_events_dropped_total[1h])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }} has dropped events ({{ $labels.reason }}).'
          runbook_url: docs/how-to/runbook.md#hansaeventsdropped
      - alert: HansaPushMirrorBehind
        expr: max by (namespace, job, mirror) (hansa_push_mirror_lag_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A change in {{ $labels.job }} has not reached the push mirror {{ $labels.mirror }} for ten minutes.'
          runbook_url: docs/how-to/runbook.md#hansapushmirrorbehind
      - alert: HansaStandbyUnhealthy
        expr: min by (namespace, job) (hansa_sites_healthy) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }} has a paired site that is behind, fenced or away, or whose files differ.'
          runbook_url: docs/how-to/runbook.md#hansastandbyunhealthy
  - name: hansa-cache-nodes
    rules:
      - alert: HansaCacheNodeNotReady
        expr: hansa_cache_node_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The cache node {{ $labels.instance }} cannot reach the registry, or is refused by it.'
          runbook_url: docs/how-to/runbook.md#hansacachenodenotready
      - alert: HansaCacheNodeErrors
        expr: |-
          (sum by (namespace, job) (rate(hansa_cache_node_requests_total{code=~"5.."}[5m])) > 0.015)
            / sum by (namespace, job) (rate(hansa_cache_node_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'More than 5% of the requests to the cache nodes of {{ $labels.job }} fail.'
          runbook_url: docs/how-to/runbook.md#hansacachenodeerrors
      - alert: HansaCachePeersFailing
        expr: rate(hansa_cache_node_peer_failures_total[10m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The cache node {{ $labels.instance }} cannot fetch blobs from others of its site.'
          runbook_url: docs/how-to/runbook.md#hansacachepeersfailing
      - alert: HansaCacheDiskErrors
        expr: increase(hansa_cache_node_disk_errors_total[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of the cache node {{ $labels.instance }} is full or failing.'
          runbook_url: docs/how-to/runbook.md#hansacachediskerrors
      - alert: HansaCacheTooSmall
        expr: |-
          sum by (namespace, job) (increase(hansa_cache_node_fetched_bytes_total{source="store"}[1h]))
            > sum by (namespace, job) (hansa_cache_node_limit_bytes)
            and sum by (namespace, job) (increase(hansa_cache_node_evictions_total[1h])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The cache nodes of {{ $labels.job }} fetch more in an hour than they can hold.'
          runbook_url: docs/how-to/runbook.md#hansacachetoosmall
