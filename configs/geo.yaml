# yaml-language-server: $schema=./schema.json
#
# Six replicas in three regions, HTTP on 8300 to 8305. Each partition has one copy per region, and every replica
# serves every key.
#   kvorum start configs/geo.yaml
#   curl -X PUT 'localhost:8300/kv/x?consistency=local_quorum' -H 'Content-Type: application/json' -d '{"value":"1"}'   # at once
#   curl -X PUT 'localhost:8300/kv/x?consistency=each_quorum' -H 'Content-Type: application/json' -d '{"value":"2"}'    # when all regions have it
#   curl localhost:8300/admin/regions
#   curl localhost:8300/admin/placement
# docs/placement.md explains placement, and docs/guarantees.md the consistency levels.

cluster: geo

# A separate directory, so that each example cluster keeps its own data.
dataDir: ./data/geo

replicas:
  - { id: us1, region: us-east, peer: 127.0.0.1:7300, http: 127.0.0.1:8300, redis: 127.0.0.1:6300 }
  - { id: us2, region: us-east, peer: 127.0.0.1:7301, http: 127.0.0.1:8301, redis: 127.0.0.1:6301 }
  - { id: eu1, region: eu-west, peer: 127.0.0.1:7302, http: 127.0.0.1:8302, redis: 127.0.0.1:6302 }
  - { id: eu2, region: eu-west, peer: 127.0.0.1:7303, http: 127.0.0.1:8303, redis: 127.0.0.1:6303 }
  - { id: ap1, region: ap-south, peer: 127.0.0.1:7304, http: 127.0.0.1:8304, redis: 127.0.0.1:6304 }
  - { id: ap2, region: ap-south, peer: 127.0.0.1:7305, http: 127.0.0.1:8305, redis: 127.0.0.1:6305 }

# `default` accepts writes in every region; in `orders`, a leader orders the writes of each partition.
keyspaces:
  default: { engine: lww, partitions: 64, replicasPerRegion: 1 }
  orders: { engine: raft, database: 16, partitions: 16, replicasPerRegion: 1, leaderRegion: eu-west }

# An artificial one-way delay, for a round trip of 40 ms between regions. Remove it in production.
network: { regionDelayMs: [20, 20] }

# Elections across regions take at least ten round trips.
timing: { heartbeatMs: 100, electionTimeoutMs: [500, 1000], diskStallMs: 3000, gossipMs: 500 }

# The partitions of a replica that has been unreachable for ten minutes are copied to the other replica of its region.
repair: { deadAfterMs: 600000 }
