title: A bit flips
summary: A replica finds damage in its own files, and copies the data back from a peer.
needs: { replicas: 3 }
setup: [quorum 1, lead n1]
steps:
  - expect: n1 leads, and stores twenty keys.
    actions:
      - { put: item, value: intact, in: raft, at: n1, by: Ann, times: 20 }
  - expect: One bit flips in a table on the disk of n1. Every block has a checksum, so no client gets a wrong value.
    actions:
      - { do: corrupt n1 }
      - { get: item, in: raft, at: n1, by: Bob, returns: intact, times: 20 }
  - expect: The scrubber of n1 finds the damage, unless a read already has. n1 hands over its leadership, sets the files aside, and is rebuilt.
    actions:
      - { repaired: n1 }
  - expect: All copies are whole again.
    actions:
      - { agree: item-7, in: raft, on: intact }
      - { verdict: linearizable, in: raft }
