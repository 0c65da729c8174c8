# yaml-language-server: $schema=./schema.json
#
# Three replicas on this machine, in one process: what `npm start` runs.
#   kvorum start configs/local.yaml
# Every option is described in docs/configuration.md; `kvorum config explain configs/local.yaml` shows them all.

# The cluster name. Replicas refuse peers and data directories of another cluster.
cluster: local

# The parent of the replicas' data directories, relative to the working directory of the process.
dataDir: ./data

# peer: for the other replicas; http and redis: for clients. Only this machine can reach 127.0.0.1.
replicas:
  - { id: n1, region: eu, peer: 127.0.0.1:7101, http: 127.0.0.1:8101, redis: 127.0.0.1:6101 }
  - { id: n2, region: us, peer: 127.0.0.1:7102, http: 127.0.0.1:8102, redis: 127.0.0.1:6102 }
  - { id: n3, region: ap, peer: 127.0.0.1:7103, http: 127.0.0.1:8103, redis: 127.0.0.1:6103 }

# `default` answers at /kv/… and as Redis database 0. Databases 1 to 15 are like it, so the others have higher numbers.
keyspaces:
  default: { engine: raft, reads: linearizable } # reads: linearizable | lease | stale
  # Every replica accepts writes, even when isolated, and counters, hashes and sets merge (docs/regions.md).
  # switchedFrom is only for data that was written without merging; a new keyspace needs none.
  carts: { engine: causal, database: 16, conflicts: merge, switchedFrom: lww } # conflicts: lww | siblings | merge
  likes: { engine: lww, database: 17, conflicts: merge } # conflicts: lww | merge
  # n1 leads, and acknowledges a write once writeQuorum followers have fsynced it.
  feed: { engine: semisync, database: 18, leader: n1, writeQuorum: 1 }

# A heartbeat every 50 ms; a replica without a message for 150 to 300 ms starts an election.
timing: { heartbeatMs: 50, electionTimeoutMs: [150, 300], gossipMs: 200 }

# Size limits of keys and values.
limits: { keyBytes: 65536, valueBytes: 8388608 }
