# A cluster is the set of processes with the same `namespace` and `job` labels.
- alert: DaybookCopiesMissing
  # A former auditor keeps reporting its last count.
  expr: max by (namespace, job) (auditor_NUM_UNDER_REPLICATED_LEDGERS unless auditor_ELECTED == 0) > 0
  for: 30m
  labels: { severity: warning }
  annotations: { summary: "Ledgers have been under-replicated for 30 minutes: check autorecovery and the number of bookies" }
- alert: DaybookLedgersGivenUp
  expr: replication_worker_NUM_LEDGERS_GIVEN_UP > 0
  labels: { severity: critical }
  annotations: { summary: "Ledgers cannot be repaired: /status of autorecovery names them and says why" }
- alert: DaybookNoAuditor
  # Bookies supply the 0 when no autorecovery reports at all. A standalone, which also serves topics, needs no auditor.
  expr: >-
    (sum by (namespace, job) (auditor_ELECTED)
    or 0 * count by (namespace, job) (daybook_bookie_writable unless daybook_topics)) != 1
  for: 5m
  labels: { severity: warning }
  annotations: { summary: "There is no auditor, or more than one" }
- alert: DaybookBookieReadOnly
  expr: daybook_bookie_writable == 0
  for: 15m
  labels: { severity: warning }
  annotations: { summary: "A bookie is read-only: daybook admin bookies says why" }
- alert: DaybookDiskFillingUp
  expr: daybook_bookie_disk_free_bytes / daybook_bookie_disk_total_bytes < 0.3
  for: 30m
  labels: { severity: warning }
  annotations: { summary: "Less than 30 % of a bookie's disk is free: add bookies" }
- alert: DaybookDiskFailed
  expr: max by (namespace, job, instance, directory) (daybook_bookie_disk_failed) > 0
  labels: { severity: critical }
  annotations: { summary: "A bookie directory was disabled because of I/O errors: replace the disk" }
- alert: DaybookMetadataRolledBack
  expr: daybook_metadata_rolled_back == 1
  labels: { severity: critical }
  annotations: { summary: "The metadata is older than the bookies and no topic is served: run daybook shell reconcile --dry-run" }
- alert: DaybookBookieInLimbo
  expr: daybook_bookie_limbo == 1
  for: 1h
  labels: { severity: warning }
  annotations: { summary: "A bookie has been in limbo for an hour: its entries are not yet re-replicated" }
- alert: DaybookErasureOverdue
  expr: daybook_bookie_erasure_overdue == 1
  for: 1h
  labels: { severity: warning }
  annotations: { summary: "A bookie has missed its deadline for erasing deleted messages: daybook admin erase shows why" }
- alert: DaybookBookieLeavesSlowly
  # Any decrease restarts the six hours.
  expr: daybook_bookie_leaving_ledgers > 0 unless daybook_bookie_leaving_ledgers < daybook_bookie_leaving_ledgers offset 5m
  for: 6h
  labels: { severity: warning }
  annotations: { summary: "Decommissioning has made no progress for six hours: daybook admin bookies shows why" }
- alert: DaybookScaleUnknown
  expr: daybook_bookie_scale_known == 0
  for: 15m
  labels: { severity: warning }
  annotations: { summary: "A bookie cannot query the Kubernetes API, so it would not drain on scale-down: check RBAC and the network policy" }
- alert: DaybookTopicMetricsOmitted
  expr: daybook_topic_metrics_omitted > 0
  for: 15m
  labels: { severity: warning }
  annotations: { summary: "A broker has more topics than topicMetricsMax, so alerts on the smaller backlogs cannot fire: raise the setting" }
- alert: DaybookTieredStorageFailing
  expr: increase(daybook_offload_failures_total[5m]) > 0
  for: 15m
  labels: { severity: warning }
  annotations: { summary: "A broker cannot write or read tiered storage: its log names the topic, and daybook admin explain topic shows why" }
- alert: DaybookBackupOverdue
  # The metric is 0 until the first backup. The chart replaces the 26 hours with backup.alertAfterHours.
  expr: time() - max by (namespace, job) (daybook_backup_last_success_timestamp_seconds > 0) > 26 * 3600
  labels: { severity: warning }
  annotations: { summary: "The last successful backup is too old: check the log of the scheduled daybook backup" }
- alert: DaybookBrokerCutOff
  expr: daybook_broker_cut_off == 1
  for: 2m
  labels: { severity: warning }
  annotations: { summary: "A broker cannot reach ZooKeeper or the bookies, although other brokers can: check its network" }
- alert: DaybookHeapNearlyFull
  # The minimum leaves out the garbage. The limit includes up to 96 MiB for new objects.
  expr: min_over_time(nodejs_heap_size_used_bytes[10m]) / daybook_heap_limit_bytes > 0.7
  for: 5m
  labels: { severity: warning }
  annotations: { summary: "A process uses over 70 % of its heap, and aborts when that is full: raise its memory limit, or add brokers" }
- alert: DaybookClockSkew
  expr: daybook_broker_clock_skew_seconds > 5
  for: 5m
  labels: { severity: warning }
  annotations: { summary: "The brokers' clocks differ by more than 5 seconds: synchronize them with NTP" }
- alert: DaybookReplicationLagging
  expr: max by (namespace, job, remote_cluster) (pulsar_replication_delay_in_seconds) > 60
  for: 5m
  labels: { severity: warning }
  annotations: { summary: "Messages have waited more than a minute for a remote cluster: daybook doctor shows the topics and the cause" }
- alert: DaybookReplicationDisconnected
  # Also fires while no message waits.
  expr: sum by (namespace, job, remote_cluster) (pulsar_replication_disconnected_count) > 0
  for: 10m
  labels: { severity: warning }
  annotations: { summary: "Replicators cannot connect to a remote cluster: daybook doctor shows the topics and the cause" }
