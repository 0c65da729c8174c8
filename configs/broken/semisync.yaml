# expect: 18:91 replicas.n2.delayMs is [50, 5]: the minimum is above the maximum; write [5, 50]
# expect: 18:91 warning: messages to n2 are delayed on purpose (delayMs): for tests and demonstrations only
# expect: 22:39 keyspaces.default.reads is "linearizable": with the engine semisync allowed is one of leader, strong, follower; write strong
# expect: 22:61 keyspaces.default.leader is "n6", which is no replica of this topology: those are n1, n2, n3, n4
# expect: 22:78 keyspaces.default.writeQuorum is 4, and there are 3 followers: the leader is not counted; write 3 or less
# expect: 22:91 keyspaces.default.maxLagMs is 60 and timing.heartbeatMs is 50 (the default): a follower that is idle would not count as available between two heartbeats; write maxLagMs: 100 or more
# expect: 23:33 keyspaces.a.reads is "stale": with the engine semisync allowed is one of leader, strong, follower; write follower
# expect: 23:48 keyspaces.a.leader is "n5", which is no replica of this topology: those are n1, n2, n3, n4
# expect: 23:65 keyspaces.a.writeQuorum is 0: an acknowledged write would be on the disk of the leader only; write 1, or accept it with allowAsync: true
# expect: 24:34 keyspaces.b.writes is "all", but with the engine semisync writeQuorum sets how many followers must acknowledge a write: leave it out
# expect: 24:50 keyspaces.b.conflicts is "lww", but with the engine semisync all writes have one order, nothing conflicts: leave it out
# expect: 24:68 keyspaces.b.conflictLog is 10, but with the engine semisync all writes have one order, nothing conflicts: leave it out
# expect: 24:83 keyspaces.b.forwardTo is "n1", but with the engine semisync the leader serves all requests: leave it out
# expect: 24:98 keyspaces.b.promotion is "never": allowed is one of auto, manual
cluster: broken
replicas:
  - { id: n1, peer: 127.0.0.1:7101, http: 127.0.0.1:8101, redis: 127.0.0.1:6101 }
  - { id: n2, peer: 127.0.0.1:7102, http: 127.0.0.1:8102, redis: 127.0.0.1:6102, delayMs: [50, 5] }
  - { id: n3, peer: 127.0.0.1:7103, redis: 127.0.0.1:6103 }
  - { id: n4, peer: 127.0.0.1:7104 }
keyspaces:
  default: { engine: semisync, reads: linearizable, leader: n6, writeQuorum: 4, maxLagMs: 60 }
  a: { engine: semisync, reads: stale, leader: n5, writeQuorum: 0 }
  b: { engine: semisync, writes: all, conflicts: lww, conflictLog: 10, forwardTo: n1, promotion: never }
