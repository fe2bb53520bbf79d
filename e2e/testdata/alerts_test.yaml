# For promtool test rules. Each alert has series that raise it and series that do not.
rule_files: [../../deploy/helm/kaas/monitoring/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="kaas",instance="a"}', values: '1 0x40'}
      - {series: 'kaas_build_info{job="kaas",instance="a"}', values: '1'}
    alert_rule_test:
      - alertname: KaasDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas, instance: a}
            exp_annotations: {summary: "a cannot be scraped."}
  - interval: 1m
    input_series:
      - {series: 'up{job="kaas",instance="a"}', values: '1x40'}
      - {series: 'kaas_build_info{job="kaas",instance="a"}', values: '1x40'}
      - {series: 'up{job="other",instance="b"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasDown
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_ready{job="kaas",instance="a"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasNotReady
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas, instance: a}
            exp_annotations: {summary: "a is not ready."}
  - interval: 1m
    input_series:
      - {series: 'kaas_ready{job="kaas",instance="a"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasNotReady
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_recovery_gaps_total{job="kaas",instance="a"}', values: '1x40'}
      - {series: 'kaas_recovery_missing_partitions_total{job="kaas",instance="a"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasDataLost
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas, instance: a}
            exp_annotations: {summary: "Recovery on a found records or partitions missing."}
  - interval: 1m
    input_series:
      - {series: 'kaas_recovery_gaps_total{job="kaas",instance="a"}', values: '0x40'}
      - {series: 'kaas_recovery_missing_partitions_total{job="kaas",instance="a"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasDataLost
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_scrub_damaged_segments{job="kaas",instance="a"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasSegmentDamaged
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas, instance: a}
            exp_annotations: {summary: "a has damaged segments."}
  - interval: 1m
    input_series:
      - {series: 'kaas_scrub_damaged_segments{job="kaas",instance="a"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasSegmentDamaged
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_partitions_offline{job="kaas",instance="a"}', values: '0x40'}
      - {series: 'kaas_partitions_stalled{job="kaas",instance="a"}', values: '2x40'}
    alert_rule_test:
      - alertname: KaasPartitionsNotServed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas, instance: a}
            exp_annotations: {summary: "a has partitions that it cannot serve."}
  - interval: 1m
    input_series:
      - {series: 'kaas_partitions_offline{job="kaas",instance="a"}', values: '0x40'}
      - {series: 'kaas_partitions_stalled{job="kaas",instance="a"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasPartitionsNotServed
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_log_dir_missing{job="kaas",instance="a",dir="/d"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasLogDirMissing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas, instance: a, dir: /d}
            exp_annotations: {summary: "a lacks the log directory /d."}
  - interval: 1m
    input_series:
      - {series: 'kaas_log_dir_missing{job="kaas",instance="a",dir="/d"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasLogDirMissing
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_log_dir_usable_bytes{job="kaas",instance="a",dir="/d"}', values: '390-5x40'}
      - {series: 'kaas_log_dir_volume_bytes{job="kaas",instance="a",dir="/d"}', values: '1000x40'}
    alert_rule_test:
      - alertname: KaasVolumeFillingUp
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a, dir: /d}
            exp_annotations: {summary: "The volume of /d on a is running out of space."}
  - interval: 1m
    input_series:
      - {series: 'kaas_log_dir_usable_bytes{job="kaas",instance="a",dir="/d"}', values: '200x40'}
      - {series: 'kaas_log_dir_volume_bytes{job="kaas",instance="a",dir="/d"}', values: '1000x40'}
    alert_rule_test:
      - alertname: KaasVolumeFillingUp
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_topics_cleanup_paused{job="kaas",instance="a"}', values: '0x40'}
      - {series: 'kaas_cleaner_uncleanable_partitions{job="kaas",instance="a",dir="/d"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasCleanupStopped
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a}
            exp_annotations: {summary: "Retention or compaction has stopped for some topics on a."}
  - interval: 1m
    input_series:
      - {series: 'kaas_topics_cleanup_paused{job="kaas",instance="a"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasCleanupStopped
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_partitions_unclaimed{job="kaas",instance="a"}', values: '3x40'}
    alert_rule_test:
      - alertname: KaasPartitionsUnclaimed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a}
            exp_annotations: {summary: "a has data without a topic resource."}
  - interval: 1m
    input_series:
      - {series: 'kaas_partitions_unclaimed{job="kaas",instance="a"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasPartitionsUnclaimed
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_resources{job="kaas",instance="a",kind="KafkaTopic",ready="False"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasResourceInvalid
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a}
            exp_annotations: {summary: "a has a resource that it cannot apply."}
  - interval: 1m
    input_series:
      - {series: 'kaas_resources{job="kaas",instance="a",kind="KafkaTopic",ready="True"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasResourceInvalid
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_requests_refused_total{job="kaas",instance="a",reason="worker pool"}', values: '0+5x40'}
    alert_rule_test:
      - alertname: KaasClientsRefused
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a}
            exp_annotations: {summary: "a refuses requests or connections because of its limits."}
  - interval: 1m
    input_series:
      - {series: 'kaas_requests_refused_total{job="kaas",instance="a",reason="malformed"}', values: '0+5x40'}
    alert_rule_test:
      - alertname: KaasClientsRefused
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_authorization_denied_total{job="kaas",instance="a",operation="READ",resource_type="TOPIC"}', values: '0+5x40'}
    alert_rule_test:
      - alertname: KaasAuthorizationDenied
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: info, job: kaas, instance: a}
            exp_annotations: {summary: "a keeps denying requests."}
  - interval: 1m
    input_series:
      - {series: 'kaas_authorization_denied_total{job="kaas",instance="a",operation="READ",resource_type="TOPIC"}', values: '5x40'}
    alert_rule_test:
      - alertname: KaasAuthorizationDenied
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_request_errors_total{job="kaas",instance="a",api="Produce",error="KAFKA_STORAGE_ERROR"}', values: '0+5x40'}
    alert_rule_test:
      - alertname: KaasServerErrors
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a, api: Produce, error: KAFKA_STORAGE_ERROR}
            exp_annotations: {summary: "a answers Produce with KAFKA_STORAGE_ERROR."}
  - interval: 1m
    input_series:
      - {series: 'kaas_request_errors_total{job="kaas",instance="a",api="Fetch",error="OFFSET_OUT_OF_RANGE"}', values: '0+5x40'}
    alert_rule_test:
      - alertname: KaasServerErrors
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_request_seconds_bucket{job="kaas",instance="a",api="Produce",le="0.5"}', values: '0+90x40'}
      - {series: 'kaas_request_seconds_bucket{job="kaas",instance="a",api="Produce",le="1"}', values: '0+100x40'}
      - {series: 'kaas_request_seconds_bucket{job="kaas",instance="a",api="Produce",le="+Inf"}', values: '0+100x40'}
    alert_rule_test:
      - alertname: KaasProduceSlow
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a}
            exp_annotations: {summary: "Produce requests on a are slow."}
  - interval: 1m
    input_series:
      - {series: 'kaas_request_seconds_bucket{job="kaas",instance="a",api="Produce",le="0.5"}', values: '0+100x40'}
      - {series: 'kaas_request_seconds_bucket{job="kaas",instance="a",api="Produce",le="1"}', values: '0+100x40'}
      - {series: 'kaas_request_seconds_bucket{job="kaas",instance="a",api="Produce",le="+Inf"}', values: '0+100x40'}
    alert_rule_test:
      - alertname: KaasProduceSlow
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_group_lag_seconds{job="kaas",instance="a",group="g",topic="t"}', values: '600+60x40'}
    alert_rule_test:
      - alertname: KaasConsumerLag
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, group: g, topic: t}
            exp_annotations: {summary: "Group g is more than 10 minutes behind in t."}
  - interval: 1m
    input_series:
      - {series: 'kaas_group_lag_seconds{job="kaas",instance="a",group="g",topic="t"}', values: '9000-60x40'}
    alert_rule_test:
      - alertname: KaasConsumerLag
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_controller_active{job="kaas",instance="a"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasNoController
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas}
            exp_annotations: {summary: "The brokers of kaas have no controller."}
  - interval: 1m
    input_series:
      - {series: 'kaas_controller_active{job="kaas",instance="a"}', values: '0x40'}
      - {series: 'kaas_controller_active{job="kaas",instance="b"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasNoController
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_controller_offline_partitions{job="kaas",instance="a"}', values: '4x40'}
    alert_rule_test:
      - alertname: KaasPartitionsWithoutLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas}
            exp_annotations: {summary: "The brokers of kaas have partitions without a leader."}
  - interval: 1m
    input_series:
      - {series: 'kaas_controller_offline_partitions{job="kaas",instance="a"}', values: '0x28 4 0x10'}
    alert_rule_test:
      - alertname: KaasPartitionsWithoutLeader
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_controller_failovers_total{job="kaas",instance="a"}', values: '0x10 1x5 2x5 3x20'}
    alert_rule_test:
      - alertname: KaasFrequentFailovers
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas}
            exp_annotations: {summary: "Brokers of kaas are declared dead repeatedly."}
  - interval: 1m
    input_series:
      - {series: 'kaas_controller_failovers_total{job="kaas",instance="a"}', values: '0x10 1x30'}
    alert_rule_test:
      - alertname: KaasFrequentFailovers
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_operator_leader{job="kaas",instance="a"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasNoOperator
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas}
            exp_annotations: {summary: "No operator of kaas holds the Lease."}
  - interval: 1m
    input_series:
      - {series: 'kaas_operator_leader{job="kaas",instance="a"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasNoOperator
        eval_time: 30m
        exp_alerts: []
  # The operator's pods are gone, and so are their series.
  - interval: 1m
    input_series:
      - {series: 'kaas_controller_active{namespace="gone",job="kaas-headless",instance="a"}', values: '1x40'}
      - {series: 'kaas_operator_leader{namespace="gone",job="kaas-operator",instance="b"}', values: '1x5 stale'}
      - {series: 'kaas_controller_active{namespace="fine",job="kaas-headless",instance="c"}', values: '1x40'}
      - {series: 'kaas_operator_leader{namespace="fine",job="kaas-operator",instance="d"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasNoOperator
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: gone, job: kaas-headless}
            exp_annotations: {summary: "No operator of kaas-headless holds the Lease."}
  # A new pod crashes before its first scrape.
  - interval: 1m
    input_series:
      - {series: 'up{job="kaas",instance="a"}', values: '1x40'}
      - {series: 'kaas_build_info{job="kaas",instance="a"}', values: '1x40'}
      - {series: 'up{job="kaas",instance="new"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas, instance: new}
            exp_annotations: {summary: "new cannot be scraped."}
  # All pods of one cluster are gone, and another cluster runs.
  - interval: 1m
    input_series:
      - {series: 'kaas_partitions{namespace="gone",job="kaas",instance="a"}', values: '3x10 stale'}
      - {series: 'kaas_partitions{namespace="fine",job="kaas",instance="b"}', values: '3x40'}
    alert_rule_test:
      - alertname: KaasNoBrokers
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: gone, job: kaas}
            exp_annotations: {summary: "No broker of kaas is running in gone."}
  # The only cluster is gone: one alert, not one for each half of the rule.
  - interval: 1m
    input_series:
      - {series: 'kaas_partitions{job="kaas",instance="a"}', values: '3x10 stale'}
    alert_rule_test:
      - alertname: KaasNoBrokers
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas}
            exp_annotations: {summary: "No broker of kaas is running."}
  # No broker has ever started, although the operator has.
  - interval: 1m
    input_series:
      - {series: 'kaas_build_info{job="kaas-operator",instance="a"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasNoBrokers
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "No broker is running."}
  # A pod is replaced by one with another address.
  - interval: 1m
    input_series:
      - {series: 'kaas_partitions{job="kaas",instance="a"}', values: '3x10 stale'}
      - {series: 'kaas_partitions{job="kaas",instance="b"}', values: '_x14 3x26'}
    alert_rule_test:
      - alertname: KaasNoBrokers
        eval_time: 13m
        exp_alerts: []
      - alertname: KaasNoBrokers
        eval_time: 30m
        exp_alerts: []
  # A sound backup with a long interval and one failed round.
  - interval: 1m
    input_series:
      - {series: 'kaas_backup_age_seconds{job="kaas",instance="a"}', values: '500x40'}
      - {series: 'kaas_backup_interval_seconds{job="kaas",instance="a"}', values: '600x40'}
      - {series: 'kaas_backup_failing{job="kaas",instance="a"}', values: '0x28 1 0x10'}
      - {series: 'kaas_backup_refused{job="kaas",instance="a"}', values: '0x40'}
      - {series: 'kaas_backup_stale_partitions{job="kaas",instance="a"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasBackupBehind
        eval_time: 30m
        exp_alerts: []
      - alertname: KaasBackupRefused
        eval_time: 30m
        exp_alerts: []
      - alertname: KaasBackupIncomplete
        eval_time: 30m
        exp_alerts: []
  # Uploads are too slow, and a partition is damaged.
  - interval: 1m
    input_series:
      - {series: 'kaas_backup_age_seconds{job="kaas",instance="a"}', values: '10+30x40'}
      - {series: 'kaas_backup_interval_seconds{job="kaas",instance="a"}', values: '10x40'}
      - {series: 'kaas_backup_failing{job="kaas",instance="a"}', values: '0x40'}
      - {series: 'kaas_backup_refused{job="kaas",instance="a"}', values: '0x40'}
      - {series: 'kaas_backup_stale_partitions{job="kaas",instance="a"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasBackupBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas}
            exp_annotations: {summary: "The bucket of kaas has no recent cut."}
      - alertname: KaasBackupIncomplete
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas}
            exp_annotations: {summary: "The backup of some partitions of kaas stands still."}
  # The bucket is away, and the controller changes.
  - interval: 1m
    input_series:
      - {series: 'kaas_backup_failing{job="kaas",instance="a"}', values: '1x28 stale'}
      - {series: 'kaas_backup_failing{job="kaas",instance="b"}', values: '_x29 1x10'}
      - {series: 'kaas_backup_age_seconds{job="kaas",instance="b"}', values: '_x29 0+60x10'}
      - {series: 'kaas_backup_interval_seconds{job="kaas",instance="b"}', values: '10x40'}
    alert_rule_test:
      - alertname: KaasBackupBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas}
            exp_annotations: {summary: "The bucket of kaas has no recent cut."}
  # One topic evicts nothing. Another is a check late, and a third is seen during a rare check.
  - interval: 1m
    input_series:
      - {series: 'kaas_topic_tiering_stalled_seconds{job="kaas",instance="a",topic="stuck"}', values: '0+60x40'}
      - {series: 'kaas_topic_tiering_stalled_seconds{job="kaas",instance="b",topic="stuck"}', values: '0+60x40'}
      - {series: 'kaas_topic_tiering_stalled_seconds{job="kaas",instance="a",topic="late"}', values: '300x40'}
      - {series: 'kaas_topic_tiering_stalled_seconds{job="kaas",instance="a",topic="rare"}', values: '0x29 3600 0x9'}
    alert_rule_test:
      - alertname: KaasTieringStalled
        eval_time: 15m
        exp_alerts: []
      - alertname: KaasTieringStalled
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, topic: stuck}
            exp_annotations: {summary: "Segments of stuck stay on the volume beyond their local retention."}
  # A refusal raises one alert.
  - interval: 1m
    input_series:
      - {series: 'kaas_backup_age_seconds{job="kaas",instance="a"}', values: '0+60x40'}
      - {series: 'kaas_backup_interval_seconds{job="kaas",instance="a"}', values: '10x40'}
      - {series: 'kaas_backup_failing{job="kaas",instance="a"}', values: '1x40'}
      - {series: 'kaas_backup_refused{job="kaas",instance="a"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasBackupBehind
        eval_time: 30m
        exp_alerts: []
      - alertname: KaasBackupRefused
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas}
            exp_annotations: {summary: "kaas is not backed up, because its prefix belongs to another cluster or volume."}
  # Two brokers of one volume raise one alert.
  - interval: 1m
    input_series:
      - {series: 'kaas_volume_limited_seconds_total{job="kaas",instance="a",volume="/d",limit="bytes"}', values: '0+50x40'}
      - {series: 'kaas_volume_limited_seconds_total{job="kaas",instance="a",volume="/d",limit="operations"}', values: '0+5x40'}
      - {series: 'kaas_volume_limited_seconds_total{job="kaas",instance="b",volume="/d",limit="bytes"}', values: '0+50x40'}
    alert_rule_test:
      - alertname: KaasVolumeSaturated
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, volume: /d, limit: bytes}
            exp_annotations: {summary: "The volume of /d is at its limit of bytes per second."}
  # A restart does not end it.
  - interval: 1m
    input_series:
      - {series: 'kaas_volume_limited_seconds_total{job="kaas",instance="a",volume="/d",limit="bytes"}', values: '0x40'}
      - {series: 'kaas_volume_limited_seconds_total{job="kaas",instance="a",volume="/d",limit="operations"}', values: '0+55x24 0+55x15'}
    alert_rule_test:
      - alertname: KaasVolumeSaturated
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, volume: /d, limit: operations}
            exp_annotations: {summary: "The volume of /d is at its limit of operations per second."}
  # A volume alternates between its limits.
  - interval: 1m
    input_series:
      - {series: 'kaas_volume_limited_seconds_total{job="kaas",instance="a",volume="/d",limit="bytes"}', values: '0+20x40'}
      - {series: 'kaas_volume_limited_seconds_total{job="kaas",instance="a",volume="/d",limit="operations"}', values: '0+20x40'}
    alert_rule_test:
      - alertname: KaasVolumeSaturated
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, volume: /d, limit: bytes}
            exp_annotations: {summary: "The volume of /d is at its limit of bytes per second."}
          - exp_labels: {severity: warning, job: kaas, volume: /d, limit: operations}
            exp_annotations: {summary: "The volume of /d is at its limit of operations per second."}
  # Neither a third of the time nor a burst of 7 minutes raises it.
  - interval: 1m
    input_series:
      - {series: 'kaas_volume_limited_seconds_total{job="kaas",instance="a",volume="/d",limit="bytes"}', values: '0+20x40'}
      - {series: 'kaas_volume_limited_seconds_total{job="kaas",instance="b",volume="/d",limit="bytes"}', values: '0+20x40'}
      - {series: 'kaas_volume_limited_seconds_total{job="kaas",instance="c",volume="/d",limit="operations"}', values: '0x18 60+60x6 420x15'}
    alert_rule_test:
      - alertname: KaasVolumeSaturated
        eval_time: 30m
        exp_alerts: []
  # Each cause of a failing mirror raises one alert for its job.
  - interval: 1m
    input_series:
      - {series: 'kaas_mirror_partitions{job="kaas",instance="a",state="stopped"}', values: '1x40'}
      - {series: 'kaas_mirror_partitions{job="kaas",instance="b",state="stopped"}', values: '2x40'}
      - {series: 'kaas_mirror_problems{job="login",instance="a"}', values: '1x40'}
      - {series: 'kaas_mirror_partitions{job="waits",instance="a",state="waiting"}', values: '1x40'}
      - {series: 'kaas_mirror_group_offsets_age_seconds{job="groups",instance="a"}', values: '0+60x40'}
      - {series: 'kaas_mirror_behind_seconds{job="kaas",instance="a",topic="orders"}', values: '0+60x40'}
      - {series: 'kaas_mirror_left_behind_offsets{job="kaas",instance="a",topic="payments"}', values: '0x20 1x20'}
    alert_rule_test:
      - alertname: KaasMirrorStopped
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas}
            exp_annotations: {summary: "kaas has stopped mirroring some partitions."}
      - alertname: KaasMirrorFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: login}
            exp_annotations: {summary: "login cannot mirror all topics and groups of its source."}
          - exp_labels: {severity: warning, job: waits}
            exp_annotations: {summary: "waits cannot mirror all topics and groups of its source."}
          - exp_labels: {severity: warning, job: groups}
            exp_annotations: {summary: "groups cannot mirror all topics and groups of its source."}
      - alertname: KaasMirrorBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, topic: orders}
            exp_annotations: {summary: "The copy of orders is behind its source."}
      - alertname: KaasMirrorLeftBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas, topic: payments}
            exp_annotations: {summary: "The source has records of payments beyond its promotion."}
  # A restart of the source for 3 minutes raises none.
  - interval: 1m
    input_series:
      - {series: 'kaas_mirror_partitions{job="kaas",instance="a",state="stopped"}', values: '0x40'}
      - {series: 'kaas_mirror_partitions{job="kaas",instance="a",state="following"}', values: '9x40'}
      - {series: 'kaas_mirror_partitions{job="kaas",instance="a",state="waiting"}', values: '0x27 9x2 0x9'}
      - {series: 'kaas_mirror_problems{job="kaas",instance="a"}', values: '0x27 1x2 0x9'}
      - {series: 'kaas_mirror_group_offsets_age_seconds{job="kaas",instance="a"}', values: '3x27 60+60x2 3x9'}
      - {series: 'kaas_mirror_behind_seconds{job="kaas",instance="a",topic="orders"}', values: '1x27 60+60x2 1x9'}
      - {series: 'kaas_mirror_left_behind_offsets{job="kaas",instance="a",topic="payments"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasMirrorStopped
        eval_time: 30m
        exp_alerts: []
      - alertname: KaasMirrorFailing
        eval_time: 30m
        exp_alerts: []
      - alertname: KaasMirrorBehind
        eval_time: 30m
        exp_alerts: []
      - alertname: KaasMirrorLeftBehind
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="kaas",instance="a"}', values: '1x10 2x10 3x20'}
      - {series: 'kaas_build_info{job="kaas",instance="a"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasRestarting
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a}
            exp_annotations: {summary: "a keeps restarting."}
  - interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="kaas",instance="a"}', values: '1x10 2x30'}
      - {series: 'kaas_build_info{job="kaas",instance="a"}', values: '1x40'}
      - {series: 'process_start_time_seconds{job="kaas",instance="not-kaas"}', values: '1+1x40'}
    alert_rule_test:
      - alertname: KaasRestarting
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_panics_contained_total{job="kaas",instance="a",site="cleaner"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasPanicContained
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a, site: cleaner}
            exp_annotations: {summary: "a has contained a panic: cleaner."}
  - interval: 1m
    input_series:
      - {series: 'kaas_panics_contained_total{job="kaas",instance="a",site="cleaner"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasPanicContained
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_memory_share_used_bytes{job="kaas",instance="a",share="groups"}', values: '85x40'}
      - {series: 'kaas_memory_share_limit_bytes{job="kaas",instance="a",share="groups"}', values: '100x40'}
      - {series: 'kaas_memory_share_refusals_total{job="kaas",instance="a",share="sessions"}', values: '0+1x40'}
      - {series: 'kaas_memory_share_evictions_total{job="kaas",instance="a",share="producers"}', values: '0+1x40'}
      - {series: 'kaas_memory_share_waiting{job="kaas",instance="a",share="requests"}', values: '3x40'}
    alert_rule_test:
      - alertname: KaasMemoryShareFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a, share: groups}
            exp_annotations: {summary: "a is short of memory for groups."}
          - exp_labels: {severity: warning, job: kaas, instance: a, share: sessions}
            exp_annotations: {summary: "a is short of memory for sessions."}
          - exp_labels: {severity: warning, job: kaas, instance: a, share: producers}
            exp_annotations: {summary: "a is short of memory for producers."}
          - exp_labels: {severity: warning, job: kaas, instance: a, share: requests}
            exp_annotations: {summary: "a is short of memory for requests."}
  - interval: 1m
    input_series:
      - {series: 'kaas_memory_share_used_bytes{job="kaas",instance="a",share="groups"}', values: '70x40'}
      - {series: 'kaas_memory_share_limit_bytes{job="kaas",instance="a",share="groups"}', values: '100x40'}
      - {series: 'kaas_memory_share_used_bytes{job="kaas",instance="a",share="cleaner"}', values: '100x40'}
      - {series: 'kaas_memory_share_limit_bytes{job="kaas",instance="a",share="cleaner"}', values: '100x40'}
      - {series: 'kaas_memory_share_refusals_total{job="kaas",instance="a",share="sessions"}', values: '5x40'}
    alert_rule_test:
      - alertname: KaasMemoryShareFull
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_certificate_expiry_timestamp_seconds{job="kaas",instance="a",holder="http",store="key",certificate="five-days"}', values: '432000x40'}
      - {series: 'kaas_certificate_overdue_timestamp_seconds{job="kaas",instance="a",holder="http",store="key",certificate="five-days"}', values: '-2160000x40'}
      - {series: 'kaas_certificate_expiry_timestamp_seconds{job="kaas",instance="a",holder="http",store="key",certificate="two-days"}', values: '172800x40'}
      - {series: 'kaas_certificate_overdue_timestamp_seconds{job="kaas",instance="a",holder="http",store="key",certificate="two-days"}', values: '-2419200x40'}
      - {series: 'kaas_certificate_expiry_timestamp_seconds{job="kaas",instance="a",holder="http",store="key",certificate="expired"}', values: '60x40'}
      - {series: 'kaas_certificate_overdue_timestamp_seconds{job="kaas",instance="a",holder="http",store="key",certificate="expired"}', values: '-2592000x40'}
    alert_rule_test:
      - alertname: KaasCertificateOverdue
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: kaas, instance: a, holder: http, store: key, certificate: five-days}
            exp_annotations: {summary: "The certificate five-days of http on a has not been renewed."}
          - exp_labels: {severity: warning, job: kaas, instance: a, holder: http, store: key, certificate: two-days}
            exp_annotations: {summary: "The certificate two-days of http on a has not been renewed."}
          - exp_labels: {severity: warning, job: kaas, instance: a, holder: http, store: key, certificate: expired}
            exp_annotations: {summary: "The certificate expired of http on a has not been renewed."}
      - alertname: KaasCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: kaas, instance: a, holder: http, store: key, certificate: two-days}
            exp_annotations: {summary: "The certificate two-days of http on a is about to expire, or has expired."}
          - exp_labels: {severity: critical, job: kaas, instance: a, holder: http, store: key, certificate: expired}
            exp_annotations: {summary: "The certificate expired of http on a is about to expire, or has expired."}
  - interval: 1m
    input_series:
      - {series: 'kaas_certificate_expiry_timestamp_seconds{job="kaas",instance="a",holder="http",store="key",certificate="a-year"}', values: '31536000x40'}
      - {series: 'kaas_certificate_overdue_timestamp_seconds{job="kaas",instance="a",holder="http",store="key",certificate="a-year"}', values: '28944000x40'}
      - {series: 'kaas_certificate_expiry_timestamp_seconds{job="kaas",instance="a",holder="http",store="key",certificate="an-hour"}', values: '3000x40'}
      - {series: 'kaas_certificate_overdue_timestamp_seconds{job="kaas",instance="a",holder="http",store="key",certificate="an-hour"}', values: '2100x40'}
    alert_rule_test:
      - alertname: KaasCertificateOverdue
        eval_time: 30m
        exp_alerts: []
      - alertname: KaasCertificateExpiring
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_partitions{job="kaas",namespace="n",pod="kaas-0"}', values: '3x25 stale'}
      - {series: 'kube_pod_info{job="state",namespace="n",pod="kaas-0",node="a"}', values: '1x40'}
      - {series: 'kube_pod_info{job="state",namespace="n",pod="other",node="a"}', values: '1x40'}
      - {series: 'kube_node_status_condition{job="state",node="a",condition="Ready",status="true"}', values: '1x25 0x15'}
    alert_rule_test:
      - alertname: KaasNodeLost
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: "n", pod: kaas-0, node: a}
            exp_annotations: {summary: "No broker runs, and kaas-0 waits for the lost node a."}
  - interval: 1m
    input_series:
      - {series: 'kaas_partitions{job="kaas",namespace="n",pod="kaas-0"}', values: '3x40'}
      - {series: 'kube_pod_info{job="state",namespace="n",pod="kaas-0",node="a"}', values: '1x40'}
      - {series: 'kube_pod_info{job="state",namespace="n",pod="other",node="a"}', values: '1x40'}
      - {series: 'kube_node_status_condition{job="state",node="a",condition="Ready",status="true"}', values: '0x40'}
    alert_rule_test:
      - alertname: KaasNodeLost
        eval_time: 30m
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'kaas_partitions{job="kaas",namespace="n",pod="kaas-0"}', values: '3x25 stale'}
      - {series: 'kube_pod_info{job="state",namespace="n",pod="kaas-0",node="a"}', values: '1x40'}
      - {series: 'kube_pod_info{job="state",namespace="n",pod="other",node="a"}', values: '1x40'}
      - {series: 'kube_node_status_condition{job="state",node="a",condition="Ready",status="true"}', values: '1x40'}
    alert_rule_test:
      - alertname: KaasNodeLost
        eval_time: 30m
        exp_alerts: []
