# Prometheus alert rules for kaas. docs/alerts.md says what to do about each alert.
# Every selector of a series of kaas has the same matcher on the label job, which the Helm chart narrows to its release.
# Without the chart, scrape each cluster of brokers as a job of its own.
groups:
  - name: kaas
    rules:
      - alert: KaasDown
        # By job, because a new pod has a new address and may never have answered.
        expr: up{job!=""} == 0 and on (namespace, job) last_over_time(kaas_build_info{job!=""}[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
      - alert: KaasNoBrokers
        # Pods that are gone or pending are no targets. Only a broker with an open log store has this metric.
        expr: |-
          (group by (namespace, job) (last_over_time(kaas_partitions{job!=""}[1d])) unless on (namespace, job) kaas_partitions{job!=""})
          or on () absent(kaas_partitions{job!=""})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No broker{{ with $labels.job }} of {{ . }}{{ end }} is running{{ with $labels.namespace }} in {{ . }}{{ end }}."
      - alert: KaasNodeLost
        # The kube_ series are those of kube-state-metrics. A broker that is still scraped has not lost its node.
        expr: |-
          group by (namespace, pod, node) (kube_pod_info and on (node) kube_node_status_condition{condition="Ready", status="true"} == 0)
          and on (namespace, pod) (last_over_time(kaas_partitions{job!=""}[1d]) unless on (namespace, job) kaas_partitions{job!=""})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No broker runs, and {{ $labels.pod }} waits for the lost node {{ $labels.node }}."
      - alert: KaasNotReady
        expr: kaas_ready{job!=""} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready."
      - alert: KaasRestarting
        # A container that restarts keeps its pod's address. A rollout makes new instances.
        expr: |-
          changes(process_start_time_seconds{job!=""}[1h]) >= 2
          and on (namespace, job, instance) last_over_time(kaas_build_info{job!=""}[1h])
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps restarting."
      - alert: KaasPanicContained
        # Not a rate: a stored record can cause the only panic before the first scrape.
        expr: kaas_panics_contained_total{job!=""} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has contained a panic: {{ $labels.site }}."
      - alert: KaasCertificateOverdue
        expr: kaas_certificate_overdue_timestamp_seconds{job!=""} < time()
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.certificate }} of {{ $labels.holder }} on {{ $labels.instance }} has not been renewed."
      - alert: KaasCertificateExpiring
        # The last tenth of the time for which it is overdue is 3 days for a long-lived certificate.
        expr: |-
          kaas_certificate_expiry_timestamp_seconds{job!=""} - time()
          < (kaas_certificate_expiry_timestamp_seconds{job!=""} - kaas_certificate_overdue_timestamp_seconds{job!=""}) / 10
        labels: {severity: critical}
        annotations:
          summary: "The certificate {{ $labels.certificate }} of {{ $labels.holder }} on {{ $labels.instance }} is about to expire, or has expired."
      - alert: KaasMemoryShareFull
        # Background work, log tails and socket buffers fill their shares by design.
        expr: |-
          kaas_memory_share_used_bytes{job!="", share!~"cleaner|archiver|mirroring|sockets|tails"} / kaas_memory_share_limit_bytes{job!=""} > 0.7
          or rate(kaas_memory_share_refusals_total{job!=""}[5m]) > 0
          or rate(kaas_memory_share_evictions_total{job!="", share=~"producers|requests"}[5m]) > 0
          or kaas_memory_share_waiting{job!="", share=~"requests|responses|connections"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is short of memory for {{ $labels.share }}."
      - alert: KaasDataLost
        expr: kaas_recovery_gaps_total{job!=""} + kaas_recovery_missing_partitions_total{job!=""} > 0
        labels: {severity: critical}
        annotations:
          summary: "Recovery on {{ $labels.instance }} found records or partitions missing."
      - alert: KaasSegmentDamaged
        expr: kaas_scrub_damaged_segments{job!=""} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged segments."
      - alert: KaasPartitionsNotServed
        expr: kaas_partitions_offline{job!=""} > 0 or kaas_partitions_stalled{job!=""} > 0 or kaas_partitions_failing{job!=""} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has partitions that it cannot serve."
      - alert: KaasLogDirMissing
        expr: kaas_log_dir_missing{job!=""} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} lacks the log directory {{ $labels.dir }}."
      - alert: KaasVolumeFillingUp
        expr: |-
          kaas_log_dir_usable_bytes{job!=""} / kaas_log_dir_volume_bytes{job!=""} < 0.1
          or (kaas_log_dir_usable_bytes{job!=""} / kaas_log_dir_volume_bytes{job!=""} < 0.4
            and predict_linear(kaas_log_dir_usable_bytes{job!=""}[1h], 4 * 3600) < 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The volume of {{ $labels.dir }} on {{ $labels.instance }} is running out of space."
      - alert: KaasVolumeSaturated
        # By job, because brokers share their volumes. Both limits count towards the half, so a volume that
        # alternates between them is reported too; at least one of them then has a quarter.
        expr: |-
          max by (namespace, job, volume, limit) (
            rate(kaas_volume_limited_seconds_total{job!=""}[10m]) > 0.25
            and ignoring (limit) sum without (limit) (rate(kaas_volume_limited_seconds_total{job!=""}[10m])) > 0.5)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The volume of {{ $labels.volume }} is at its limit of {{ $labels.limit }} per second."
      - alert: KaasBackupBehind
        # By job, because the backup moves with the controller. A new controller that cannot reach the bucket
        # knows no cut, so its age starts at 0, but it fails.
        expr: |-
          group by (namespace, job) (
            (kaas_backup_age_seconds{job!=""} > 60 + 3 * kaas_backup_interval_seconds{job!=""} or kaas_backup_failing{job!=""} > 0)
            unless kaas_backup_refused{job!=""} > 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The bucket of {{ $labels.job }} has no recent cut."
      - alert: KaasBackupRefused
        expr: group by (namespace, job) (kaas_backup_refused{job!=""} > 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} is not backed up, because its prefix belongs to another cluster or volume."
      - alert: KaasBackupIncomplete
        expr: group by (namespace, job) (kaas_backup_stale_partitions{job!=""} > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The backup of some partitions of {{ $labels.job }} stands still."
      - alert: KaasTieringStalled
        expr: group by (namespace, job, topic) (kaas_topic_tiering_stalled_seconds{job!=""} > 900)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Segments of {{ $labels.topic }} stay on the volume beyond their local retention."
      - alert: KaasMirrorStopped
        expr: group by (namespace, job) (kaas_mirror_partitions{job!="", state="stopped"} > 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has stopped mirroring some partitions."
      - alert: KaasMirrorFailing
        # By job, because partitions and the copy of the group offsets move between brokers.
        expr: |-
          group by (namespace, job) (
            kaas_mirror_problems{job!=""} > 0
            or kaas_mirror_partitions{job!="", state=~"waiting|promoting"} > 0
            or kaas_mirror_group_offsets_age_seconds{job!=""} > 900)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} cannot mirror all topics and groups of its source."
      - alert: KaasMirrorBehind
        expr: group by (namespace, job, topic) (kaas_mirror_behind_seconds{job!=""} > 300)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The copy of {{ $labels.topic }} is behind its source."
      - alert: KaasMirrorLeftBehind
        expr: group by (namespace, job, topic) (kaas_mirror_left_behind_offsets{job!=""} > 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The source has records of {{ $labels.topic }} beyond its promotion."
      - alert: KaasCleanupStopped
        expr: kaas_topics_cleanup_paused{job!=""} > 0 or sum without (dir) (kaas_cleaner_uncleanable_partitions{job!=""}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Retention or compaction has stopped for some topics on {{ $labels.instance }}."
      - alert: KaasPartitionsUnclaimed
        expr: kaas_partitions_unclaimed{job!=""} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has data without a topic resource."
      - alert: KaasResourceInvalid
        expr: sum without (kind, ready) (kaas_resources{job!="", ready="False"}) > 0 or kaas_resource_files_unreadable{job!=""} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a resource that it cannot apply."
      - alert: KaasClientsRefused
        expr: |-
          sum without (reason) (rate(kaas_requests_refused_total{job!="", reason=~"memory.*|worker pool"}[5m])) > 0
          or rate(kaas_connections_refused_total{job!=""}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses requests or connections because of its limits."
      - alert: KaasAuthorizationDenied
        expr: sum without (operation, resource_type) (rate(kaas_authorization_denied_total{job!=""}[5m])) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} keeps denying requests."
      - alert: KaasServerErrors
        expr: rate(kaas_request_errors_total{job!="", error=~"UNKNOWN_SERVER_ERROR|KAFKA_STORAGE_ERROR|REQUEST_TIMED_OUT"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} answers {{ $labels.api }} with {{ $labels.error }}."
      - alert: KaasProduceSlow
        expr: histogram_quantile(0.99, sum without (api) (rate(kaas_request_seconds_bucket{job!="", api="Produce"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Produce requests on {{ $labels.instance }} are slow."
      - alert: KaasConsumerLag
        expr: |-
          max by (namespace, job, group, topic) (kaas_group_lag_seconds{job!=""}) > 600
          and max by (namespace, job, group, topic) (deriv(kaas_group_lag_seconds{job!=""}[10m])) >= 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is more than 10 minutes behind in {{ $labels.topic }}."
      - alert: KaasNoController
        expr: sum by (namespace, job) (kaas_controller_active{job!=""}) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The brokers of {{ $labels.job }} have no controller."
      - alert: KaasPartitionsWithoutLeader
        expr: max by (namespace, job) (kaas_controller_offline_partitions{job!=""}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The brokers of {{ $labels.job }} have partitions without a leader."
      - alert: KaasFrequentFailovers
        expr: sum by (namespace, job) (increase(kaas_controller_failovers_total{job!=""}[30m])) > 2
        labels: {severity: warning}
        annotations:
          summary: "Brokers of {{ $labels.job }} are declared dead repeatedly."
      - alert: KaasNoOperator
        # The second line is for brokers in cluster mode whose operators are all gone.
        expr: |-
          sum by (namespace, job) (kaas_operator_leader{job!=""}) == 0
          or (group by (namespace, job) (kaas_controller_active{job!=""}) unless on (namespace) kaas_operator_leader{job!=""})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No operator of {{ $labels.job }} holds the Lease."
