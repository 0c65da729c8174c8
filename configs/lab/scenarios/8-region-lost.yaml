title: A region is lost
summary: Two of five replicas die at once, with both leaders.
needs: { regions: { eu: 2, us: 2, ap: 1 } }
setup: [quorum 1, lead n1]
steps:
  - expect: Both leaders are in eu. Each acknowledges a write, and then the whole region dies.
    actions:
      - { put: order, value: paid, in: raft, at: n1, by: Ann }
      - { put: order, value: paid, in: semisync, at: n1, by: Ann }
      - { do: kill eu }
  - expect: Raft's majority always reached beyond eu. The three survivors elect a leader that has the write.
    actions:
      - { leader: raft, not: [n1, n2] }
      - { get: order, in: raft, at: n3, by: Bob, returns: paid }
      - { put: order, value: shipped, in: raft, at: n5, by: Bob }
  - expect: The leaderless engines have nobody to elect, and never stopped.
    actions:
      - { put: order, value: shipped, in: causal, at: n3, by: Bob }
      - { put: order, value: shipped, in: lww, at: n5, by: Bob }
  - expect: With a write quorum of one, an acknowledged semisync write may exist only in eu. Semisync stops rather than lose it.
    actions:
      - { put: invoice, value: sent, in: semisync, at: n3, by: Bob, fails: true }
  - expect: The region returns with its disks. Semisync resumes with its write, and eu catches up on the others.
    actions:
      - { do: restart eu }
      - { agree: order, in: semisync, on: paid }
      - { agree: order, in: raft, on: shipped }
      - { agree: order, in: causal, on: shipped }
      - { agree: order, in: lww, on: shipped }
      - { verdict: linearizable, in: raft }
