title: Likes in a partition
summary: Last-writer-wins loses some; a merging keyspace counts all.
needs: { replicas: 3 }
steps:
  - expect: A post has 10 likes in two keyspaces. In one the last writer wins, and the other merges.
    actions:
      - { count: likes, in: lww, at: n1, by: Ann, times: 10 }
      - { count: likes, in: merge, at: n1, by: Ann, times: 10 }
      - { agree: likes, in: lww, on: '10' }
      - { agree: likes, in: merge, on: '10' }
  - expect: n1 is cut off. Each side counts 20 more likes, and sees only its own.
    actions:
      - { do: partition n1 }
      - { count: likes, in: lww, at: n1, by: Ann, times: 20 }
      - { count: likes, in: lww, at: n3, by: Bob, times: 20 }
      - { count: likes, in: merge, at: n1, by: Ann, times: 20 }
      - { count: likes, in: merge, at: n3, by: Bob, times: 20 }
  - expect: The network heals. Last-writer-wins keeps the total of one side, so 20 of the 50 likes are lost.
    actions:
      - { do: heal }
      - { agree: likes, in: lww, on: '30' }
  - expect: The merging keyspace adds up the increments of both sides, each exactly once.
    actions:
      - { agree: likes, in: merge, on: '50' }
