title: A replica catches up by gossip
summary: A stopped replica gets the writes it missed, even with their origin dead.
needs: { replicas: 3 }
steps:
  - expect: n3 is killed. The lww keyspace needs no quorum, so n1 takes 50 writes and pushes them to the others.
    actions:
      - { do: kill n3 }
      - { put: like, value: 'yes', in: lww, at: n1, times: 50 }
      - { get: like, in: lww, at: n2, times: 50, returns: 'yes' }
  - expect: n1, the origin of those writes, is killed too. Nobody will push them again.
    actions:
      - { do: kill n1 }
  - expect: n3 restarts, exchanges version vectors with a peer, and pulls what it lacks.
    actions:
      - { do: restart n3 }
      - { get: like, in: lww, at: n3, times: 50, returns: 'yes' }
  - expect: n1 restarts, and all replicas agree.
    actions:
      - { do: restart n1 }
      - { agree: like-50, in: lww, on: 'yes' }
