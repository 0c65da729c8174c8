title: A disk is lost
summary: An empty replica comes back under its name, and no acknowledged write is lost.
needs: { replicas: 3 }
setup: [quorum 1, lead n1]
steps:
  - expect: n1 leads, and acknowledges a write once a majority has it on disk.
    actions:
      - { put: balance, value: '100', in: raft, at: n1, by: Ann }
  - expect: n1 loses its disk, and with it its data and its votes. The others elect a leader and go on.
    actions:
      - { do: wipe n1 }
      - { leader: raft, not: [n1] }
      - { put: bonus, value: '5', in: raft, at: n2, by: Bob }
  - expect: n1 starts empty. The others retire its old disk by consensus, and it votes only after it has caught up.
    actions:
      - { do: restart n1 }
      - { repaired: n1 }
  - expect: n1 has both writes, and can lead again.
    actions:
      - { do: lead n1 raft }
      - { get: balance, in: raft, at: n1, by: Ann, returns: '100' }
      - { agree: bonus, in: raft, on: '5' }
      - { verdict: linearizable, in: raft }
