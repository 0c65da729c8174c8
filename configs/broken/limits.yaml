# expect: 8:21 limits.keyBytes is 99999: allowed is a whole number from 1 to 65536 bytes
# expect: 8:40 limits.valueBytes is 104857600: allowed is a whole number from 1 to 8388608 bytes
cluster: broken
replicas:
  - { id: n1, peer: 127.0.0.1:7101, http: 127.0.0.1:8101, redis: 127.0.0.1:6101 }
  - { id: n2, peer: 127.0.0.1:7102, http: 127.0.0.1:8102, redis: 127.0.0.1:6102 }
  - { id: n3, peer: 127.0.0.1:7103, http: 127.0.0.1:8103, redis: 127.0.0.1:6103 }
limits: { keyBytes: 99999, valueBytes: 104857600 }
