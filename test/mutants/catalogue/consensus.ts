import { directed, repeated, SLOW_DISKS } from '../directed.js';
import type { Mutant } from '../mutant.js';

/** Elections, replication and commits. */
export const CONSENSUS_MUTANTS: readonly Mutant[] = [
  {
    name: 'quorum-is-half',
    title: 'a quorum is half of the voters',
    rule: 'C5',
    edits: [
      {
        file: 'src/engines/raft/quorum.js',
        find: '    return Math.floor(voters.length / 2) + 1;',
        replace: '    return Math.max(1, Math.floor(voters.length / 2));',
      },
    ],
  },
  {
    name: 'vote-without-log-check',
    title: 'votes are given to candidates with older logs',
    rule: 'Raft paper §5.4.1',
    edits: [
      {
        file: 'src/engines/raft/election.js',
        find: '    return message.lastTerm > lastTerm || (message.lastTerm === lastTerm && message.lastIndex >= lastIndex);',
        replace: '    return message.lastTerm >= 0 && lastTerm >= 0 && lastIndex >= 0;',
      },
    ],
  },
  {
    name: 'longer-log-wins',
    title: 'votes compare the length of logs before their terms',
    rule: 'Raft paper §5.4.1',
    plan: directed([['longest-log-returns', { entries: 8 }]], { everyMs: 1500 }),
    edits: [
      {
        file: 'src/engines/raft/election.js',
        find: '    return message.lastTerm > lastTerm || (message.lastTerm === lastTerm && message.lastIndex >= lastIndex);',
        replace:
          '    return message.lastIndex > lastIndex || (message.lastIndex === lastIndex && message.lastTerm >= lastTerm);',
      },
    ],
  },
  {
    name: 'two-votes-in-a-term',
    title: 'a member grants several votes in one term',
    rule: 'Raft paper §5.2',
    edits: [
      {
        file: 'src/engines/raft/election.js',
        find: '    return state.vote === message.from || (state.vote === null && state.leader === null);',
        replace: '    return state.leader === null && state.vote !== state.self;',
      },
      {
        file: 'src/engines/raft/election.js',
        find: `            assert(state.vote === null, 'one vote per term');`,
        replace: '',
      },
    ],
  },
  {
    name: 'no-previous-term-check',
    title: 'appends follow whatever entry is there',
    rule: 'Raft paper §5.3',
    edits: [
      {
        file: 'src/engines/raft/follower.js',
        find: '    if (state.log.termOf(message.prevIndex) !== message.prevTerm) {',
        replace: '    if (state.log.termOf(message.prevIndex) === null) {',
      },
    ],
  },
  {
    name: 'heartbeat-commit-not-capped',
    title: 'heartbeats carry the commit index to followers that may not match',
    rule: 'C3',
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: '        const commit = acknowledgedCommit(state, progress);',
        replace: '        const commit = state.commit;',
      },
      {
        file: 'src/engines/raft/follower.js',
        find: '        if (message.commit > state.log.lastIndex) {',
        replace: '        if (message.commit < 0) {',
      },
      {
        file: 'src/engines/raft/follower.js',
        find: '        commitTo(state, message.commit);',
        replace: '        commitTo(state, Math.min(message.commit, state.log.lastIndex));',
      },
    ],
  },
  {
    name: 'truncation-without-conflict',
    title: 'a follower truncates what it holds already',
    rule: 'A1',
    plan: directed([['storm', { kind: 'duplicates', durationMs: 1000 }]], { ...SLOW_DISKS, clients: 8 }),
    edits: [
      {
        file: 'src/engines/raft/follower.js',
        find: '        if (term !== entry.term) {',
        replace: '        if (entry.index > state.commit) {',
      },
    ],
  },
  {
    name: 'old-term-committed-by-counting',
    title: 'entries of older terms are committed by counting',
    rule: 'C1',
    plan: directed(repeated(3, ['crash-leader', { when: 'committed', delayMs: 0, restartMs: 20 }]), {
      ...SLOW_DISKS,
      clients: 6,
      everyMs: 500,
      knobs: { engineLimits: { appendEntries: 1, inflightMessages: 1 } },
    }),
    edits: [
      {
        file: 'src/engines/raft/commit.js',
        find: '    if (reached <= state.commit || state.log.termOf(reached) !== state.term)',
        replace: '    if (reached <= state.commit)',
      },
    ],
  },
  {
    name: 'pre-vote-moves-the-term',
    title: 'a pre-vote request changes the term of its receiver',
    rule: 'E1',
    by: ['liveness'],
    edits: [
      {
        file: 'src/engines/raft/receive.js',
        find: `            if (!message.preVote)
                becomeFollower(state, message.term, null, true);`,
        replace: '            becomeFollower(state, message.term, null, true);',
      },
    ],
  },
  {
    name: 'votes-of-older-terms-count',
    title: 'late answers to an earlier candidacy are counted',
    rule: 'E7',
    test: 'test/unit/engines/raft/election.test.ts',
    edits: [
      {
        file: 'src/engines/raft/election.js',
        find: `    else if (state.role !== 'candidate' || message.term !== state.term)`,
        replace: `    else if (state.role !== 'candidate')`,
      },
      {
        file: 'src/engines/raft/receive.js',
        find: `            if (message.preVote && !message.granted)
                onVoteResponse(state, message);`,
        replace: `            if ((message.preVote && !message.granted) || (!message.preVote && message.granted))
                onVoteResponse(state, message);`,
      },
    ],
  },
  {
    name: 'no-noop',
    title: 'a leader appends nothing when its term begins',
    rule: 'C1',
    edits: [
      {
        file: 'src/engines/raft/role.js',
        find: `    appendOwn(state, 'noop', payload);`,
        replace: '',
      },
    ],
  },
  {
    name: 'foreign-acknowledgement-counts',
    title: 'an acknowledgement counts up to the end of the request, whatever was rejected',
    rule: 'A3',
    edits: [
      {
        file: 'src/engines/raft/replication.js',
        find: `    if (message.rejected)
        onRejected(state, progress, message);`,
        replace: `    if (message.rejected && message.index > state.log.lastIndex)
        onRejected(state, progress, message);`,
      },
    ],
  },
  {
    name: 'commit-beyond-match',
    title: "a follower commits up to the end of its log, whatever of it is known to be the leader's",
    rule: 'C2',
    test: 'test/unit/engines/raft/commit.test.ts',
    edits: [
      {
        file: 'src/engines/raft/follower.js',
        find: 'commitTo(state, Math.min(message.commit, matched));',
        replace: 'commitTo(state, Math.min(message.commit, state.log.lastIndex));',
      },
    ],
  },
  {
    name: 'lost-history-unnoticed',
    title: 'a follower does not compare what it knows to be committed with what the leader has there',
    rule: 'Raft paper §5.4.3',
    test: 'test/unit/engines/raft/lost-history.test.ts',
    edits: [
      {
        file: 'src/engines/raft/follower.js',
        find: 'message.prevIndex <= state.commit ? contradiction(state, message) : null;',
        replace: 'message.prevIndex < 0 ? contradiction(state, message) : null;',
      },
    ],
  },
  {
    name: 'equal-terms-are-equal-logs',
    title: 'logs are compared by their terms, whatever the ids of these terms',
    rule: 'C4',
    test: 'test/unit/engines/log/comparison.test.ts',
    edits: [
      {
        file: 'src/engines/log/comparison.js',
        find: 'return other.id !== start.id || other.index !== start.index;',
        replace: 'return other.index !== start.index;',
      },
    ],
  },
  {
    name: 'deposed-leader-stops-majority',
    title: 'a member stops on the word of a leader that no quorum has confirmed',
    rule: 'C4',
    test: 'test/unit/replica/groups/ordered/log-check.test.ts',
    edits: [
      {
        file: 'src/replica/groups/ordered/log-check.js',
        find: 'options.confirm(() => this.#onConfirmed(request));',
        replace: 'this.#onConfirmed(request);',
      },
    ],
  },
  {
    name: 'rolled-back-member-votes',
    title: 'a member with a rolled back data directory goes on voting, although others remember what it acknowledged',
    rule: 'C4',
    test: 'test/unit/engines/raft/lost-history.test.ts',
    edits: [
      {
        file: 'src/engines/raft/lost-history.js',
        find: 'return acknowledged > state.log.lastIndex &&',
        replace: 'return acknowledged > Number.MAX_SAFE_INTEGER &&',
      },
    ],
  },
  {
    name: 'quiescent-without-links',
    title: 'members of a quiescent group do not notice that others are gone',
    rule: 'E12',
    // Every request wakes the group: the simulator's clients only wait longer.
    test: 'test/unit/engines/raft/quiescence.test.ts',
    edits: [
      {
        file: 'src/engines/raft/quiescence.js',
        find: `            return state.role === 'leader' ? !state.progress.has(event.peer) : state.leader !== event.peer;`,
        replace: '            return true;',
      },
    ],
  },
];
