# One topology for all containers: each replica has the name of its container (compose.yaml).
cluster: shop
# The replicas share their ports, so each container selects its own with --replica.
local: []
# Who reaches these ports can read and write everything: they stay within the network of the containers.
insecureAllowRemote: true
replicas:
  - id: kv-0
    peer: { listen: '*:7101', advertise: 'kv-0.kv:7101' }
    http: { listen: '*:8101', advertise: 'kv-0.kv:8101' }
    redis: { listen: '*:6101', advertise: 'kv-0.kv:6101' }
  - id: kv-1
    peer: { listen: '*:7101', advertise: 'kv-1.kv:7101' }
    http: { listen: '*:8101', advertise: 'kv-1.kv:8101' }
    redis: { listen: '*:6101', advertise: 'kv-1.kv:6101' }
  - id: kv-2
    peer: { listen: '*:7101', advertise: 'kv-2.kv:7101' }
    http: { listen: '*:8101', advertise: 'kv-2.kv:8101' }
    redis: { listen: '*:6101', advertise: 'kv-2.kv:6101' }
keyspaces:
  default: { engine: raft }
