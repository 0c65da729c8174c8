title: The write quorum is raised
summary: Slower writes buy semisync a failover without its region.
needs: { regions: { eu: 2, us: 2, ap: 1 } }
setup: [quorum 1, lead n1, delay eu 50]
steps:
  - expect: With a write quorum of one follower, n1 waits only for its neighbour n2. The write need not have left eu.
    actions:
      - { put: order, value: paid, in: semisync, at: n1, times: 20 }
  - expect: With a write quorum of two, each write also waits for a follower in another region, a round trip of 120 ms away.
    actions:
      - { do: quorum 2 }
      - { put: invoice, value: sent, in: semisync, at: n1, times: 20, slower_than: order }
  - expect: >-
      eu is cut off. n1 no longer reaches its write quorum. Any three replicas now hold every acknowledged write, so the
      other regions promote a successor.
    actions:
      - { do: partition eu }
      - { put: refund, value: sent, in: semisync, at: n1, fails: true }
      - { leader: semisync, not: [n1, n2] }
      - { get: invoice, in: semisync, at: n3, times: 20, returns: sent }
  - expect: The network heals, and the write quorum returns to one.
    actions:
      - { do: heal }
      - { do: quorum 1 }
      - { agree: invoice-20, in: semisync, on: sent }
