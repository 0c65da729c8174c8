# yaml-language-server: $schema=./schema.json
#
# A causally consistent key-value store: r1, r2 and r3, HTTP on 8090 to 8092.
#   kvorum start configs/causal.yaml
#   kvorum start configs/causal.yaml --replica r1      # one replica in this process; the others in two more
# Every replica accepts writes, and shows a write only after everything its author had seen. A client that sends back
# its causal metadata (or X-Kvorum-Session) gets session guarantees on any replica.

cluster: causal

# A separate directory, so that each example cluster keeps its own data.
dataDir: ./data/causal

replicas:
  - { id: r1, peer: 127.0.0.1:7090, http: 127.0.0.1:8090, redis: 127.0.0.1:6090 }
  - { id: r2, peer: 127.0.0.1:7091, http: 127.0.0.1:8091, redis: 127.0.0.1:6091 }
  - { id: r3, peer: 127.0.0.1:7092, http: 127.0.0.1:8092, redis: 127.0.0.1:6092 }

# conflicts: siblings would keep concurrent values until a client that has seen them writes one value.
keyspaces:
  default: { engine: causal, conflicts: lww }

timing: { gossipMs: 200 }

# The time a request waits for the writes in its session token. The key that signs tokens is derived from the cluster
# name; with untrusted clients, set KVORUM_SESSION_KEY.
session: { waitMs: 1000 }
