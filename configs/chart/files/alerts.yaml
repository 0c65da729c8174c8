# Alerts for Prometheus. Severity `page`: an operator must act now; `ticket`: within a day. `promtool test rules alerts.test.yaml` tries them.
groups:
  - name: kvorum
    rules:
      - alert: KvorumReplicaDown
        expr: up{job="kvorum"} == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'Replica {{ $labels.instance }} does not answer'
          action: 'Start it, if need be with an empty disk: docs/repair.md#a-lost-disk'
      - alert: KvorumNoLeader
        expr: min by (keyspace) (kvorum_raft_has_leader) == 0 or min by (keyspace) (kvorum_semisync_has_leader) == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: 'A replica knows no leader of keyspace {{ $labels.keyspace }}: its clients cannot write'
          action: 'kvorum doctor says which replicas or links are missing'
      - alert: KvorumNotReady
        expr: min by (replica) (kvorum_healthcheck{type="readiness"}) == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: 'Replica {{ $labels.replica }} does not serve all requests'
          action: 'GET /readyz?verbose, or kvorum doctor'
      - alert: KvorumOutcomesUnknown
        expr: sum by (replica) (rate(kvorum_client_requests_total{outcome="unknown"}[5m])) > 0.1
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'Clients of {{ $labels.replica }} do not learn whether their writes were done'
          action: 'Look for a leader that changes, a slow disk or a link that is lost: kvorum doctor'
      - alert: KvorumWritesRefused
        expr: sum by (replica, code) (rate(kvorum_client_refused_total{code=~"disk_full|memory_full|not_enough_replicas|busy"}[5m])) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.replica }} refuses writes: {{ $labels.code }}'
          action: 'docs/errors.md has what each code means'
      - alert: KvorumDataDiffers
        expr: increase(kvorum_integrity_mismatch_total[1h]) > 0
        labels: { severity: page }
        annotations:
          summary: 'Replicas hold different data of keyspace {{ $labels.keyspace }} at the same position'
          action: 'A disk or memory is faulty, and no majority tells whose. The log names the replicas (integrity_mismatch); see docs/repair.md#copies-that-differ'
      - alert: KvorumCopyDamaged
        expr: kvorum_repair_groups{state="damaged"} > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.replica }} has damaged data that is not being repaired'
          action: 'kvorum doctor says whether repair.auto is off, or no replica has a sound copy'
      - alert: KvorumArchiveBehind
        expr: min by (target) (kvorum_archive_lag_seconds) > 120
        for: 3m
        labels: { severity: page }
        annotations:
          summary: 'Archive {{ $labels.target }} lacks the writes of the last minutes'
          action: 'kvorum doctor shows whether its archiver runs, and its error. If the archive is gone for good: kvorum archive forget'
      - alert: KvorumCopyRebuilt
        expr: increase(kvorum_repair_rebuilt_total[1h]) > 0 or kvorum_repair_groups{state="rebuilding"} > 0
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.replica }} has lost data, and rebuilds it from other replicas'
          action: 'Check its disk. Its log has the cause (damage_found, replica_replaced)'
      - alert: KvorumWarning
        expr: kvorum_warning == 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: 'Replica {{ $labels.replica }}: {{ $labels.name }}'
          action: 'kvorum doctor says what to do'
      - alert: KvorumFollowerBehind
        expr: max by (keyspace, peer) (kvorum_raft_progress_lag_entries) > 10000
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.peer }} lacks {{ $value }} entries of keyspace {{ $labels.keyspace }}'
          action: 'Its disk, processor or link is too slow for the writes'
      - alert: KvorumLeaderChanges
        expr: max by (keyspace) (increase(kvorum_raft_leader_changes_total[15m])) > 5
        labels: { severity: ticket }
        annotations:
          summary: 'The leader of keyspace {{ $labels.keyspace }} changed {{ $value }} times in 15 minutes'
          action: 'Slow disks and overloaded machines do this: compare timing.electionTimeoutMs with kvorum_wal_fsync_duration_seconds'
      - alert: KvorumCheckpointsFail
        expr: increase(kvorum_checkpoints_total{result="failed"}[1h]) > 0
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.replica }} cannot write checkpoints, so its log grows'
          action: 'Its log has the reason'
      - alert: KvorumFailoverLost
        expr: increase(kvorum_failover_discarded_total[1h]) > 0
        labels: { severity: ticket }
        annotations:
          summary: 'A failover of keyspace {{ $labels.keyspace }} rolled back writes'
          action: 'kvorum failovers shows them'
