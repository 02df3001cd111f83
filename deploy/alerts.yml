# Alerting rules for Prometheus. docs/sources.md, "Watching a source", says what to do about those for sources.
# Every node reports every source, so the rules take the maximum or the minimum over the nodes of a cluster.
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
        # Tables of Postgres wait for their turn too, but their source is then "copying".
        expr: >-
          max by (cluster, source) (leat_source_tables{state="waiting"}) > 0
          and max by (cluster, source) (leat_source_state{state="following"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Source {{ $labels.source }} cannot copy {{ $value }} of its topics from Kafka.
          description: '"leat source show {{ $labels.source }}" says whether the registry, a broker or a shard is down.'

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

  - name: leat-transactions
    rules:
      - alert: LeatManyAbortedRanges
        expr: sum by (cluster, shard) (max by (cluster, shard, topic) (leat_shard_transaction_ranges)) > 16777216 / 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Shard {{ $labels.shard }} has used half of its ranges for aborted records, and refuses transactions at the limit.
          description: '"leat doctor" names the topic. See docs/transactions.md, "Free aborted ranges".'

  - name: leat-nodes
    rules:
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
