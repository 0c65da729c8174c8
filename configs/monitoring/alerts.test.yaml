# promtool test rules alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - { series: 'up{job="kvorum", instance="n3:8101"}', values: '1 1 0x10' }
      - { series: 'kvorum_raft_has_leader{keyspace="default", replica="n1"}', values: '1 1 0x10' }
      - { series: 'kvorum_raft_has_leader{keyspace="other", replica="n1"}', values: '1x12' }
      - { series: 'kvorum_healthcheck{type="readiness", name="disk", replica="n1"}', values: '1x12' }
      - { series: 'kvorum_healthcheck{type="readiness", name="writes", replica="n1"}', values: '0x12' }
      - { series: 'kvorum_client_refused_total{code="disk_full", replica="n1", api="http"}', values: '0+30x30' }
      - { series: 'kvorum_client_refused_total{code="bad_request", replica="n2", api="http"}', values: '0+30x30' }
      - { series: 'kvorum_warning{name="slow_disk", replica="n2"}', values: '1x40' }
      - { series: 'kvorum_repair_groups{state="damaged", replica="n2"}', values: '1x12' }
      - { series: 'kvorum_repair_rebuilt_total{replica="n1"}', values: '0 0 1x10' }
      - { series: 'kvorum_archive_lag_seconds{target="/a", replica="n1"}', values: '300x12' }
      - { series: 'kvorum_archive_lag_seconds{target="/b", replica="n1"}', values: '300x12' }
      - { series: 'kvorum_archive_lag_seconds{target="/b", replica="n2"}', values: '20x12' }
    alert_rule_test:
      - eval_time: 4m
        alertname: KvorumArchiveBehind
        exp_alerts:
          - exp_labels: { severity: page, target: /a }
            exp_annotations:
              summary: 'Archive /a lacks the writes of the last minutes'
              action: 'kvorum doctor shows whether its archiver runs, and its error. If the archive is gone for good: kvorum archive forget'
      - eval_time: 3m
        alertname: KvorumCopyDamaged
        exp_alerts:
          - exp_labels: { severity: page, replica: n2, state: damaged }
            exp_annotations:
              summary: 'n2 has damaged data that is not being repaired'
              action: 'kvorum doctor says whether repair.auto is off, or no replica has a sound copy'
      - eval_time: 3m
        alertname: KvorumCopyRebuilt
        exp_alerts:
          - exp_labels: { severity: ticket, replica: n1 }
            exp_annotations:
              summary: 'n1 has lost data, and rebuilds it from other replicas'
              action: 'Check its disk. Its log has the cause (damage_found, replica_replaced)'
      - eval_time: 1m
        alertname: KvorumReplicaDown
        exp_alerts: []
      - eval_time: 3m
        alertname: KvorumReplicaDown
        exp_alerts:
          - exp_labels: { severity: page, job: kvorum, instance: 'n3:8101' }
            exp_annotations:
              summary: 'Replica n3:8101 does not answer'
              action: 'Start it, if need be with an empty disk: docs/repair.md#a-lost-disk'
      - eval_time: 3m
        alertname: KvorumNoLeader
        exp_alerts:
          - exp_labels: { severity: page, keyspace: default }
            exp_annotations:
              summary: 'A replica knows no leader of keyspace default: its clients cannot write'
              action: 'kvorum doctor says which replicas or links are missing'
      - eval_time: 3m
        alertname: KvorumNotReady
        exp_alerts:
          - exp_labels: { severity: page, replica: n1 }
            exp_annotations:
              summary: 'Replica n1 does not serve all requests'
              action: 'GET /readyz?verbose, or kvorum doctor'
      - eval_time: 10m
        alertname: KvorumWritesRefused
        exp_alerts:
          - exp_labels: { severity: page, replica: n1, code: disk_full }
            exp_annotations:
              summary: 'n1 refuses writes: disk_full'
              action: 'docs/errors.md has what each code means'
      - eval_time: 15m
        alertname: KvorumWarning
        exp_alerts:
          - exp_labels: { severity: ticket, name: slow_disk, replica: n2 }
            exp_annotations:
              summary: 'Replica n2: slow_disk'
              action: 'kvorum doctor says what to do'
