# Alerts of a Weir cluster. docs/man/make-health prints them for the manual, so the links of a way out start in docs/reference/.
groups:
  - name: weir
    rules:
      - alert: WeirProcessDown
        # Way out: Check `systemctl status`, `kubectl describe pod` or `docker logs`, then restart the process. If a broker lost its disk, start it with an empty directory.
        expr: 'up{job=~"weir-.*|broker|controller"} == 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: 'Its process, its machine or the way to it is gone.'
      - alert: WeirProcessRestarts
        # Way out: Read the log of its previous run (`journalctl`, `kubectl logs --previous` or `docker logs`). If it ran out of memory, raise its limit.
        expr: 'changes(process_start_time_seconds[1h]) > 3 and on (instance, job) max_over_time(weir_build_info[1h])'
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has restarted {{ $value }} times within an hour'
          description: 'It crashes, runs out of memory or fails its liveness probe.'
      - alert: WeirNoActiveController
        # Way out: Start a majority of the controllers, and check `weir_raft_connected` and the network. If they are lost, see [recovery](../operating/failures.md#what-do-i-do-when-something-is-lost).
        expr: '(sum(weir_controller_active) or vector(0)) != 1'
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'there is not exactly one active controller'
          description: 'No leader of a shard can be elected and no metadata changed; records still flow where leaders are up.'
      - alert: WeirControllerStateDiffers
        # Way out: Save the stopped controller's directory and a `weirctl debug bundle` for diagnosis, then [replace it](../operating/membership.md#controllers).
        expr: 'max by (instance, peer) (weir_state_hash_differs) == 1'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} and {{ $labels.peer }} have different states'
          description: 'A controller''s state is damaged.'
      - alert: WeirShardsWithoutLeader
        # Way out: Find the shards with `weirctl shard list STREAM` and start their brokers. Restoring two of the three replicas is the only remedy without data loss.
        expr: 'max(weir_shards_without_leader and on (instance) weir_controller_active == 1) > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} shards have no leader'
          description: 'They take no records.'
      - alert: WeirBrokerDown
        # Way out: Restart or [replace](../operating/membership.md#brokers) it.
        expr: '(weir_broker_up == 0) and on (instance) (weir_controller_active == 1)'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} is down'
          description: 'Its shards have two replicas left, and no spare.'
      - alert: WeirUnderReplicated
        # Way out: `weirctl top` and `weirctl shard list` show which replica is down or lagging. Stop no other broker until the alert clears.
        expr: 'sum(weir_under_replicated_shards) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} shards lack a replica'
          description: 'One more loss stops them.'
      - alert: WeirThirdCopyLags
        # Way out: Compare the brokers' `weir_journal_sync_seconds` and CPU usage to find the slow one. If it has just restarted, wait.
        expr: 'max by (instance) (weir_third_copy_lag_records) > 100000'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the last replica of a shard of {{ $labels.instance }} is {{ $value }} records behind'
          description: 'A disk or a network is slower than what is written.'
      - alert: WeirDiskOut
        # Way out: Replace the disk. After a transient error on a virtual disk, restart the broker; recovery reports any loss.
        expr: 'weir_disk_out == 1'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: 'the disk of {{ $labels.instance }} is out'
          description: 'A write or sync failed; the broker writes nothing any more.'
      - alert: WeirDiskFull
        # Way out: Free space as `weirctl space` advises, or lower `disk-reserve`. Puts resume automatically. Never delete files from a data directory.
        expr: 'weir_disk_full == 1'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} refuses records: its disk is full'
          description: 'Less than disk-reserve is free.'
      - alert: WeirDiskFillsUp
        # Way out: As above, or add brokers and run `weirctl rebalance`.
        expr: 'predict_linear(weir_disk_free_bytes[6h], 86400) < weir_disk_reserve_bytes'
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'the disk of {{ $labels.instance }} is full within a day'
          description: 'At the pace of the last six hours.'
      - alert: WeirReplicaDamaged
        # Way out: Start the brokers that are down, whose replicas may be intact. If all are up, see [recovery](../operating/failures.md#records-are-damaged-on-all-replicas).
        expr: 'weir_damaged_replicas > 0'
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has damaged replicas that are not repaired'
          description: 'Some records may be unreadable. Run weirctl health.'
      - alert: WeirControllerDiskLow
        # Way out: Free space on that disk, but delete nothing in the data directory.
        expr: 'weir_filesystem_free_bytes < 0.1 * weir_filesystem_bytes and weir_filesystem_free_bytes < 4 * 2^30 and on (instance, job) weir_controller_active'
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'the disk of {{ $labels.instance }} is nearly full'
          description: 'A controller exits when its disk is full.'
      - alert: WeirInodesLow
        # Way out: Delete files of other programs on that filesystem, or enlarge it.
        expr: 'weir_filesystem_free_inodes < 0.1 * weir_filesystem_inodes and weir_filesystem_free_inodes < 100000'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is running out of inodes'
          description: 'Without them, its disk counts as full.'
      - alert: WeirDescriptorsLow
        # Way out: Raise the limit on open files (`LimitNOFILE`), or close idle clients.
        expr: 'process_open_fds > 0.9 * process_max_fds and on (instance, job) weir_build_info'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is running out of file descriptors'
          description: 'Without them, it opens no connection or file.'
      - alert: WeirFilesystemUnsafe
        # Way out: Move the data directory to a local disk that is mounted with barriers, one process at a time.
        expr: 'weir_filesystem_unsafe == 1 and on () count(count by (boot) (weir_machine_info)) > 1'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has data on an unsafe file system'
          description: 'It can lose acknowledged data. Run weirctl health.'
      - alert: WeirIssuerNotTrusted
        # Way out: `weirctl health` names the server. Add the CA to its `ca-file`, and restart nothing before that.
        expr: 'max by (instance) (weir_certificate_issuer_info * on (authority) group_left () count by (authority) (weir_certificate_trusted_info)) < scalar(count(count by (instance, job) (weir_certificate_trusted_info)))'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'a server does not trust the CA of {{ $labels.instance }}'
          description: 'Their next connection fails. Run weirctl health.'
      - alert: WeirNotReady
        # Way out: `weirctl health` or its `/readyz` gives the reason, such as a controller that is cut off, or a file that would prevent the next start. It is silent while shards are under-replicated.
        expr: 'weir_ready == 0 unless on () sum(weir_under_replicated_shards) > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is not ready'
          description: 'A restart is not safe now. Run weirctl health.'
      - alert: WeirBrokerSlow
        # Way out: For `slow_disk`, see WeirJournalSlow. For `slow_process`, check CPU and memory. No data is lost, and the broker can lead again five minutes after it recovers.
        expr: 'weir_unfit_to_lead{reason=~"slow_.*"} == 1'
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is slow and others are not ({{ $labels.reason }})'
          description: 'Its leaderships move to other brokers until it has been well for five minutes.'
      - alert: WeirClockOff
        # Way out: Fix time synchronization (`chronyc tracking`, `timedatectl`). If most brokers alert, the controllers' clocks are wrong.
        expr: 'abs(weir_clock_offset_seconds) > 2'
        for: 5s
        labels: {severity: critical}
        annotations:
          summary: 'the clock of {{ $labels.instance }} is off by {{ $value }} s'
          description: 'Its leaderships move to other brokers; records keep the cluster''s time.'
      - alert: WeirReplicaHalted
        # Way out: The broker's log names the shard; its other replicas keep serving. Check the disk, and follow the advice of `weirctl health`.
        expr: 'weir_halted_replicas > 0'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value }} replicas with damaged logs'
          description: 'They refuse to go on rather than to serve what is wrong.'
      - alert: WeirReplicaReclaimed
        # Way out: Make no further changes, and take a `weirctl debug bundle`. The quarantined data may be the only copy. See [recovery](../operating/failures.md#what-do-i-do-when-something-is-lost).
        expr: 'weir_reclaimed_replicas > 0'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} replicas in quarantine of {{ $labels.instance }} are listed again'
          description: 'The controllers'' state was lost or restored from a backup.'
      - alert: WeirReplicaUnlisted
        # Way out: After a metadata restore, act as above. Otherwise the replica belongs to a deleted stream and needs no action.
        expr: 'weir_unlisted_replicas > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} replicas of {{ $labels.instance }} are not in the metadata'
          description: 'They go to quarantine after quarantine-after.'
      - alert: WeirJournalSlow
        # Way out: Check for competing I/O or a failing disk (`smartctl`, `iostat -x`).
        expr: 'histogram_quantile(0.99, sum by (instance, le) (rate(weir_journal_sync_seconds_bucket[5m]))) > 0.1'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'syncs of {{ $labels.instance }} take {{ $value }} s'
          description: 'Every acknowledgement waits for two of them.'
      - alert: WeirCommitSlow
        # Way out: Check journal sync latency on all brokers, then the network, then CPU usage.
        expr: 'histogram_quantile(0.99, sum by (instance, le) (rate(weir_commit_seconds_bucket[5m]))) > 0.5'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'puts at {{ $labels.instance }} take {{ $value }} s'
          description: 'From coming to being on two disks.'
      - alert: WeirImageStale
        # Way out: The process cannot fetch metadata. Check the network, its certificate's expiry, and the controllers.
        expr: 'weir_watching == 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} hears nothing of the metadata'
          description: 'It goes on with what it knows.'
      - alert: WeirElectionStorm
        # Way out: A broker is flapping, or its heartbeats are late. Check CPU usage on brokers and controllers, VM pauses, and `broker-timeout`.
        expr: 'sum(increase(weir_elections_total[10m])) > 3 * (max(sum by (instance) (weir_shards)) + 1)'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'leaders change all the time'
          description: '{{ $value }} elections within ten minutes.'
      - alert: WeirKinesisErrors
        # Way out: At the level `info`, the broker logs the reason for every 5xx response.
        expr: 'sum by (instance) (rate(weir_kinesis_requests_total{code="5xx"}[5m])) > 0.01 * sum by (instance) (rate(weir_kinesis_requests_total[5m]))'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} fails requests of Kinesis clients'
          description: 'More than one in a hundred is answered with 5xx.'
      - alert: WeirThrottled
        # Way out: Add shards (`weirctl stream reshard`), switch to on-demand mode, or raise the limits (`weirctl stream limits`).
        expr: 'sum by (stream) (rate(kinesis_write_provisioned_throughput_exceeded_total[5m])) > 0'
        for: 15m
        labels: {severity: info}
        annotations:
          summary: 'records of {{ $labels.stream }} are throttled'
          description: 'Its shards take what their limits allow; SDKs try again.'
      - alert: WeirConsumerLate
        # Way out: Add workers, or use `weirctl app describe` to see why they are stuck.
        expr: 'max by (stream) (kinesis_get_records_iterator_age_milliseconds) > 3600000'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'a reader of {{ $labels.stream }} is more than an hour behind'
          description: 'Records that are not read expire.'
      - alert: WeirRecordsExpireUnread
        # Way out: Find the lagging shards with `weirctl app describe`, and start workers. If they cannot catch up in time, first extend the retention, which also applies to existing records. Remove an unused application with `weirctl app delete`.
        expr: 'max by (stream) (weir_stream_retention_seconds) - on (stream) group_right max by (application, stream) (weir_application_stream_behind_seconds or weir_lease_behind_seconds) < on (stream) group_left 0.6 * max by (stream) (weir_stream_retention_seconds)'
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'application {{ $labels.application }} loses records of {{ $labels.stream }} in {{ $value | humanizeDuration }} at most'
          description: 'It has not read them, and they have passed a good part of their retention.'
      - alert: WeirCertificateEnds
        # Way out: [Rotate the certificates](../operating/membership.md#rotating-certificates).
        expr: 'weir_certificate_end_seconds - time() < 14 * 86400'
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'a certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}'
          description: '{{ $labels.file }}: then nobody connects to it any more.'
      - alert: WeirIssuerEnds
        # Way out: [Renew](../operating/membership.md#rotating-certificates) or [replace](../operating/membership.md#replacing-the-ca) the root CA in `ca-file`, also at workers and clients, or the intermediate CA in `cert-file` or `kinesis-cert-file`.
        expr: 'weir_certificate_issuer_end_seconds - time() < 30 * 86400'
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'a CA of {{ $labels.instance }} ends within 30 days'
          description: 'Then all new connections fail, even with valid certificates.'
      - alert: WeirFlowStopped
        # Way out: `weirctl health` shows what waits, the last error and the worker. See [flows of data](health.md#flows-of-data).
        expr: 'max by (flow) (weir_flow_unhealthy{reason=~"stalled|failing|unattended|unreported"} unless weir_flow_unhealthy{kind=~"app|kcl|kafka",reason="unattended"})'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.flow }} does not advance'
          description: 'Run weirctl health.'
      - alert: WeirFlowBehind
        # Way out: Add workers, or start those of a stopped consumer.
        expr: 'max by (flow) (weir_flow_unhealthy{reason="behind"} or weir_flow_unhealthy{kind=~"app|kcl|kafka",reason="unattended"})'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.flow }} is behind'
          description: 'Run weirctl health.'
      - alert: WeirGroupRebalances
        # Way out: Look for members that restart, or exceed `max.poll.interval.ms` or `session.timeout.ms`.
        expr: 'max by (flow) (weir_flow_unhealthy{reason="rebalancing"})'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.flow }} keeps rebalancing'
          description: 'Run weirctl health.'
      - alert: WeirCommitsThrottled
        # Way out: Let the consumers commit less often, or raise `kafka-user-commits` at the controllers.
        expr: 'sum(rate(weir_kafka_commits_throttled_total[2m])) > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "commits of Kafka's groups are throttled"
          description: 'They wait or fail, so their groups repeat more records after a restart.'
      - alert: WeirFlowRejects
        # Way out: `weirctl rejected list` shows them. Retry or dismiss them. See [counts](counts.md#findings).
        expr: 'max by (flow) (weir_flow_unhealthy{reason="rejecting"})'
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.flow }} has rejected records'
          description: 'Run weirctl health.'
      - alert: WeirTableIsWrong
        # Way out: `weirctl health` names the field or the key, and the command that repairs the table. See [counts](counts.md#findings).
        expr: 'max by (flow) (weir_flow_unhealthy{reason="wrong_table"})'
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'The table of {{ $labels.flow }} lacks values or changes'
          description: 'Run weirctl health.'
      - alert: WeirFlowLosesData
        # Way out: Run `weirctl health`. If data is `expiring`, increase the retention, then fix the flow. A topic can [replay](../using/topics.md#replay) what a subscriber has lost. `weirctl acknowledge` ends the finding about a loss.
        expr: 'max by (flow, reason) (max_over_time(weir_flow_unhealthy{reason=~"dropping|expiring"}[15m]))'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.flow }} is {{ $labels.reason }} data'
          description: 'Run weirctl health.'
      - alert: WeirDeliveryWaits
        # Way out: [Find and fix the cause](../using/delivery.md#why-does-a-delivery-wait) before the records expire.
        expr: 'max by (delivery) (weir_delivery_waiting_seconds) > 0'
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'delivery {{ $labels.delivery }} does not get on'
          description: 'Its records wait in the stream, and are lost when they pass its retention.'
      - alert: WeirArchiveWithoutWorker
        # Way out: Start a `weir-archivist`. If one is running, read its log.
        expr: 'max(weir_archive_workers) == 0 and max(weir_archive_wanted_lag_seconds) > 0'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'the archive has no worker'
          description: 'Nothing is uploaded, and records that only the archive has cannot be read.'
      - alert: WeirArchiveStoreFails
        # Way out: `weirctl archive status` shows each worker's error. Check the store, and the target's address and keys.
        expr: 'max(weir_archive_failing_workers) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the store of the archive fails at {{ $value }} of its workers'
          description: 'Brokers keep what is not uploaded, so their disks fill.'
      - alert: WeirArchiveBehind
        # Way out: `weirctl archive status` shows which streams. If the store works, add a `weir-archivist` or check the network to the store.
        expr: 'max(weir_archive_lag_seconds) > 3 * max(weir_archive_wanted_lag_seconds) + 60'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'a restore from the archive would lose the last {{ $value | humanizeDuration }}'
          description: 'Records or the state of the controllers are uploaded late.'
      - alert: WeirArchiveDisksFill
        # Way out: Get uploads going again, or [make room](../operating/archive.md#when-the-store-is-unreachable).
        expr: 'min(weir_archive_disks_last_seconds) < 6 * 3600 and max(weir_archive_lag_seconds) > 3 * max(weir_archive_wanted_lag_seconds) + 60'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'the archive is behind, and a disk is full in {{ $value | humanizeDuration }}'
          description: 'Brokers drop nothing that is not uploaded: they will reject puts.'
      - alert: WeirArchiveDamaged
        # Way out: `weirctl archive status` lists the ranges. See [damage](archive.md#damage-in-the-store).
        expr: 'max(weir_archive_problems) > 0'
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'the archive has damaged or missing ranges: {{ $value }}'
          description: 'Their records cannot be read, or uploads of their shards have stopped.'
      - alert: WeirRestoreWaits
        # Way out: `weirctl archive restore status` gives the reason. See [restoring a cluster](../operating/archive.md#how-do-i-restore-a-lost-cluster).
        expr: 'max(weir_archive_shards_restoring) > 0'
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'shards wait for their restore: {{ $value }}'
          description: 'They take no records until then.'
      - alert: WeirSiteReplaced
        # Way out: Send its clients to the other site, and take [the way back](../operating/standby.md#the-way-back).
        expr: 'max(weir_site_replaced) > 0'
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'another site has replaced this one'
          description: 'It refuses writes, and is not yet a standby of the other site.'
      - alert: WeirStandbySilent
        # Way out: Check its controllers, its `weir-archivist` and their way to the store. If it is gone for good, run `weirctl site forget NAME`.
        expr: 'max by (standby) (weir_standby_silent) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the standby {{ $labels.standby }} is silent'
          description: 'Nothing shows that it could take over.'
      - alert: WeirStandbyBehind
        # Way out: Check the primary and its archive. If the primary is lost, [take over](../operating/standby.md#after-a-disaster).
        expr: 'max by (standby) (weir_standby_behind) > 0'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'the standby {{ $labels.standby }} finds nothing recent in the archive'
          description: 'The primary is down, or a takeover would lose more than the lag of the archive.'
      - alert: WeirStandbyUnfit
        # Way out: `weirctl site status` gives the reason. Upgrade a standby before its primary.
        expr: 'max by (standby) (weir_standby_unfit) > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'the standby {{ $labels.standby }} is not ready to take over'
          description: 'Its own check fails, or its release is older than that of the primary.'
      - alert: WeirSubscriberBehind
        # Way out: `weirctl topic describe TOPIC --behind` shows the subscriber and its last error. Repair or unsubscribe it.
        expr: 'max(weir_topic_subscriber_behind_seconds) > 900'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'a subscriber of a topic is more than 15 minutes behind'
          description: 'Its messages are lost when they pass the retention.'
      - alert: WeirTopicsStopped
        # Way out: See `weirctl topic streams` and the workers' logs. Upgrade a worker that cannot decode a record; otherwise add workers or isolate the busiest topic.
        expr: 'max(weir_topic_stopped_leases) > 0 or max(weir_topic_read_behind_seconds) > 300'
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'workers do not keep up with a shard of topics'
          description: 'All subscribers of its topics wait.'
      - alert: WeirTopicMessagesLost
        # Way out: The worker's log names the messages and the cause. Fix it, then use `weirctl topic replay`.
        expr: 'sum(increase(weir_topic_dropped_total[15m]) + increase(weir_topic_expired_total[15m]) + increase(weir_topic_gaps_total[15m])) > 0'
        labels: {severity: warning}
        annotations:
          summary: 'messages of topics were given up'
          description: 'Those within the retention can be replayed.'
      - alert: WeirLimitNear
        # Way out: Delete unused resources, or [raise the limit](configuration.md).
        expr: 'weir_limit_used_ratio > 0.9'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of {{ $labels.limit }} are used'
          description: 'What would go beyond it is refused.'
      - alert: WeirTeamQuotaNear
        # Way out: Tell the team, or [raise its quota](../operating/teams.md).
        expr: 'weir_team_quota_used_ratio >= 0.8'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'team {{ $labels.team }} uses most of its quota of {{ $labels.quota }}'
          description: 'What would go beyond it is rejected.'
      - alert: WeirConnectionsRefused
        # Way out: The log lists the addresses. For legitimate clients, raise `connections-max`, or `source-connections` and `source-handshakes` if set. Expired certificates also trigger this alert.
        expr: 'sum by (instance) (rate(weir_connections_turned_away_total[5m]) + rate(weir_tls_handshakes_refused_total[5m])) > 1'
        for: 10m
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.instance }} turns connections away'
          description: 'A limit is reached, or somebody has no good certificate.'
      - alert: WeirWorkersLost
        # Way out: Check whether workers are crashing, or pausing for longer than `lease-term`.
        expr: 'sum(increase(weir_lease_expiries_total[10m])) > 10'
        for: 10m
        labels: {severity: info}
        annotations:
          summary: '{{ $value }} workers lost their leases within ten minutes'
          description: 'They were silent for lease-term, or were ended.'
      - alert: WeirLedgerNotServed
        # Way out: `weirctl queue ledgers` gives the reason. Enable the key, start the newer release again, or see [damage](../operating/failures.md#a-ledger-is-damaged-or-lost). The ledger is loaded again by itself.
        expr: 'max by (ledger) (weir_ledger_serving) == 0'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'the queues in {{ $labels.ledger }} are not served'
          description: 'The ledger cannot be loaded, or its key cannot be used.'
      - alert: WeirQueueTransferWaits
        # Way out: Check the target queue: its ledger may have no leader, a full disk or a disabled key. Nothing is lost.
        expr: 'max by (ledger) (weir_ledger_oldest_transfer_seconds) > 60'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'dead letters or redriven messages wait in {{ $labels.ledger }}'
          description: 'Their target queue does not take them. They hold back their FIFO groups.'
      - alert: WeirQueueKeepIgnored
        # Way out: Free disk space, or add brokers. Messages that are not deleted are unaffected.
        expr: 'max by (ledger) (weir_ledger_keep_ignored) == 1'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'deleted messages in {{ $labels.ledger }} cannot be replayed'
          description: 'A replica has less than 20% of its disk free.'
      - alert: WeirQueueMemoryLow
        # Way out: Look for consumers that receive without deleting (`weir_queue_in_flight_messages`), or raise `queue-memory`.
        expr: 'max by (ledger) (weir_ledger_memory_low) == 1'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the largest queues in {{ $labels.ledger }} are throttled'
          description: 'Its leader has reached queue-memory.'
      - alert: WeirMetricsLeftOut
        # Way out: The cluster is unaffected. Enable shard-level metrics on fewer streams.
        expr: 'weir_metrics_left_out > 0'
        for: 15m
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.instance }} has more streams or shards than it shows'
          description: '{{ $value }} samples are not on its page.'
