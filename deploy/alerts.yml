# Alerting rules for Prometheus. docs/operations/monitoring.md lists them, and says what to do about each.
# They expect the job "leat" and the label "cluster" on its targets, as in prometheus.yml.
# Every node reports all members, queries and sources, so the rules take the maximum or the minimum over a cluster.
groups:
  - name: leat-sources
    rules:
      - alert: LeatSourceFails
        # A source that cannot begin to read alternates between these two states.
        expr: max by (cluster, source) (leat_source_state{state=~"retrying|starting"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Source {{ $labels.source }} has not read its database or Kafka for 5 minutes.
          description: '"leat source show {{ $labels.source }}" has the reason. Meanwhile Postgres retains WAL, and records in Kafka can expire.'

      - alert: LeatSourceTableStopped
        expr: max by (cluster, source) (leat_source_tables{state="stopped"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Source {{ $labels.source }} has stopped following {{ $value }} of its tables or topics.
          description: '"leat source show {{ $labels.source }}" has the reason and the remedy for each table.'

      - alert: LeatResultIsStale
        # Set the limit to the age that the readers of the views can accept.
        expr: max by (cluster, query, reason) (leat_query_stale_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The result of query {{ $labels.query }} is {{ $value | humanizeDuration }} old ({{ $labels.reason }}).
          description: '"leat query show {{ $labels.query }}" has the cause and the remedy.'

      - alert: LeatSourceRetainsWAL
        # Set the limit to a fraction of the free space on the disk of the database.
        expr: max by (cluster, source) (leat_source_wal_retained_bytes) > 1024 * 1024 * 1024
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The database retains {{ $value | humanize1024 }}B of WAL for source {{ $labels.source }}.
          description: Resume the source, remove the cause of its error, or delete it. "leat doctor" says which applies.

      - alert: LeatSourceSlotAtRisk
        # Less than a quarter of max_slot_wal_keep_size is left.
        expr: >-
          min by (cluster, source) (leat_source_wal_left_bytes)
          < max by (cluster, source) (leat_source_wal_retained_bytes) / 3
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The database gives up the slot of source {{ $labels.source }} after {{ $value | humanize1024 }}B more of WAL.
          description: Let the source catch up, or raise max_slot_wal_keep_size. Without its slot it has to copy all tables again.

      - alert: LeatSourceNotMeasured
        expr: min by (cluster, source) (leat_source_measurement_age_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Source {{ $labels.source }} has not been measured for {{ $value | humanizeDuration }}.
          description: The database or Kafka cannot be reached, or the shard of the source has no leader. The other alerts use old figures.

      - alert: LeatSourceNotDeleted
        expr: max by (cluster, source) (leat_source_state{state="deleting"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Source {{ $labels.source }} was deleted, but its slot could not be dropped.
          description: The slot retains WAL until it is dropped. "leat source show {{ $labels.source }}" has the reason.

  # See docs/existing-kafka.md, "Watch it".
  - name: leat-kafka
    rules:
      - alert: LeatSourceTopicWaits
        # LeatSourceFails covers a source that does not reach Kafka at all.
        expr: >-
          max by (cluster, source, reason) (leat_source_waiting) == 1
          and on (cluster, source) max by (cluster, source) (leat_source_state{state="following"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Source {{ $labels.source }} cannot copy topics from Kafka. It waits for {{ $labels.reason }}.
          description: '"leat source show {{ $labels.source }}" has the details and the remedy for each topic.'

      - alert: LeatSourceFallsBehind
        # Set the limit well below what Kafka retains of a topic. A backlog that shrinks does not count.
        expr: >-
          max by (cluster, source, table) (leat_source_lag_offsets) > 100000
          and max by (cluster, source, table) (leat_source_lag_offsets)
          >= max by (cluster, source, table) (leat_source_lag_offsets offset 10m)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Topic {{ $labels.source }}.{{ $labels.table }} is {{ $value | humanize }} offsets behind Kafka, and does not catch up.
          description: The topic stops if unread records expire in Kafka. Resume the source, or raise Kafka's retention.

      - alert: LeatSinkWaits
        expr: max by (cluster, query, reason) (leat_query_waiting{reason="sink"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The sink of query {{ $labels.query }} has been waiting for 5 minutes.
          description: '"leat query show {{ $labels.query }}" has the error. The sink continues by itself once the cause is removed.'

  - name: leat-backups
    rules:
      - alert: LeatBackupIsOld
        # Only nodes with --backup-to have these metrics.
        expr: min by (cluster) (leat_backup_age_seconds) > 2 * max by (cluster) (leat_backup_every_seconds)
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: The scheduled backups of cluster {{ $labels.cluster }} are overdue.
          description: The log of a node has the reason, after "the scheduled backup has failed".

  # Only nodes with --tier-to have these metrics. See docs/operations/tiering.md.
  - name: leat-object-store
    rules:
      - alert: LeatObjectStoreIsDown
        expr: min by (cluster, instance) (leat_tier_up) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} cannot use the object store, so it cannot read old records.
          description: '"leat doctor" has the reason. Writes continue until the disks are full.'

      - alert: LeatRecordsDoNotMove
        expr: max by (cluster, instance) (leat_tier_blocked) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has not been able to move due records to the object store for 15 minutes.
          description: '"leat doctor" has the reason. Remove it before the disks are full.'

      - alert: LeatObjectIsLost
        # A sweep finds missing objects. Only a read finds one that is damaged and has its size.
        expr: >-
          max by (cluster) (leat_tier_missing_objects) > 0
          or max by (cluster) (increase(leat_tier_lost_reads_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: An object with old records of cluster {{ $labels.cluster }} is missing or damaged.
          description: '"leat doctor" or the log names it. See docs/operations/tiering.md, "Lost objects".'

      - alert: LeatSweepFails
        # A sweep that finds foreign objects finishes, but deletes nothing either.
        expr: max by (cluster) (leat_tier_sweep_failing) == 1 or max by (cluster) (leat_tier_foreign_objects) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.cluster }} cannot delete expired objects, so deleted records stay in the object store.
          description: '"leat doctor" has the reason. See docs/operations/tiering.md, "When objects are deleted".'

  - name: leat-transactions
    rules:
      - alert: LeatManyAbortedRanges
        expr: sum by (cluster, shard) (max by (cluster, shard, topic) (leat_shard_transaction_ranges)) > 16777216 / 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Shard {{ $labels.shard }} has used half of its ranges for aborted records, and refuses transactions at the limit.
          description: '"leat doctor" names the topic. See docs/transactions.md, "Free aborted ranges".'

      - alert: LeatTransactionStaysOpen
        expr: max by (cluster, topic) (leat_partition_withheld_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: An open transaction has held back the readers of topic {{ $labels.topic }} for {{ $value | humanizeDuration }}.
          description: '"leat doctor" names the transaction. See docs/transactions.md, "Find and abort a transaction".'

  - name: leat-queries
    rules:
      - alert: LeatQueryFailed
        expr: max by (cluster, query) (leat_query_failed) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Query {{ $labels.query }} has failed, or was paused after crashes.
          description: '"leat query show {{ $labels.query }}" has the error. The query does not continue by itself.'

      - alert: LeatQueryIsStuck
        # A query that is retried alternates between these reasons. The other reasons concern its inputs and sinks.
        expr: max by (cluster, query) (leat_query_waiting{reason=~"error|leader|start|stalled"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Query {{ $labels.query }} has made no progress for 10 minutes.
          description: '"leat query show {{ $labels.query }}" has the cause and the remedy.'

      - alert: LeatQueryFallsBehind
        # Set the limit to the delay that the readers of the results can accept.
        expr: >-
          max by (cluster, query) (leat_query_lag_seconds) > 300
          and max by (cluster, query) (leat_query_running) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Query {{ $labels.query }} is {{ $value | humanizeDuration }} behind its input.
          description: Unless it is new and reads a backlog, see "leat query show {{ $labels.query }}" and the load of its node.

      - alert: LeatQueryRowsAreOverdue
        expr: time() - min by (cluster, query) (leat_query_now_due_seconds) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Rows of query {{ $labels.query }} are {{ $value | humanizeDuration }} overdue, because its now() is held back.
          description: '"leat query show {{ $labels.query }}" says what holds it back.'

      - alert: LeatQueryStateNearLimit
        expr: max by (cluster, query) (leat_query_state_near_limit) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The state of query {{ $labels.query }} is near a limit at which the query fails.
          description: '"leat query show {{ $labels.query }}" names the limit. See docs/queries/state.md, "Limits".'

      - alert: LeatQueryLeavesOutRows
        # The second half covers a query that is less than an hour old.
        expr: >-
          max by (cluster, query, rows) (leat_query_rows_total{rows=~"late|late_windows|dead_lettered|failed_panes"})
          > max by (cluster, query, rows) (leat_query_rows_total offset 1h)
          or max by (cluster, query, rows) (leat_query_rows_total{rows=~"late|late_windows|dead_lettered|failed_panes"}) > 0
          unless max by (cluster, query, rows) (leat_query_rows_total offset 1h)
        labels: {severity: warning}
        annotations:
          summary: Query {{ $labels.query }} has left out rows in the last hour ({{ $labels.rows }}).
          description: '"leat query late {{ $labels.query }}" and "leat query dead-letters {{ $labels.query }}" show them.'

      - alert: LeatSinkSkipsRows
        # The second half covers a query that is less than an hour old.
        expr: >-
          max by (cluster, query) (leat_query_sink_skipped_total)
          > max by (cluster, query) (leat_query_sink_skipped_total offset 1h)
          or max by (cluster, query) (leat_query_sink_skipped_total) > 0
          unless max by (cluster, query) (leat_query_sink_skipped_total offset 1h)
        labels: {severity: warning}
        annotations:
          summary: The sink of query {{ $labels.query }} has skipped rows in the last hour.
          description: '"leat query show {{ $labels.query }}" has the number. See docs/queries/sinks.md for the rows that each sink skips.'

      - alert: LeatGroupFallsBehind
        # Set the limit well below what the topics retain.
        expr: >-
          max by (cluster, topic, group) (leat_group_lag) > 100000
          and max by (cluster, topic, group) (leat_group_lag)
          > max by (cluster, topic, group) (leat_group_lag offset 10m)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Consumer group {{ $labels.group }} is {{ $value | humanize }} records behind topic {{ $labels.topic }}, and falls further behind.
          description: Check that its consumers run, or add some. Delete the group if nobody uses it.

      - alert: LeatQueueSkipsJobs
        # The second half covers a queue that had skipped none an hour ago.
        expr: >-
          max by (cluster, topic, group) (leat_queue_skipped_total)
          > max by (cluster, topic, group) (leat_queue_skipped_total offset 1h)
          or max by (cluster, topic, group) (leat_queue_skipped_total) > 0
          unless max by (cluster, topic, group) (leat_queue_skipped_total offset 1h)
        labels: {severity: warning}
        annotations:
          summary: Jobs of queue {{ $labels.group }} were deleted from topic {{ $labels.topic }} in the last hour, before a worker had finished them.
          description: Check that its workers run, or raise the retention of the topic. Delete the group if nobody uses it.

  - name: leat-disks
    rules:
      - alert: LeatDiskIsFull
        expr: max by (cluster, node) (leat_node_disk_full) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Writes are refused, because the disk of node {{ $labels.node }} is full.
          description: Delete records, enlarge the disk, add a node, or set --tier-to. See docs/operations/capacity.md, "When a disk is full".

      - alert: LeatDiskFillsUp
        expr: min by (cluster, node) (predict_linear(leat_node_disk_free_bytes[1h], 4 * 3600)) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: At the present rate, the disk of node {{ $labels.node }} is full within four hours.
          description: Limit the retention of topics and results, or enlarge the disk. See docs/operations/capacity.md, "Disk and retention".

      - alert: LeatRecordsAreDamaged
        expr: max by (cluster, instance, shard) (leat_shard_damaged) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} has corrupt records in shard {{ $labels.shard }}, and cannot repair them.
          description: '"leat doctor" names the records. Start the other replicas or restore a backup, and check the disk.'

      - alert: LeatRecordsWereRepaired
        expr: >-
          max by (cluster, instance) (leat_shard_repaired > 0
          unless leat_shard_repaired == leat_shard_repaired offset 1d)
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has repaired corrupt records in the last day.
          description: Nothing is lost, but its disk or its memory corrupts data. Check both.

  - name: leat-nodes
    rules:
      - alert: LeatNodeIsDown
        expr: up{job="leat"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot scrape node {{ $labels.instance }}.
          description: If the node has stopped, the last line of its log says why. Otherwise check the network and the token for metrics.

      - alert: LeatNodeKeepsRestarting
        # A service manager restarts a node within seconds, which is too soon for LeatNodeIsDown.
        expr: changes(process_start_time_seconds{job="leat"}[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has restarted {{ $value }} times in the last hour.
          description: Its log says why it has ended. If the log has no reason, check whether the kernel has killed it for lack of memory.

      - alert: LeatClusterIsGone
        # Service discovery drops the target of a node that has died, and its series "up" with it.
        expr: >-
          max by (cluster) (last_over_time(leat_ready[1d]))
          unless on (cluster) (leat_ready or up{job="leat"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node of cluster {{ $labels.cluster }} reports to Prometheus any more.
          description: Check that the nodes run, and that Prometheus discovers them. The alert ends after a day.

      - alert: LeatMemberIsUnreachable
        expr: min by (cluster, node) (leat_node_reachable) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Member {{ $labels.node }} does not answer another member.
          description: Start it, or check the network between the raft ports. "leat doctor" says whether the cluster survives another loss.

      - alert: LeatNodeIsNotReady
        expr: min by (cluster, instance) (leat_ready) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} runs, but is not ready for clients.
          description: '"leat doctor" and GET /ready have the reason.'

      - alert: LeatReplicaDiverged
        expr: max by (cluster, node, shard) (leat_shard_diverged) == 1
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.node }} has stopped, because its state of shard {{ $labels.shard }} differs from the majority's.
          description: Check its memory, and replace the node. See docs/operations/recovery.md, "When a node does not start".

      - alert: LeatReplicaFallsBehind
        expr: >-
          max by (cluster, node, shard) (leat_shard_lag_entries) > 10000
          and max by (cluster, node, shard) (leat_shard_lag_entries)
          > max by (cluster, node, shard) (leat_shard_lag_entries offset 10m)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} is {{ $value | humanize }} raft entries behind in shard {{ $labels.shard }}, and falls further behind.
          description: Check its disk, memory and network. Do not restart another node.

      - alert: LeatDiskHangs
        expr: max by (cluster, instance) (leat_shard_unserved{reason="disk_hangs"}) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The disk of node {{ $labels.instance }} does not respond.
          description: The node refuses its clients. Its log names the file.

      - alert: LeatNodeIsCutOff
        expr: max by (cluster, instance) (leat_shard_unserved{reason="cut_off"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} cannot reach the leader of a shard.
          description: Check that the other members run, and the network between the raft ports in both directions.

      - alert: LeatShardHasNoLeader
        expr: max by (cluster, shard) (leat_shard_unserved{reason="no_leader"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Shard {{ $labels.shard }} has no leader, and accepts no writes.
          description: '"leat doctor" names the members that are missing.'

      - alert: LeatNodeStaysBehind
        expr: max by (cluster, instance) (leat_shard_unserved{reason="catching_up"}) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has been catching up for 30 minutes.
          description: Unless it is copying a large shard, check its disk, memory and network. Do not restart another node.

      - alert: LeatClockIsWrong
        # It fires well before a node without a cluster believes a jump, which it does after ten minutes.
        expr: max by (cluster, instance) (abs(leat_shard_log_time_offset_seconds)) > 5
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The clock of node {{ $labels.instance }} differs from log time by {{ $value | humanizeDuration }}.
          description: Correct the clock if it is wrong. Log time then returns to it by itself. See docs/operations/clocks.md.

      - alert: LeatCertificateExpires
        # If certificates are renewed automatically, set the limit below the time that they have left at their renewal.
        expr: min by (cluster, instance, certificate) (leat_certificate_expiry_seconds) < time() + 14 * 24 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The certificate "{{ $labels.certificate }}" of node {{ $labels.instance }} is valid until {{ $value | humanizeTimestamp }}.
          description: Replace its files, which needs no restart. If the node refuses the new ones, its log says why. See docs/operations/security.md, "Renew certificates".

      - alert: LeatReloadIsRefused
        expr: max by (cluster, instance, flag) (leat_reload_refused) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has refused the new files of --{{ $labels.flag }}.
          description: It still uses its old tokens or certificates, and may not start again. Its log says why. See docs/operations/security.md.
