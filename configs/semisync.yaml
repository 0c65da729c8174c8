# yaml-language-server: $schema=./schema.json
#
# One leader and five followers, HTTP on 8200 to 8205: a write is acknowledged once a write quorum has fsynced it.
#   kvorum start configs/semisync.yaml
#   kvorum --node http://127.0.0.1:8200 quorum 3      # from now on three of five
# Followers forward writes to the leader. If it fails, a follower is promoted once enough members are reachable to
# include every acknowledged write: all five with a write quorum of 1, any four with 2 or more.

cluster: semisync

# A separate directory, so that each example cluster keeps its own data.
dataDir: ./data/semisync

# Each message to a follower is delayed by 5 to 50 ms, to demonstrate a slow network. Remove delayMs in production.
replicas:
  - { id: leader, peer: 127.0.0.1:7200, http: 127.0.0.1:8200, redis: 127.0.0.1:6200 }
  - { id: follower1, peer: 127.0.0.1:7201, http: 127.0.0.1:8201, redis: 127.0.0.1:6201, delayMs: [5, 50] }
  - { id: follower2, peer: 127.0.0.1:7202, http: 127.0.0.1:8202, redis: 127.0.0.1:6202, delayMs: [5, 50] }
  - { id: follower3, peer: 127.0.0.1:7203, http: 127.0.0.1:8203, redis: 127.0.0.1:6203, delayMs: [5, 50] }
  - { id: follower4, peer: 127.0.0.1:7204, http: 127.0.0.1:8204, redis: 127.0.0.1:6204, delayMs: [5, 50] }
  - { id: follower5, peer: 127.0.0.1:7205, http: 127.0.0.1:8205, redis: 127.0.0.1:6205, delayMs: [5, 50] }

# writeQuorum counts followers, not the leader. POST /admin/quorum changes it at run time.
keyspaces:
  default: { engine: semisync, leader: leader, writeQuorum: 1, promotion: auto, maxLagMs: 3000 }

# Heartbeats share the slow links with the writes, so they are kept infrequent.
timing: { heartbeatMs: 500, electionTimeoutMs: [2000, 4000], diskStallMs: 5000 }

# The same seed draws the same delays in every run.
network: { delaySeed: 1 }
