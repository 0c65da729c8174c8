# yaml-language-server: $schema=./schema.json
#
# The topology of the Raft key-value store: node1, node2 and node3, HTTP on 8080 to 8082.
#   kvorum start configs/raft.yaml
#   kvorum start configs/raft.yaml --replica node1      # one replica in this process; the others in two more

cluster: raft

# A separate directory, so that each example cluster keeps its own data.
dataDir: ./data/raft

replicas:
  - { id: node1, peer: 127.0.0.1:7080, http: 127.0.0.1:8080, redis: 127.0.0.1:6080 }
  - { id: node2, peer: 127.0.0.1:7081, http: 127.0.0.1:8081, redis: 127.0.0.1:6081 }
  - { id: node3, peer: 127.0.0.1:7082, http: 127.0.0.1:8082, redis: 127.0.0.1:6082 }

# Reads see every write that was acknowledged before they began. POST /admin/read-policy changes it at run time.
keyspaces:
  default: { engine: raft, reads: linearizable }

timing: { heartbeatMs: 50, electionTimeoutMs: [150, 300] }
