# yaml-language-server: $schema=./schema.json
#
# A key-value store that takes writes on every replica: A, B and C, HTTP on 8000 to 8002.
#   kvorum start configs/lww.yaml
#   kvorum start configs/lww.yaml --replica A      # one replica in this process; the others in two more
# Each replica serves reads and writes even when isolated. Anti-entropy exchanges the writes once replicas reconnect;
# of two writes to one key, the later (by Lamport clock) wins everywhere.

cluster: lww

# A separate directory, so that each example cluster keeps its own data.
dataDir: ./data/lww

replicas:
  - { id: A, peer: 127.0.0.1:7000, http: 127.0.0.1:8000, redis: 127.0.0.1:6000 }
  - { id: B, peer: 127.0.0.1:7001, http: 127.0.0.1:8001, redis: 127.0.0.1:6001 }
  - { id: C, peer: 127.0.0.1:7002, http: 127.0.0.1:8002, redis: 127.0.0.1:6002 }

# With `writes: one`, a write is acknowledged once it is on one disk; ?consistency=quorum asks for more.
keyspaces:
  default: { engine: lww, reads: session, writes: one }

# Each replica runs an anti-entropy round with one other member about five times a second.
timing: { gossipMs: 200 }
