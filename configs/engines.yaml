# yaml-language-server: $schema=./schema.json
#
# One keyspace per engine, none of which merges: what `kvorum report` compares. It assigns its own ports and directory.

cluster: engines
dataDir: ./data/engines

replicas:
  - { id: n1, region: eu, peer: 127.0.0.1:7151, http: 127.0.0.1:8151, redis: 127.0.0.1:6151 }
  - { id: n2, region: us, peer: 127.0.0.1:7152, http: 127.0.0.1:8152, redis: 127.0.0.1:6152 }
  - { id: n3, region: ap, peer: 127.0.0.1:7153, http: 127.0.0.1:8153, redis: 127.0.0.1:6153 }

keyspaces:
  default: { engine: raft }
  carts: { engine: causal, database: 16 }
  likes: { engine: lww, database: 17 }
  feed: { engine: semisync, database: 18, leader: n1, writeQuorum: 1 }

timing: { heartbeatMs: 50, electionTimeoutMs: [150, 300], gossipMs: 200 }
