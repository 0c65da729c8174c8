title: A causal read waits for its cause
summary: A session token keeps a client from going back in time.
needs: { replicas: 3 }
steps:
  - expect: n3 is cut off, and Ann asks a question at n1. Cem has seen nothing yet, so n3 answers him from its old state.
    actions:
      - { do: partition n3 }
      - { put: question, value: lunch?, in: causal, at: n1, by: Ann }
      - { get: question, in: causal, at: n3, by: Cem, returns: null }
  - expect: Bob reads the question at n2 and answers it, so his answer depends on the question.
    actions:
      - { get: question, in: causal, at: n2, by: Bob, returns: lunch? }
      - { put: answer, value: at noon, in: causal, at: n2, by: Bob }
  - expect: Bob moves to n3. His session token names writes that n3 lacks, so his read waits until the network heals.
    actions:
      - { get: question, in: causal, at: n3, by: Bob, returns: lunch?, meanwhile: heal }
      - { get: answer, in: causal, at: n3, by: Bob, returns: at noon }
  - expect: No client saw an effect without its cause. Cem's stale read shows that this is weaker than linearizability.
    actions:
      - { verdict: causal, in: causal }
      - { verdict: linearizable, in: causal, finds: stale read }
