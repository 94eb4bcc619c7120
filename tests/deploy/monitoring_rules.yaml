# promtool test rules: alerts fire when they should, and not before.
rule_files: [../../deploy/monitoring/rules/weir.yaml]
evaluation_interval: 10s
tests:
  - name: a healthy cluster
    interval: 10s
    input_series:
      - {series: 'up{job="weir-broker",instance="broker-1"}', values: '1x60'}
      - {series: 'weir_controller_active{instance="controller-1"}', values: '1x60'}
      - {series: 'weir_controller_active{instance="controller-2"}', values: '0x60'}
      - {series: 'weir_shards_without_leader{instance="controller-1"}', values: '0x60'}
      - {series: 'weir_shards_without_leader{instance="controller-2"}', values: '3x60'}
      - {series: 'weir_broker_up{instance="controller-1",broker="broker-1"}', values: '1x60'}
      - {series: 'weir_under_replicated_shards{instance="broker-1"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: WeirProcessDown, exp_alerts: []}
      - {eval_time: 9m, alertname: WeirNoActiveController, exp_alerts: []}
      # What a follower has not heard yet does not count.
      - {eval_time: 9m, alertname: WeirShardsWithoutLeader, exp_alerts: []}
      - {eval_time: 9m, alertname: WeirBrokerDown, exp_alerts: []}
      - {eval_time: 9m, alertname: WeirUnderReplicated, exp_alerts: []}
  - name: a process is lost, as a ServiceMonitor calls it
    interval: 10s
    input_series:
      - {series: 'up{job="broker",instance="10.0.0.7:9311"}', values: '1x6 0x60'}
      - {series: 'up{job="kafka-broker",instance="10.0.0.8:9311"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 1m30s, alertname: WeirProcessDown, exp_alerts: []}
      - eval_time: 5m
        alertname: WeirProcessDown
        exp_alerts:
          - exp_labels: {severity: critical, job: broker, instance: '10.0.0.7:9311'}
            exp_annotations:
              summary: 10.0.0.7:9311 does not answer
              description: Its process, its machine or the way to it is gone.
  - name: one broker crashes every five minutes, and another is upgraded
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="weir-broker",instance="broker-1"}', values: '0x4 300x4 600x4 900x4 1200x4'}
      - {series: 'process_start_time_seconds{job="weir-broker",instance="broker-2"}', values: '0x4 300x19'}
      - {series: 'process_start_time_seconds{job="other",instance="other"}', values: '0+60x24'}
      - {series: 'weir_build_info{job="weir-broker",instance="broker-1"}', values: '1x24'}
      - {series: 'weir_build_info{job="weir-broker",instance="broker-2"}', values: '1x24'}
    alert_rule_test:
      - {eval_time: 17m, alertname: WeirProcessRestarts, exp_alerts: []}
      - eval_time: 22m
        alertname: WeirProcessRestarts
        exp_alerts:
          - exp_labels: {severity: warning, job: weir-broker, instance: broker-1}
            exp_annotations:
              summary: broker-1 has restarted 4 times within an hour
              description: It crashes, runs out of memory or fails its liveness probe.
  - name: a broker is lost
    interval: 10s
    input_series:
      - {series: 'weir_controller_active{instance="controller-1"}', values: '1x60'}
      - {series: 'weir_controller_active{instance="controller-2"}', values: '0x60'}
      - {series: 'weir_broker_up{instance="controller-1",broker="broker-3",broker_zone="c"}', values: '1x6 0x60'}
      - {series: 'weir_broker_up{instance="controller-2",broker="broker-3",broker_zone="c"}', values: '1x6 0x60'}
      - {series: 'weir_under_replicated_shards{instance="broker-1"}', values: '0x6 2x60'}
      - {series: 'weir_under_replicated_shards{instance="broker-2"}', values: '0x6 1x60'}
    alert_rule_test:
      - {eval_time: 1m30s, alertname: WeirBrokerDown, exp_alerts: []}
      - eval_time: 3m
        alertname: WeirBrokerDown
        exp_alerts:
          - exp_labels: {severity: warning, instance: controller-1, broker: broker-3, broker_zone: c}
            exp_annotations: {summary: broker-3 is down, description: 'Its shards have two replicas left, and no spare.'}
      - {eval_time: 5m, alertname: WeirUnderReplicated, exp_alerts: []}
      - eval_time: 7m
        alertname: WeirUnderReplicated
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: 3 shards lack a replica, description: One more loss stops them.}
  - name: no active controller
    interval: 10s
    input_series:
      - {series: 'weir_controller_active{instance="controller-2"}', values: '1x3 0x30'}
    alert_rule_test:
      - eval_time: 2m
        alertname: WeirNoActiveController
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: there is not exactly one active controller
              description: No leader of a shard can be elected and no metadata changed; records still flow where leaders are up.
  - name: disks
    interval: 1m
    input_series:
      - {series: 'weir_disk_out{instance="broker-1"}', values: '0 0 1x10'}
      # 1 GB an hour, with 20 GB left above a reserve of 4 GB.
      - {series: 'weir_disk_free_bytes{instance="broker-2"}', values: '24000000000-16666666x600'}
      - {series: 'weir_disk_reserve_bytes{instance="broker-2"}', values: '4000000000x600'}
    alert_rule_test:
      - eval_time: 3m
        alertname: WeirDiskOut
        exp_alerts:
          - exp_labels: {severity: critical, instance: broker-1}
            exp_annotations:
              summary: the disk of broker-1 is out
              description: A write or sync failed; the broker writes nothing any more.
      - eval_time: 3h
        alertname: WeirDiskFillsUp
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-2}
            exp_annotations: {summary: the disk of broker-2 is full within a day, description: At the pace of the last six hours.}
  - name: slow syncs
    interval: 10s
    input_series:
      - {series: 'weir_journal_sync_seconds_bucket{instance="broker-1",le="0.1"}', values: '0+0x120'}
      - {series: 'weir_journal_sync_seconds_bucket{instance="broker-1",le="0.25"}', values: '0+10x120'}
      - {series: 'weir_journal_sync_seconds_bucket{instance="broker-1",le="+Inf"}', values: '0+10x120'}
    alert_rule_test:
      - {eval_time: 5m, alertname: WeirJournalSlow, exp_alerts: []}
      - eval_time: 15m
        alertname: WeirJournalSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-1}
            exp_annotations: {summary: syncs of broker-1 take 0.2485 s, description: Every acknowledgement waits for two of them.}
  - name: an application that nobody runs
    interval: 4m
    input_series:
      # Two controllers were active one after the other; a day is kept.
      - {series: 'weir_stream_retention_seconds{instance="controller-1",stream="orders"}', values: '86400x74 _x200'}
      - {series: 'weir_stream_retention_seconds{instance="controller-2",stream="orders"}', values: '_x75 86400x200'}
      - {series: 'weir_lease_behind_seconds{instance="controller-1",application="billing",stream="orders",shard="shardId-000000000000"}', values: '0+240x74 _x200'}
      - {series: 'weir_lease_behind_seconds{instance="controller-2",application="billing",stream="orders",shard="shardId-000000000000"}', values: '_x75 18000+240x200'}
      - {series: 'weir_lease_behind_seconds{instance="controller-2",application="reports",stream="orders",shard="shardId-000000000000"}', values: '_x75 0x200'}
    alert_rule_test:
      - {eval_time: 9h, alertname: WeirRecordsExpireUnread, exp_alerts: []}
      - eval_time: 12h
        alertname: WeirRecordsExpireUnread
        exp_alerts:
          - exp_labels: {severity: critical, application: billing, stream: orders}
            exp_annotations:
              summary: application billing loses records of orders in 12h 0m 0s at most
              description: It has not read them, and they have passed a good part of their retention.
  - name: a group for whose partitions the metrics have no room, and whose commits are throttled
    interval: 1m
    input_series:
      - {series: 'weir_stream_retention_seconds{instance="controller-1",stream="orders"}', values: '3600x30'}
      - {series: 'weir_application_stream_behind_seconds{instance="controller-1",application="late",stream="orders",kind="kafka"}', values: '1800x30'}
      - {series: 'weir_application_stream_behind_seconds{instance="controller-1",application="timely",stream="orders",kind="kafka"}', values: '60x30'}
      - {series: 'weir_kafka_commits_throttled_total{instance="controller-1"}', values: '0x5 0+100x25'}
    alert_rule_test:
      - eval_time: 10m
        alertname: WeirRecordsExpireUnread
        exp_alerts:
          - exp_labels: {severity: critical, application: late, stream: orders}
            exp_annotations:
              summary: application late loses records of orders in 30m 0s at most
              description: It has not read them, and they have passed a good part of their retention.
      - {eval_time: 10m, alertname: WeirCommitsThrottled, exp_alerts: []}
      - eval_time: 20m
        alertname: WeirCommitsThrottled
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: commits of Kafka's groups are throttled
              description: They wait or fail, so their groups repeat more records after a restart.
  - name: a delivery that waits, whichever worker has its shard
    interval: 1m
    input_series:
      - {series: 'weir_delivery_waiting_seconds{instance="delivery-1",delivery="orders"}', values: '1+60x5 0x20'}
      - {series: 'weir_delivery_waiting_seconds{instance="delivery-2",delivery="orders"}', values: '0x5 1+60x20'}
      - {series: 'weir_delivery_waiting_seconds{instance="delivery-1",delivery="raw"}', values: '0 30 90 0x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: WeirDeliveryWaits, exp_alerts: []}
      - eval_time: 11m
        alertname: WeirDeliveryWaits
        exp_alerts:
          - exp_labels: {severity: critical, delivery: orders}
            exp_annotations:
              summary: delivery orders does not get on
              description: Its records wait in the stream, and are lost when they pass its retention.
  - name: a cluster without an archive needs no worker
    interval: 1m
    input_series:
      - {series: 'weir_archive_workers{instance="controller-1"}', values: '0x20'}
      - {series: 'weir_archive_wanted_lag_seconds{instance="controller-1"}', values: '0x20'}
      - {series: 'weir_archive_lag_seconds{instance="controller-1"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 15m, alertname: WeirArchiveWithoutWorker, exp_alerts: []}
      - {eval_time: 15m, alertname: WeirArchiveBehind, exp_alerts: []}
  - name: small disks are no alarm while uploads keep up
    interval: 1m
    input_series:
      - {series: 'weir_archive_wanted_lag_seconds{instance="controller-1"}', values: '60x20'}
      - {series: 'weir_archive_lag_seconds{instance="controller-1"}', values: '70x20'}
      - {series: 'weir_archive_disks_last_seconds{instance="controller-1"}', values: '3600x20'}
    alert_rule_test:
      - {eval_time: 15m, alertname: WeirArchiveDisksFill, exp_alerts: []}
      - {eval_time: 15m, alertname: WeirArchiveBehind, exp_alerts: []}
  - name: the store of the archive is unreachable
    interval: 1m
    input_series:
      - {series: 'weir_archive_wanted_lag_seconds{instance="controller-1"}', values: '60x30'}
      - {series: 'weir_archive_lag_seconds{instance="controller-1"}', values: '0+60x30'}
      - {series: 'weir_archive_failing_workers{instance="controller-1"}', values: '2x30'}
      - {series: 'weir_archive_disks_last_seconds{instance="controller-1"}', values: '86400x19 7200x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: WeirArchiveStoreFails, exp_alerts: []}
      - eval_time: 6m
        alertname: WeirArchiveStoreFails
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'the store of the archive fails at 2 of its workers'
              description: 'Brokers keep what is not uploaded, so their disks fill.'
      - {eval_time: 14m, alertname: WeirArchiveBehind, exp_alerts: []}
      - eval_time: 16m
        alertname: WeirArchiveBehind
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'a restore from the archive would lose the last 16m 0s'
              description: 'Records or the state of the controllers are uploaded late.'
      - {eval_time: 19m, alertname: WeirArchiveDisksFill, exp_alerts: []}
      - eval_time: 23m
        alertname: WeirArchiveDisksFill
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 'the archive is behind, and a disk is full in 2h 0m 0s'
              description: 'Brokers drop nothing that is not uploaded: they will reject puts.'
  - name: a damaged archive, and a restore without a worker
    interval: 1m
    input_series:
      - {series: 'weir_archive_wanted_lag_seconds{instance="controller-1"}', values: '60x20'}
      - {series: 'weir_archive_workers{instance="controller-1"}', values: '1x4 0x15'}
      - {series: 'weir_archive_problems{instance="controller-1"}', values: '0x4 1x15'}
      - {series: 'weir_archive_shards_restoring{instance="controller-1"}', values: '8x20'}
    alert_rule_test:
      - {eval_time: 6m, alertname: WeirArchiveWithoutWorker, exp_alerts: []}
      - eval_time: 8m
        alertname: WeirArchiveWithoutWorker
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 'the archive has no worker'
              description: 'Nothing is uploaded, and records that only the archive has cannot be read.'
      - {eval_time: 9m, alertname: WeirArchiveDamaged, exp_alerts: []}
      - eval_time: 11m
        alertname: WeirArchiveDamaged
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 'the archive has damaged or missing ranges: 1'
              description: 'Their records cannot be read, or uploads of their shards have stopped.'
      - {eval_time: 14m, alertname: WeirRestoreWaits, exp_alerts: []}
      - eval_time: 16m
        alertname: WeirRestoreWaits
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 'shards wait for their restore: 8'
              description: 'They take no records until then.'
  - name: two sites in trouble
    interval: 1m
    input_series:
      - {series: 'weir_site_replaced{instance="controller-1"}', values: '0x4 1x20'}
      - {series: 'weir_standby_silent{standby="b"}', values: '0x4 1x20'}
      - {series: 'weir_standby_silent{standby="c"}', values: '0x24'}
      - {series: 'weir_standby_behind{standby="c"}', values: '0x4 1x20'}
      - {series: 'weir_standby_unfit{standby="c"}', values: '0x4 1x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: WeirSiteReplaced, exp_alerts: []}
      - eval_time: 10m
        alertname: WeirSiteReplaced
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: another site has replaced this one
              description: It refuses writes, and is not yet a standby of the other site.
      - {eval_time: 9m, alertname: WeirStandbySilent, exp_alerts: []}
      - eval_time: 10m
        alertname: WeirStandbySilent
        exp_alerts:
          - exp_labels: {severity: warning, standby: b}
            exp_annotations:
              summary: the standby b is silent
              description: Nothing shows that it could take over.
      - {eval_time: 6m, alertname: WeirStandbyBehind, exp_alerts: []}
      - eval_time: 7m
        alertname: WeirStandbyBehind
        exp_alerts:
          - exp_labels: {severity: critical, standby: c}
            exp_annotations:
              summary: the standby c finds nothing recent in the archive
              description: The primary is down, or a takeover would lose more than the lag of the archive.
      - {eval_time: 14m, alertname: WeirStandbyUnfit, exp_alerts: []}
      - eval_time: 15m
        alertname: WeirStandbyUnfit
        exp_alerts:
          - exp_labels: {severity: warning, standby: c}
            exp_annotations:
              summary: the standby c is not ready to take over
              description: Its own check fails, or its release is older than that of the primary.
  - name: topics in trouble
    interval: 1m
    input_series:
      - {series: 'weir_topic_subscriber_behind_seconds{instance="delivery-1"}', values: '600+60x20'}
      - {series: 'weir_topic_stopped_leases{instance="delivery-1"}', values: '0x5 1x15'}
      - {series: 'weir_topic_dropped_total{instance="delivery-1"}', values: '0x10 1x10'}
      - {series: 'weir_topic_expired_total{instance="delivery-1"}', values: '0x20'}
      - {series: 'weir_topic_gaps_total{instance="delivery-1"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: WeirSubscriberBehind, exp_alerts: []}
      - eval_time: 13m
        alertname: WeirSubscriberBehind
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: a subscriber of a topic is more than 15 minutes behind
              description: Its messages are lost when they pass the retention.
      - {eval_time: 9m, alertname: WeirTopicsStopped, exp_alerts: []}
      - eval_time: 13m
        alertname: WeirTopicsStopped
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: workers do not keep up with a shard of topics
              description: All subscribers of its topics wait.
      - {eval_time: 9m, alertname: WeirTopicMessagesLost, exp_alerts: []}
      - eval_time: 13m
        alertname: WeirTopicMessagesLost
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: messages of topics were given up
              description: Those within the retention can be replayed.
  - name: a ledger in trouble
    interval: 1m
    input_series:
      - {series: 'weir_ledger_serving{instance="broker-1",ledger="one"}', values: '1 0x20'}
      - {series: 'weir_ledger_oldest_transfer_seconds{instance="broker-1",ledger="one"}', values: '0+60x20'}
      - {series: 'weir_ledger_keep_ignored{instance="broker-1",ledger="one"}', values: '0 1x20'}
      - {series: 'weir_ledger_memory_low{instance="broker-1",ledger="one"}', values: '0 1x20'}
    alert_rule_test:
      - {eval_time: 2m, alertname: WeirLedgerNotServed, exp_alerts: []}
      - eval_time: 15m
        alertname: WeirLedgerNotServed
        exp_alerts:
          - exp_labels: {severity: critical, ledger: one}
            exp_annotations:
              summary: the queues in one are not served
              description: The ledger cannot be loaded, or its key cannot be used.
      - {eval_time: 2m, alertname: WeirQueueTransferWaits, exp_alerts: []}
      - eval_time: 15m
        alertname: WeirQueueTransferWaits
        exp_alerts:
          - exp_labels: {severity: warning, ledger: one}
            exp_annotations:
              summary: dead letters or redriven messages wait in one
              description: Their target queue does not take them. They hold back their FIFO groups.
      - {eval_time: 2m, alertname: WeirQueueKeepIgnored, exp_alerts: []}
      - eval_time: 15m
        alertname: WeirQueueKeepIgnored
        exp_alerts:
          - exp_labels: {severity: warning, ledger: one}
            exp_annotations:
              summary: deleted messages in one cannot be replayed
              description: A replica has less than 20% of its disk free.
      - {eval_time: 2m, alertname: WeirQueueMemoryLow, exp_alerts: []}
      - eval_time: 15m
        alertname: WeirQueueMemoryLow
        exp_alerts:
          - exp_labels: {severity: warning, ledger: one}
            exp_annotations:
              summary: the largest queues in one are throttled
              description: Its leader has reached queue-memory.
  - interval: 1m
    input_series:
      - {series: 'weir_flow_unhealthy{flow="sql/a",kind="sql",reason="unattended"}', values: '1x10'}
      - {series: 'weir_flow_unhealthy{flow="app/b",kind="app",reason="unattended"}', values: '1x10'}
      - {series: 'weir_flow_unhealthy{flow="queue/c",kind="queue",reason="dropping"}', values: '1 stale'}
      - {series: 'weir_flow_unhealthy{flow="delivery/d",kind="delivery",reason="rejecting"}', values: '1x10'}
      - {series: 'weir_flow_unhealthy{flow="delivery/e",kind="delivery",reason="wrong_table"}', values: '1x10'}
      - {series: 'weir_flow_unhealthy{flow="kafka/f",kind="kafka",reason="rebalancing"}', values: '1x10'}
      - {series: 'weir_flow_unhealthy{flow="kafka/g",kind="kafka",reason="unattended"}', values: '1x10'}
    alert_rule_test:
      - {eval_time: 1m, alertname: WeirFlowStopped, exp_alerts: []}
      - {eval_time: 20m, alertname: WeirFlowLosesData, exp_alerts: []}
      - eval_time: 6m
        alertname: WeirFlowStopped
        exp_alerts:
          - exp_labels: {severity: critical, flow: sql/a}
            exp_annotations: {summary: sql/a does not advance, description: Run weirctl health.}
      - eval_time: 6m
        alertname: WeirFlowBehind
        exp_alerts:
          - exp_labels: {severity: warning, flow: app/b}
            exp_annotations: {summary: app/b is behind, description: Run weirctl health.}
          - exp_labels: {severity: warning, flow: kafka/g}
            exp_annotations: {summary: kafka/g is behind, description: Run weirctl health.}
      - eval_time: 6m
        alertname: WeirGroupRebalances
        exp_alerts:
          - exp_labels: {severity: warning, flow: kafka/f}
            exp_annotations: {summary: kafka/f keeps rebalancing, description: Run weirctl health.}
      - eval_time: 6m
        alertname: WeirFlowLosesData
        exp_alerts:
          - exp_labels: {severity: critical, flow: queue/c, reason: dropping}
            exp_annotations: {summary: queue/c is dropping data, description: Run weirctl health.}
      - eval_time: 6m
        alertname: WeirTableIsWrong
        exp_alerts:
          - exp_labels: {severity: warning, flow: delivery/e}
            exp_annotations: {summary: The table of delivery/e lacks values or changes, description: Run weirctl health.}
      - eval_time: 6m
        alertname: WeirFlowRejects
        exp_alerts:
          - exp_labels: {severity: warning, flow: delivery/d}
            exp_annotations: {summary: delivery/d has rejected records, description: Run weirctl health.}
  - name: a CA expires
    interval: 1m
    input_series:
      - {series: 'weir_certificate_issuer_end_seconds{instance="broker-1"}', values: '864000x90'}
      - {series: 'weir_certificate_issuer_end_seconds{instance="broker-2"}', values: '8640000x90'}
    alert_rule_test:
      - eval_time: 70m
        alertname: WeirIssuerEnds
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-1}
            exp_annotations: {summary: 'a CA of broker-1 ends within 30 days', description: 'Then all new connections fail, even with valid certificates.'}
  - name: servers that run, but are not healthy
    interval: 1m
    input_series:
      - {series: 'weir_damaged_replicas{instance="broker-1"}', values: '1x60'}
      - {series: 'weir_damaged_replicas{instance="broker-2"}', values: '0x60'}
      - {series: 'weir_controller_active{instance="controller-1"}', values: '0x60'}
      - {series: 'weir_filesystem_bytes{instance="controller-1"}', values: '1000x60'}
      - {series: 'weir_filesystem_free_bytes{instance="controller-1"}', values: '50x60'}
      - {series: 'weir_filesystem_bytes{instance="broker-1"}', values: '1000x60'}
      - {series: 'weir_filesystem_free_bytes{instance="broker-1"}', values: '50x60'}
      - {series: 'weir_filesystem_inodes{instance="broker-1"}', values: '1000x60'}
      - {series: 'weir_filesystem_free_inodes{instance="broker-1"}', values: '50x60'}
      - {series: 'weir_filesystem_inodes{instance="broker-2"}', values: '0x60'}
      - {series: 'weir_filesystem_free_inodes{instance="broker-2"}', values: '0x60'}
      - {series: 'weir_build_info{instance="broker-1"}', values: '1x60'}
      - {series: 'process_max_fds{instance="broker-1"}', values: '1000x60'}
      - {series: 'process_open_fds{instance="broker-1"}', values: '950x60'}
      - {series: 'process_max_fds{instance="other"}', values: '1000x60'}
      - {series: 'process_open_fds{instance="other"}', values: '950x60'}
      - {series: 'weir_ready{instance="controller-1"}', values: '0x60'}
      - {series: 'weir_ready{instance="broker-1"}', values: '1x60'}
      - {series: 'weir_under_replicated_shards{instance="broker-1"}', values: '0x30 1x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: WeirReplicaDamaged
        exp_alerts:
          - exp_labels: {severity: critical, instance: broker-1}
            exp_annotations: {summary: 'broker-1 has damaged replicas that are not repaired', description: 'Some records may be unreadable. Run weirctl health.'}
      - eval_time: 20m
        alertname: WeirControllerDiskLow
        exp_alerts:
          - exp_labels: {severity: warning, instance: controller-1}
            exp_annotations: {summary: 'the disk of controller-1 is nearly full', description: 'A controller exits when its disk is full.'}
      - eval_time: 20m
        alertname: WeirInodesLow
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-1}
            exp_annotations: {summary: 'broker-1 is running out of inodes', description: 'Without them, its disk counts as full.'}
      - eval_time: 20m
        alertname: WeirDescriptorsLow
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-1}
            exp_annotations: {summary: 'broker-1 is running out of file descriptors', description: 'Without them, it opens no connection or file.'}
      - eval_time: 20m
        alertname: WeirNotReady
        exp_alerts:
          - exp_labels: {severity: warning, instance: controller-1}
            exp_annotations: {summary: 'controller-1 is not ready', description: 'A restart is not safe now. Run weirctl health.'}
      - {eval_time: 40m, alertname: WeirNotReady, exp_alerts: []}
  - name: a second machine joins, with another CA
    interval: 1m
    input_series:
      - {series: 'weir_filesystem_unsafe{instance="broker-1"}', values: '1x60'}
      - {series: 'weir_machine_info{instance="broker-1",boot="a"}', values: '1x60'}
      - {series: 'weir_certificate_issuer_info{instance="broker-1",authority="old"}', values: '1x60'}
      - {series: 'weir_certificate_trusted_info{instance="broker-1",authority="old"}', values: '1x60'}
      - {series: 'weir_machine_info{instance="broker-2",boot="b"}', values: '_x30 1x30'}
      - {series: 'weir_certificate_issuer_info{instance="broker-2",authority="new"}', values: '_x30 1x30'}
      - {series: 'weir_certificate_trusted_info{instance="broker-2",authority="old"}', values: '_x30 1x30'}
      - {series: 'weir_certificate_trusted_info{instance="broker-2",authority="new"}', values: '_x30 1x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: WeirFilesystemUnsafe, exp_alerts: []}
      - {eval_time: 20m, alertname: WeirIssuerNotTrusted, exp_alerts: []}
      - eval_time: 50m
        alertname: WeirFilesystemUnsafe
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-1}
            exp_annotations: {summary: 'broker-1 has data on an unsafe file system', description: 'It can lose acknowledged data. Run weirctl health.'}
      - eval_time: 50m
        alertname: WeirIssuerNotTrusted
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-2}
            exp_annotations: {summary: 'a server does not trust the CA of broker-2', description: 'Their next connection fails. Run weirctl health.'}
