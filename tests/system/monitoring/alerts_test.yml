# Run by monitoring_test.py with promtool. For each alert, the first case fires and the second is the nearest one that
# must not.
rule_files: [../../../deploy/monitoring/alerts.yml]
tests:
  - name: HansaNodeUnreachable fires
    interval: 1m
    input_series:
      - {series: 'up{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaNodeUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'Prometheus cannot scrape a.'
              runbook_url: docs/how-to/runbook.md#hansanodeunreachable
  - name: HansaNodeUnreachable is silent
    interval: 1m
    input_series:
      - {series: 'up{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaNodeUnreachable}
  - name: HansaUnavailable fires
    interval: 1m
    input_series:
      - {series: 'up{job="hansa",instance="a"}', values: 1+0x90}
      - {series: 'hansa_ready{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: hansa}
            exp_annotations:
              summary: 'No node of hansa is ready.'
              runbook_url: docs/how-to/runbook.md#hansaunavailable
  - name: HansaUnavailable is silent
    interval: 1m
    input_series:
      - {series: 'up{job="hansa",instance="a"}', values: 1+0x90}
      - {series: 'hansa_ready{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaUnavailable}
  - name: HansaNodeNotReady fires
    interval: 1m
    input_series:
      - {series: 'hansa_ready{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaNodeNotReady
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'a runs but is not ready.'
              runbook_url: docs/how-to/runbook.md#hansanodenotready
  - name: HansaNodeNotReady is silent
    interval: 1m
    input_series:
      - {series: 'hansa_ready{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaNodeNotReady}
  - name: HansaHealthCheckFailing fires
    interval: 1m
    input_series:
      - {series: 'hansa_health_check_failing{job="hansa",instance="a",check="commit"}', values: 1+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaHealthCheckFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a, check: commit}
            exp_annotations:
              summary: 'a fails the health check commit.'
              runbook_url: docs/how-to/runbook.md#hansahealthcheckfailing
  - name: HansaHealthCheckFailing is silent
    interval: 1m
    input_series:
      - {series: 'hansa_health_check_failing{job="hansa",instance="a",check="commit"}', values: 0+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaHealthCheckFailing}
  - name: HansaMemberSlow fires
    interval: 1m
    input_series:
      - {series: 'hansa_cluster_slow{job="hansa",instance="a",resource="cpu"}', values: 1+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaMemberSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a, resource: cpu}
            exp_annotations:
              summary: 'a is much slower than the other members in cpu.'
              runbook_url: docs/how-to/runbook.md#hansamemberslow
  - name: HansaMemberSlow is silent
    interval: 1m
    input_series:
      - {series: 'hansa_cluster_slow{job="hansa",instance="a",resource="cpu"}', values: 0+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaMemberSlow}
  - name: HansaClockWrong fires
    interval: 1m
    input_series:
      - {series: 'hansa_clock_error_seconds{job="hansa",instance="a"}', values: 150+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaClockWrong
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'The clock of a differs from those of the other members.'
              runbook_url: docs/how-to/runbook.md#hansaclockwrong
  - name: HansaClockWrong is silent
    interval: 1m
    input_series:
      - {series: 'hansa_clock_error_seconds{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaClockWrong}
  - name: HansaServerErrors fires, however many pulls succeed
    interval: 1m
    input_series:
      - {series: 'hansa_requests_total{job="hansa",instance="a",operation="manifest_push",code="503"}', values: 0+2x90}
      - {series: 'hansa_requests_total{job="hansa",instance="a",operation="manifest_push",code="201"}', values: 0+20x90}
      - {series: 'hansa_requests_total{job="hansa",instance="a",operation="manifest_pull",code="200"}', values: 0+6000x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaServerErrors
        exp_alerts:
          - exp_labels: {severity: critical, job: hansa, operation: manifest_push}
            exp_annotations:
              summary: 'More than 5% of the manifest_push requests to hansa fail.'
              runbook_url: docs/how-to/runbook.md#hansaservererrors
  - name: HansaServerErrors is silent
    interval: 1m
    input_series:
      - {series: 'hansa_requests_total{job="hansa",instance="a",operation="manifest_pull",code="503"}', values: 0+6x90}
      - {series: 'hansa_requests_total{job="hansa",instance="a",operation="manifest_pull",code="200"}', values: 0+600x90}
      - {series: 'hansa_requests_total{job="hansa",instance="a",operation="manifest_push",code="503"}', values: 0+0.5x90}
      - {series: 'hansa_requests_total{job="hansa",instance="a",operation="search",code="503"}', values: 0+60x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaServerErrors}
  - name: HansaRequestsSlow fires
    interval: 1m
    input_series:
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="manifest_pull",le="1"}', values: 0+4x90}
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="manifest_pull",le="5"}', values: 0+10x90}
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="manifest_pull",le="+Inf"}', values: 0+10x90}
      - {series: 'hansa_request_duration_seconds_count{job="hansa",instance="a",operation="manifest_pull"}', values: 0+10x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaRequestsSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, operation: manifest_pull}
            exp_annotations:
              summary: 'Most manifest_pull requests to hansa take more than a second.'
              runbook_url: docs/how-to/runbook.md#hansarequestsslow
  - name: HansaRequestsSlow is silent
    interval: 1m
    input_series:
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="manifest_pull",le="1"}', values: 0+6x90}
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="manifest_pull",le="5"}', values: 0+10x90}
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="manifest_pull",le="+Inf"}', values: 0+10x90}
      - {series: 'hansa_request_duration_seconds_count{job="hansa",instance="a",operation="manifest_pull"}', values: 0+10x90}
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="manifest_push",le="1"}', values: 0+0x90}
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="manifest_push",le="5"}', values: 0+0.5x90}
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="manifest_push",le="+Inf"}', values: 0+0.5x90}
      - {series: 'hansa_request_duration_seconds_count{job="hansa",instance="a",operation="manifest_push"}', values: 0+0.5x90}
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="blob_pull",le="1"}', values: 0+0x90}
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="blob_pull",le="5"}', values: 0+10x90}
      - {series: 'hansa_request_duration_seconds_bucket{job="hansa",instance="a",operation="blob_pull",le="+Inf"}', values: 0+10x90}
      - {series: 'hansa_request_duration_seconds_count{job="hansa",instance="a",operation="blob_pull"}', values: 0+10x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaRequestsSlow}
  - name: HansaProblem fires
    interval: 1m
    input_series:
      - {series: 'hansa_problem{job="hansa",instance="a",problem="slow_disk"}', values: 1+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaProblem
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a, problem: slow_disk}
            exp_annotations:
              summary: 'a has the problem slow_disk.'
              runbook_url: docs/how-to/runbook.md#hansaproblem
  - name: HansaProblem is silent
    interval: 1m
    input_series:
      - {series: 'hansa_problem{job="hansa",instance="a",problem="slow_disk"}', values: 0+0x56 1+0x33}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaProblem}
  - name: HansaLogLinesLost fires
    interval: 1m
    input_series:
      - {series: 'hansa_log_lost_lines_total{job="hansa",instance="a",log="audit"}', values: 0+0x40 3+0x50}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaLogLinesLost
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a, log: audit}
            exp_annotations:
              summary: 'a has lost lines of log.audit.'
              runbook_url: docs/how-to/runbook.md#hansaloglineslost
  - name: HansaLogLinesLost is silent
    interval: 1m
    input_series:
      - {series: 'hansa_log_lost_lines_total{job="hansa",instance="a",log="audit"}', values: 3+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaLogLinesLost}
  - name: HansaBackupOld fires
    interval: 1m
    input_series:
      - {series: 'hansa_backup_last_success_timestamp_seconds{job="hansa",instance="a"}', values: -93600+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'The last complete backup of hansa is older than 26 hours.'
              runbook_url: docs/how-to/runbook.md#hansabackupold
  - name: HansaBackupOld is silent
    interval: 1m
    input_series:
      - {series: 'hansa_backup_last_success_timestamp_seconds{job="hansa",instance="a"}', values: -86400+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaBackupOld}
  - name: HansaClientsRefused fires
    interval: 1m
    input_series:
      - {series: 'hansa_connections_refused_total{job="hansa",instance="a"}', values: 0+5x90}
      - {series: 'hansa_uploads_refused_total{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaClientsRefused
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'a refuses connections or uploads because of its limits.'
              runbook_url: docs/how-to/runbook.md#hansaclientsrefused
  - name: HansaClientsRefused is silent
    interval: 1m
    input_series:
      - {series: 'hansa_connections_refused_total{job="hansa",instance="a"}', values: 7+0x90}
      - {series: 'hansa_uploads_refused_total{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaClientsRefused}
  - name: HansaDownloadsCut fires
    interval: 1m
    input_series:
      - {series: 'hansa_downloads_cut_total{job="hansa",instance="a",reason="source_failed"}', values: 0+1x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaDownloadsCut
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a, reason: source_failed}
            exp_annotations:
              summary: 'a keeps ending downloads early (source_failed).'
              runbook_url: docs/how-to/runbook.md#hansadownloadscut
  - name: HansaDownloadsCut is silent
    interval: 1m
    input_series:
      - {series: 'hansa_downloads_cut_total{job="hansa",instance="a",reason="source_failed"}', values: 0+0x52 40+0x37}
      - {series: 'hansa_downloads_cut_total{job="hansa",instance="a",reason="client_left"}', values: 0+1x90}
      - {series: 'hansa_downloads_cut_total{job="hansa",instance="a",reason="client_stalled"}', values: 0+1x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaDownloadsCut}
  - name: HansaLinkFull fires
    interval: 1m
    input_series:
      - {series: 'hansa_link_full{job="hansa",instance="a"}', values: 1+0x45 0 1+0x43}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaLinkFull
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'The link of a has been full for more than half an hour.'
              runbook_url: docs/how-to/runbook.md#hansalinkfull
  - name: HansaLinkFull is silent
    interval: 1m
    input_series:
      - {series: 'hansa_link_full{job="hansa",instance="a"}', values: 0+0x35 1+0x54}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaLinkFull}
  - name: HansaShortOfCpu fires
    interval: 1m
    input_series:
      - {series: 'hansa_short_of_cpu{job="hansa",instance="a"}', values: 1+0x45 0 0 1+0x42}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaShortOfCpu
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'a has been short of CPU time for more than half an hour.'
              runbook_url: docs/how-to/runbook.md#hansashortofcpu
  - name: HansaShortOfCpu is silent
    interval: 1m
    input_series:
      - {series: 'hansa_short_of_cpu{job="hansa",instance="a"}', values: 0+0x35 1+0x54}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaShortOfCpu}
  - name: HansaCertificateExpiring fires
    interval: 1m
    input_series:
      - {series: 'hansa_certificate_expiry_timestamp_seconds{job="hansa",instance="a",certificate="http"}', values: 1123200+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a, certificate: http}
            exp_annotations:
              summary: 'The certificate "http" of a expires within two weeks.'
              runbook_url: docs/how-to/runbook.md#hansacertificateexpiring
  - name: HansaCertificateExpiring is silent
    interval: 1m
    input_series:
      - {series: 'hansa_certificate_expiry_timestamp_seconds{job="hansa",instance="a",certificate="http"}', values: 1296000+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaCertificateExpiring}
  - name: HansaRobotExpiring fires
    interval: 1m
    input_series:
      - {series: 'hansa_robots_expiring{job="hansa",instance="a",hansa_namespace="web"}', values: 1+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaRobotExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, hansa_namespace: web}
            exp_annotations:
              summary: 'A robot of namespace web, or an old secret that is in use, expires soon.'
              runbook_url: docs/how-to/runbook.md#hansarobotexpiring
  - name: HansaRobotExpiring is silent
    interval: 1m
    input_series:
      - {series: 'hansa_robots_expiring{job="hansa",instance="a",hansa_namespace="web"}', values: 0+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaRobotExpiring}
  - name: HansaQuotaNearlyUsed fires
    interval: 1m
    input_series:
      - {series: 'hansa_namespace_limit_ratio{job="hansa",instance="a",hansa_namespace="web",limit="quota"}', values: 0.85+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaQuotaNearlyUsed
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, hansa_namespace: web}
            exp_annotations:
              summary: 'The images of namespace web use more than 80% of its quota.'
              runbook_url: docs/how-to/runbook.md#hansaquotanearlyused
  - name: HansaQuotaNearlyUsed is silent
    interval: 1m
    input_series:
      - {series: 'hansa_namespace_limit_ratio{job="hansa",instance="a",hansa_namespace="web",limit="quota"}', values: 0.75+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaQuotaNearlyUsed}
  - name: HansaUploadsNearLimit fires
    interval: 1m
    input_series:
      - {series: 'hansa_namespace_limit_ratio{job="hansa",instance="a",hansa_namespace="web",limit="uploads"}', values: 0.85+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaUploadsNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, hansa_namespace: web}
            exp_annotations:
              summary: 'Unfinished pushes or deleted blobs bring namespace web close to a limit.'
              runbook_url: docs/how-to/runbook.md#hansauploadsnearlimit
  - name: HansaUploadsNearLimit is silent
    interval: 1m
    input_series:
      - {series: 'hansa_namespace_limit_ratio{job="hansa",instance="a",hansa_namespace="web",limit="uploads"}', values: 0.75+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaUploadsNearLimit}
  - name: HansaHistoryNearLimit fires
    interval: 1m
    input_series:
      - {series: 'hansa_namespace_limit_ratio{job="hansa",instance="a",hansa_namespace="web",limit="history"}', values: 0.85+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaHistoryNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, hansa_namespace: web}
            exp_annotations:
              summary: 'The history of web uses more than 80% of a limit.'
              runbook_url: docs/how-to/runbook.md#hansahistorynearlimit
  - name: HansaHistoryNearLimit is silent
    interval: 1m
    input_series:
      - {series: 'hansa_namespace_limit_ratio{job="hansa",instance="a",hansa_namespace="web",limit="history"}', values: 0.75+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaHistoryNearLimit}
  - name: HansaDiskLow fires
    interval: 1m
    input_series:
      - {series: 'hansa_disk_available_bytes{job="hansa",instance="a"}', values: 9+0x90}
      - {series: 'hansa_disk_total_bytes{job="hansa",instance="a"}', values: 100+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaDiskLow
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'Less than 10% of the disk of a is free.'
              runbook_url: docs/how-to/runbook.md#hansadisklow
  - name: HansaDiskLow is silent
    interval: 1m
    input_series:
      - {series: 'hansa_disk_available_bytes{job="hansa",instance="a"}', values: 11+0x90}
      - {series: 'hansa_disk_available_bytes{job="hansa",instance="cache"}', values: 2+0x90}
      - {series: 'hansa_mirror_evictable_bytes{job="hansa",instance="cache",upstream="docker.io"}', values: 80+0x90}
      - {series: 'hansa_disk_total_bytes{job="hansa",instance="cache"}', values: 100+0x90}
      - {series: 'hansa_disk_total_bytes{job="hansa",instance="a"}', values: 100+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaDiskLow}
  - name: HansaDiskFillingUp fires
    interval: 1m
    input_series:
      - {series: 'hansa_disk_available_bytes{job="hansa",instance="a"}', values: 200-1x90}
      - {series: 'hansa_disk_total_bytes{job="hansa",instance="a"}', values: 1000+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaDiskFillingUp
        exp_alerts:
          - exp_labels: {severity: critical, job: hansa, instance: a}
            exp_annotations:
              summary: 'The disk of a will be full within four hours.'
              runbook_url: docs/how-to/runbook.md#hansadiskfillingup
  - name: HansaDiskFillingUp is silent
    interval: 1m
    input_series:
      - {series: 'hansa_disk_available_bytes{job="hansa",instance="a"}', values: 150+0x90}
      - {series: 'hansa_disk_total_bytes{job="hansa",instance="a"}', values: 1000+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaDiskFillingUp}
  - name: HansaCorruptBlobs fires
    interval: 1m
    input_series:
      - {series: 'hansa_corrupt_blobs_total{job="hansa",instance="a"}', values: 0+0x40 1+0x50}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaCorruptBlobs
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'a has found corrupt blobs.'
              runbook_url: docs/how-to/runbook.md#hansacorruptblobs
  - name: HansaCorruptBlobs is silent
    interval: 1m
    input_series:
      - {series: 'hansa_corrupt_blobs_total{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaCorruptBlobs}
  - name: HansaBlobsMissing fires
    interval: 1m
    input_series:
      - {series: 'hansa_missing_blobs{job="hansa",instance="a"}', values: 2+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaBlobsMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: hansa, instance: a}
            exp_annotations:
              summary: 'a lacks blobs that no other node can supply.'
              runbook_url: docs/how-to/runbook.md#hansablobsmissing
  - name: HansaBlobsMissing is silent
    interval: 1m
    input_series:
      - {series: 'hansa_missing_blobs{job="hansa",instance="a"}', values: 2+0x90}
      - {series: 'hansa_watermark_exceptions{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaBlobsMissing}
  - name: HansaClusterDown fires
    interval: 1m
    input_series:
      - {series: 'hansa_down{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: hansa}
            exp_annotations:
              summary: 'A ready node of hansa cannot accept pushes.'
              runbook_url: docs/how-to/runbook.md#hansaclusterdown
  - name: HansaClusterDown is silent
    interval: 1m
    input_series:
      - {series: 'hansa_down{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaClusterDown}
  - name: HansaClusterDegraded fires
    interval: 1m
    input_series:
      - {series: 'hansa_degraded{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaClusterDegraded
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'hansa has been degraded for half an hour.'
              runbook_url: docs/how-to/runbook.md#hansaclusterdegraded
  - name: HansaClusterDegraded is silent
    interval: 1m
    input_series:
      - {series: 'hansa_degraded{job="hansa",instance="a"}', values: 1+0x20 0+0x70}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaClusterDegraded}
  - name: HansaMemberDown fires
    interval: 1m
    input_series:
      - {series: 'hansa_members{job="hansa",instance="a"}', values: 3+0x90}
      - {series: 'hansa_members_alive{job="hansa",instance="a"}', values: 2+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaMemberDown
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'A member of hansa does not respond to the others.'
              runbook_url: docs/how-to/runbook.md#hansamemberdown
  - name: HansaMemberDown is silent
    interval: 1m
    input_series:
      - {series: 'hansa_members{job="hansa",instance="a"}', values: 3+0x90}
      - {series: 'hansa_members_alive{job="hansa",instance="a"}', values: 3+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaMemberDown}
  - name: HansaVoterDown fires
    interval: 1m
    input_series:
      - {series: 'hansa_voters{job="hansa",instance="a"}', values: 3+0x90}
      - {series: 'hansa_voters_responding{job="hansa",instance="a"}', values: 2+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaVoterDown
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'A voter of the managed etcd of hansa does not respond.'
              runbook_url: docs/how-to/runbook.md#hansavoterdown
  - name: HansaVoterDown is silent
    interval: 1m
    input_series:
      - {series: 'hansa_voters{job="hansa",instance="a"}', values: 3+0x90}
      - {series: 'hansa_voters_responding{job="hansa",instance="a"}', values: 3+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaVoterDown}
  - name: HansaBlobsUnavailable fires
    interval: 1m
    input_series:
      - {series: 'hansa_unavailable_blobs{job="hansa",instance="a"}', values: 7+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaBlobsUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: hansa}
            exp_annotations:
              summary: 'All members of hansa that store some blobs are down.'
              runbook_url: docs/how-to/runbook.md#hansablobsunavailable
  - name: HansaBlobsUnavailable is silent
    interval: 1m
    input_series:
      - {series: 'hansa_unavailable_blobs{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaBlobsUnavailable}
  - name: HansaReplicationStalled fires
    interval: 1m
    input_series:
      - {series: 'hansa_missing_bytes{job="hansa",instance="a"}', values: 500+0x90}
      - {series: 'hansa_backfilled_bytes_total{job="hansa",instance="a"}', values: 100+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaReplicationStalled
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'a lacks blobs and is not fetching any.'
              runbook_url: docs/how-to/runbook.md#hansareplicationstalled
  - name: HansaReplicationStalled is silent
    interval: 1m
    input_series:
      - {series: 'hansa_missing_bytes{job="hansa",instance="a"}', values: 500+0x90}
      - {series: 'hansa_backfilled_bytes_total{job="hansa",instance="a"}', values: 0+100x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaReplicationStalled}
  - name: HansaMetadataUnreachable fires
    interval: 1m
    input_series:
      - {series: 'hansa_metadata_reachable{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaMetadataUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, job: hansa, instance: a}
            exp_annotations:
              summary: 'a cannot reach the metadata store.'
              runbook_url: docs/how-to/runbook.md#hansametadataunreachable
  - name: HansaMetadataUnreachable is silent
    interval: 1m
    input_series:
      - {series: 'hansa_metadata_reachable{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaMetadataUnreachable}
  - name: HansaMetadataAlarm fires
    interval: 1m
    input_series:
      - {series: 'hansa_metadata_alarm{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaMetadataAlarm
        exp_alerts:
          - exp_labels: {severity: critical, job: hansa, instance: a}
            exp_annotations:
              summary: 'a has found that the metadata was rolled back or is corrupt.'
              runbook_url: docs/how-to/runbook.md#hansametadataalarm
  - name: HansaMetadataAlarm is silent
    interval: 1m
    input_series:
      - {series: 'hansa_metadata_alarm{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaMetadataAlarm}
  - name: HansaMetadataNearlyFull fires
    interval: 1m
    input_series:
      - {series: 'hansa_metadata_used_bytes{job="hansa",instance="a"}', values: 610+0x90}
      - {series: 'hansa_metadata_limit_bytes{job="hansa",instance="a"}', values: 800+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaMetadataNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'The etcd of hansa has reached 60% of its quota; pushes stop at 80%.'
              runbook_url: docs/how-to/runbook.md#hansametadatanearlyfull
  - name: HansaMetadataNearlyFull is silent
    interval: 1m
    input_series:
      - {series: 'hansa_metadata_used_bytes{job="hansa",instance="a"}', values: 590+0x90}
      - {series: 'hansa_metadata_limit_bytes{job="hansa",instance="a"}', values: 800+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaMetadataNearlyFull}
  - name: HansaBucketErrors fires
    interval: 1m
    input_series:
      - {series: 'hansa_bucket_requests_total{job="hansa",instance="a",store="default",outcome="error"}', values: 0+10x90}
      - {series: 'hansa_bucket_requests_total{job="hansa",instance="a",store="default",outcome="ok"}', values: 0+90x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaBucketErrors
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, store: default}
            exp_annotations:
              summary: 'More than 5% of the requests of hansa to the store "default" fail.'
              runbook_url: docs/how-to/runbook.md#hansabucketerrors
  - name: HansaBucketErrors is silent
    interval: 1m
    input_series:
      - {series: 'hansa_bucket_requests_total{job="hansa",instance="a",store="default",outcome="error"}', values: 3+0x90}
      - {series: 'hansa_bucket_requests_total{job="hansa",instance="a",store="default",outcome="not_found"}', values: 0+90x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaBucketErrors}
  - name: HansaUpstreamFailing fires
    interval: 1m
    input_series:
      - {series: 'hansa_mirror_upstream_failures_total{job="hansa",instance="a",upstream="u"}', values: 0+1x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaUpstreamFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, upstream: u}
            exp_annotations:
              summary: 'The upstream u of hansa keeps failing.'
              runbook_url: docs/how-to/runbook.md#hansaupstreamfailing
  - name: HansaUpstreamFailing is silent
    interval: 1m
    input_series:
      - {series: 'hansa_sync_last_round_failures{job="hansa",instance="a",upstream="u"}', values: 0+0x90}
      - {series: 'hansa_mirror_upstream_failures_total{job="hansa",instance="a",upstream="u"}', values: 4+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaUpstreamFailing}
  - name: HansaSearchIndexNotReady fires
    interval: 1m
    input_series:
      - {series: 'hansa_search_index_ready{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaSearchIndexNotReady
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'The search index of a is not ready.'
              runbook_url: docs/how-to/runbook.md#hansasearchindexnotready
  - name: HansaSearchIndexNotReady is silent
    interval: 1m
    input_series:
      - {series: 'hansa_search_index_ready{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaSearchIndexNotReady}
  - name: HansaScannerMissing fires
    interval: 1m
    input_series:
      - {series: 'hansa_scan_trivy_available{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaScannerMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'Scanning is enabled on hansa, but no node has trivy.'
              runbook_url: docs/how-to/runbook.md#hansascannermissing
  - name: HansaScannerMissing is silent
    interval: 1m
    input_series:
      - {series: 'hansa_scan_trivy_available{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaScannerMissing}
  - name: HansaVulnerabilityDatabaseOld fires
    interval: 1m
    input_series:
      - {series: 'hansa_scan_database_updated_timestamp_seconds{job="hansa",instance="a",database="vulnerabilities"}', values: -345600+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaVulnerabilityDatabaseOld
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'The vulnerability database of hansa is missing or older than three days.'
              runbook_url: docs/how-to/runbook.md#hansavulnerabilitydatabaseold
  - name: HansaVulnerabilityDatabaseOld is silent
    interval: 1m
    input_series:
      - {series: 'hansa_scan_database_updated_timestamp_seconds{job="hansa",instance="a",database="vulnerabilities"}', values: -172800+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaVulnerabilityDatabaseOld}
  - name: HansaScansFailing fires
    interval: 1m
    input_series:
      - {series: 'hansa_scan_failed_manifests{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaScansFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'Some images in hansa could not be scanned.'
              runbook_url: docs/how-to/runbook.md#hansascansfailing
  - name: HansaScansFailing is silent
    interval: 1m
    input_series:
      - {series: 'hansa_scan_failed_manifests{job="hansa",instance="a"}', values: 1+0x40 0+0x50}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaScansFailing}
  - name: HansaEventsDelayed fires
    interval: 1m
    input_series:
      - {series: 'hansa_events_oldest_pending_seconds{job="hansa",instance="a",sink="0"}', values: 0+60x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaEventsDelayed
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, sink: '0'}
            exp_annotations:
              summary: 'The sink 0 of hansa has events that are older than ten minutes.'
              runbook_url: docs/how-to/runbook.md#hansaeventsdelayed
  - name: HansaEventsDelayed is silent
    interval: 1m
    input_series:
      - {series: 'hansa_events_oldest_pending_seconds{job="hansa",instance="a",sink="0"}', values: 30+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaEventsDelayed}
  - name: HansaEventsDropped fires
    interval: 1m
    input_series:
      - {series: 'hansa_events_dropped_total{job="hansa",instance="a",sink="0",reason="overflow"}', values: 0+0x40 9+0x50}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaEventsDropped
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, reason: overflow}
            exp_annotations:
              summary: 'hansa has dropped events (overflow).'
              runbook_url: docs/how-to/runbook.md#hansaeventsdropped
  - name: HansaEventsDropped is silent
    interval: 1m
    input_series:
      - {series: 'hansa_events_dropped_total{job="hansa",instance="a",sink="0",reason="overflow"}', values: 9+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaEventsDropped}
  - name: HansaPushMirrorBehind fires
    interval: 1m
    input_series:
      - {series: 'hansa_push_mirror_lag_seconds{job="hansa",instance="a",mirror="west"}', values: 0+60x90}
      - {series: 'hansa_push_mirror_lag_seconds{job="hansa",instance="b",mirror="west"}', values: 0+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaPushMirrorBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, mirror: west}
            exp_annotations:
              summary: 'A change in hansa has not reached the push mirror west for ten minutes.'
              runbook_url: docs/how-to/runbook.md#hansapushmirrorbehind
  - name: HansaPushMirrorBehind is silent
    interval: 1m
    input_series:
      - {series: 'hansa_push_mirror_lag_seconds{job="hansa",instance="a",mirror="west"}', values: 30+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaPushMirrorBehind}
  - name: HansaReadOnly fires
    interval: 1m
    input_series:
      - {series: 'hansa_read_only{job="hansa",instance="a"}', values: 1+0x800}
    alert_rule_test:
      - eval_time: 13h
        alertname: HansaReadOnly
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'hansa has been read-only for 12 hours.'
              runbook_url: docs/how-to/runbook.md#hansareadonly
  - name: HansaReadOnly is silent
    interval: 1m
    input_series:
      - {series: 'hansa_read_only{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaReadOnly}
  - name: HansaStandbyUnhealthy fires
    interval: 1m
    input_series:
      - {series: 'hansa_sites_healthy{job="hansa",instance="a"}', values: 0+0x90}
      - {series: 'hansa_sites_healthy{job="hansa",instance="b"}', values: 1+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaStandbyUnhealthy
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'hansa has a paired site that is behind, fenced or away, or whose files differ.'
              runbook_url: docs/how-to/runbook.md#hansastandbyunhealthy
  - name: HansaStandbyUnhealthy is silent
    interval: 1m
    input_series:
      - {series: 'hansa_sites_healthy{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaStandbyUnhealthy}
  - name: HansaCacheNodeNotReady fires
    interval: 1m
    input_series:
      - {series: 'hansa_cache_node_ready{job="hansa",instance="a"}', values: 0+0x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaCacheNodeNotReady
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'The cache node a cannot reach the registry, or is refused by it.'
              runbook_url: docs/how-to/runbook.md#hansacachenodenotready
  - name: HansaCacheNodeNotReady is silent
    interval: 1m
    input_series:
      - {series: 'hansa_cache_node_ready{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaCacheNodeNotReady}
  - name: HansaCacheNodeErrors fires
    interval: 1m
    input_series:
      - {series: 'hansa_cache_node_requests_total{job="hansa",instance="a",code="200"}', values: 0+100x90}
      - {series: 'hansa_cache_node_requests_total{job="hansa",instance="a",code="503"}', values: 0+10x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaCacheNodeErrors
        exp_alerts:
          - exp_labels: {severity: critical, job: hansa}
            exp_annotations:
              summary: 'More than 5% of the requests to the cache nodes of hansa fail.'
              runbook_url: docs/how-to/runbook.md#hansacachenodeerrors
  - name: HansaCacheNodeErrors is silent
    interval: 1m
    input_series:
      - {series: 'hansa_cache_node_requests_total{job="hansa",instance="a",code="200"}', values: 0+100x90}
      - {series: 'hansa_cache_node_requests_total{job="hansa",instance="a",code="503"}', values: 0+1x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaCacheNodeErrors}
  - name: HansaCachePeersFailing fires
    interval: 1m
    input_series:
      - {series: 'hansa_cache_node_peer_failures_total{job="hansa",instance="a"}', values: 0+1x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaCachePeersFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'The cache node a cannot fetch blobs from others of its site.'
              runbook_url: docs/how-to/runbook.md#hansacachepeersfailing
  - name: HansaCachePeersFailing is silent
    interval: 1m
    input_series:
      - {series: 'hansa_cache_node_peer_failures_total{job="hansa",instance="a"}', values: 5+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaCachePeersFailing}
  - name: HansaCacheDiskErrors fires
    interval: 1m
    input_series:
      - {series: 'hansa_cache_node_disk_errors_total{job="hansa",instance="a"}', values: 0+0x40 2+0x50}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaCacheDiskErrors
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa, instance: a}
            exp_annotations:
              summary: 'The disk of the cache node a is full or failing.'
              runbook_url: docs/how-to/runbook.md#hansacachediskerrors
  - name: HansaCacheDiskErrors is silent
    interval: 1m
    input_series:
      - {series: 'hansa_cache_node_disk_errors_total{job="hansa",instance="a"}', values: 2+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaCacheDiskErrors}
  - name: HansaCacheTooSmall fires
    interval: 1m
    input_series:
      - {series: 'hansa_cache_node_fetched_bytes_total{job="hansa",instance="a",source="store"}', values: 0+100x90}
      - {series: 'hansa_cache_node_limit_bytes{job="hansa",instance="a"}', values: 1000+0x90}
      - {series: 'hansa_cache_node_evictions_total{job="hansa",instance="a"}', values: 0+1x90}
    alert_rule_test:
      - eval_time: 1h
        alertname: HansaCacheTooSmall
        exp_alerts:
          - exp_labels: {severity: warning, job: hansa}
            exp_annotations:
              summary: 'The cache nodes of hansa fetch more in an hour than they can hold.'
              runbook_url: docs/how-to/runbook.md#hansacachetoosmall
  - name: HansaCacheTooSmall is silent
    interval: 1m
    input_series:
      - {series: 'hansa_cache_node_fetched_bytes_total{job="hansa",instance="a",source="store"}', values: 0+10x90}
      - {series: 'hansa_cache_node_limit_bytes{job="hansa",instance="a"}', values: 1000+0x90}
      - {series: 'hansa_cache_node_evictions_total{job="hansa",instance="a"}', values: 0+1x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaCacheTooSmall}
  - name: HansaUnavailable is silent for a ready cache node
    interval: 1m
    input_series:
      - {series: 'up{job="hansa",instance="a"}', values: 1+0x90}
      - {series: 'hansa_cache_node_ready{job="hansa",instance="a"}', values: 1+0x90}
    alert_rule_test:
      - {eval_time: 1h, alertname: HansaUnavailable}
