# yaml-language-server: $schema=../schema.json
#
# Host 2 of three, one replica on each.
#   kvorum start configs/hosts/n2.yaml
# 192.0.2.1 to 192.0.2.3 are addresses for documentation: put those of your hosts. The three files differ in `local`
# alone, so one file on all hosts and `--replica n2` on this one does the same.

# The cluster name: equal on all hosts, and different from that of any other reachable cluster.
cluster: hosts

# The replica that this host runs.
local: [n2]

# The data path, relative to the working directory. For a service, use an absolute one such as /var/lib/kvorum.
dataDir: ./data/hosts

# This example has neither users nor encryption (docs/security.md): anyone who reaches one of the ports below can read and change
# everything. Kvorum therefore refuses addresses that other machines can reach, unless this confirms that the network
# is yours alone (a private subnet, a firewall, a tunnel).
insecureAllowRemote: true

# All replicas of the cluster. Where a host must bind another address than the others connect to, for example in a
# container, write both: peer: { listen: "*:7101", advertise: "192.0.2.1:7101" }
replicas:
  - { id: n1, peer: 192.0.2.1:7101, http: 192.0.2.1:8101, redis: 192.0.2.1:6101 }
  - { id: n2, peer: 192.0.2.2:7101, http: 192.0.2.2:8101, redis: 192.0.2.2:6101 }
  - { id: n3, peer: 192.0.2.3:7101, http: 192.0.2.3:8101, redis: 192.0.2.3:6101 }

keyspaces:
  default: { engine: raft, reads: linearizable }

# Timing for hosts in one data center. Across regions: heartbeatMs 150 and electionTimeoutMs [1000, 2000].
timing: { heartbeatMs: 50, electionTimeoutMs: [200, 400] }
