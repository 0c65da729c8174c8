import { directed, READERS, repeated, SLOW_DISKS } from '../directed.js';
import type { Mutant } from '../mutant.js';

/** Reads and leases. */
export const READ_MUTANTS: readonly Mutant[] = [
  {
    name: 'local-reads',
    title: 'the leader answers reads without asking anybody',
    rule: 'L1',
    plan: directed(repeated(2, 'stale-answers'), READERS),
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: `    if (lease && leaseValid(state))
        answer(state, read, state.commit, true);`,
        replace: `    if (lease || state.role === 'leader')
        answer(state, read, state.commit, false);`,
      },
    ],
  },
  {
    name: 'read-before-own-term',
    title: 'a new leader answers reads before it has committed anything',
    rule: 'L1',
    plan: directed(repeated(4, ['crash-leader', { when: 'committed', delayMs: 0, restartMs: 20 }]), {
      ...SLOW_DISKS,
      clients: 12,
      client: { timeoutMs: 100 },
      everyMs: 500,
    }),
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: '    const ready = termStartCommitted(state);',
        replace: '    const ready = true;',
      },
      {
        file: 'src/engines/raft/read-index.js',
        find: '    return termStartCommitted(state) && !reads.rounds.some((round) => round.reads.length > 0);',
        replace: '    return !reads.rounds.some((round) => round.reads.length > 0);',
      },
    ],
  },
  {
    name: 'old-answer-confirms-new-read',
    title: 'any heartbeat response confirms the newest round',
    rule: 'L2',
    plan: directed(repeated(2, 'stale-answers')),
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: '    progress.ackedRound = message.readRound;',
        replace: '    progress.ackedRound = state.reads.lastRound;',
      },
      {
        file: 'src/engines/raft/read-index.js',
        find: 'progress.promisedRound = message.readRound;',
        replace: 'progress.promisedRound = state.reads.lastRound;',
      },
    ],
  },
  {
    name: 'read-before-applied',
    title: 'reads do not wait until their index is applied',
    rule: 'L3',
    edits: [
      {
        file: 'src/replica/groups/ordered/ordered-reads.js',
        find: '        if (index > appliedIndex)',
        replace: '        if (index < 0)',
      },
    ],
  },
  {
    name: 'read-request-id-reused',
    title: 'a follower numbers all its read requests alike',
    rule: 'L7',
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: '    const id = reads.nextRequestId++;',
        replace: '    const id = 1;',
      },
    ],
  },
  {
    name: 'lease-survives-transfer',
    title: 'the lease goes on while leadership is handed over',
    rule: 'L5',
    plan: directed(['unnoticed-transfer']),
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: '    if (reads.leaseTick === null || state.transfer !== null || reads.leaseForbidden)',
        replace: '    if (reads.leaseTick === null)',
      },
      {
        file: 'src/engines/raft/read-index.js',
        find: 'state.transfer === null && !reads.leaseForbidden && promised > 0',
        replace: 'promised > 0',
      },
      {
        file: 'src/engines/raft/transfer.js',
        find: '    state.reads.leaseTick = null; // Rule L5: the lease ends when the transfer starts.',
        replace: '',
      },
    ],
  },
  {
    name: 'lease-survives-pause',
    title: 'the lease is as good after a pause as before it',
    rule: 'L6',
    plan: directed(['overslept-election']),
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: `    state.reads.leaseTick = null;
    state.reads.rounds = `,
        replace: '    state.reads.rounds = state.reads.rounds ?? ',
      },
      {
        file: 'src/replica/groups/raft/member.js',
        find: '        return this.#raft.leaseValid(this.#options.uncountedTicks());',
        replace: '        return this.#raft.leaseValid();',
      },
    ],
  },
  {
    name: 'lease-from-answer',
    title: 'the lease runs from the answer of a round instead of its start',
    rule: 'L4',
    plan: directed(repeated(2, 'stale-answers')),
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: '            reads.leaseTick = oldest.sentTick;',
        replace: '            reads.leaseTick = state.tick;',
      },
    ],
  },
  {
    name: 'lease-too-long',
    title: 'the lease is as long as the longest election timeout',
    rule: 'L4',
    plan: directed(repeated(2, 'stale-answers')),
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: '    const leaseTicks = Math.min(Math.floor(reads.promisedTicks * 0.9), reads.promisedTicks - 1);',
        replace: '    const leaseTicks = state.options.electionTicks[1];',
      },
    ],
  },
  {
    name: 'votes-despite-active-leader',
    title: 'votes are granted while a leader sends heartbeats',
    rule: 'E4',
    test: 'test/unit/engines/raft/election.test.ts',
    edits: [
      {
        file: 'src/engines/raft/election.js',
        find: '    return isBoundByPromise(state) || leaderIsActive(state);',
        replace: '    return isBoundByPromise(state);',
      },
    ],
  },
  {
    name: 'votes-right-after-restart',
    title: 'a restarted replica votes at once, although it may have confirmed a lease',
    rule: 'E9',
    plan: directed(['restart-in-lease'], { clients: 0, knobs: { electionTimeoutMs: [200, 250] } }),
    edits: [
      {
        file: 'src/engines/raft/state.js',
        find: 'restarted ? restartHoldTicks(options) : 0',
        replace: '0',
      },
    ],
  },
  {
    name: 'promise-not-kept',
    title: 'a follower whose link to the leader closes votes despite its promise',
    rule: 'L10',
    plan: directed([['isolate', { target: 'leader', direction: 'both', durationMs: 400, silent: false }]], {
      knobs: { electionTimeoutMs: [200, 250] },
    }),
    edits: [
      {
        file: 'src/engines/raft/lease-promise.js',
        find: 'state.voteHoldUntilTick = Math.max(state.voteHoldUntilTick, endOfNewPromise(state));',
        replace: '',
      },
    ],
  },
  {
    name: 'campaign-in-promise',
    title: 'a follower votes for itself despite its promise',
    rule: 'L10',
    test: 'test/unit/engines/raft/lease-promise.test.ts',
    edits: [{ file: 'src/engines/raft/tick.js', find: ' || delaysCampaign(state)', replace: '' }],
  },
  {
    name: 'lease-of-own-length',
    title: "a lease lasts for the leader's election timeout, whatever the followers have promised",
    rule: 'L10',
    plan: directed([['change-timing', { isCutFirst: false }]], { everyMs: 4000 }),
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: 'Math.floor(progress.promiseMs / tickMs)',
        replace: 'electionTicks[0]',
      },
    ],
  },
  {
    name: 'promise-ends-with-options',
    title: 'a member that restarts with a shorter election timeout keeps its earlier promise only for that time',
    rule: 'E9',
    plan: directed([['change-timing', { isCutFirst: true }]], { everyMs: 3000 }),
    edits: [{ file: 'src/engines/raft/state.js', find: 'Math.max(earlierPromiseTicks, ', replace: 'Math.max(' }],
  },
  {
    name: 'lease-without-promise',
    title: 'a lease rests on answers that promise nothing',
    rule: 'L10',
    test: 'test/unit/engines/raft/lease-promise.test.ts',
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: 'if (message.promiseMs !== undefined) {',
        replace: 'if ((message = { promiseMs: 100, ...message })) {',
      },
    ],
  },
  {
    name: 'promise-shortened-by-stall',
    title: 'ticks from before a promise count towards it',
    rule: 'L10',
    test: 'test/unit/replica/groups/raft/leases.test.ts',
    edits: [{ file: 'src/engines/raft/lease-promise.js', find: 'state.voteHoldUntilTick += ticks;', replace: ';' }],
  },
  {
    name: 'lease-read-before-apply',
    title: 'a lease read is served at once although committed entries are not applied',
    rule: 'L3',
    test: 'test/unit/replica/groups/raft/read-path.test.ts',
    edits: [{ file: 'src/replica/groups/raft/read-path.js', find: 'options.isCurrent() && ', replace: '' }],
  },
  {
    name: 'lease-while-quiescent',
    title: 'the lease of a leader does not end while no ticks count',
    rule: 'L4',
    test: 'test/unit/engines/raft/quiescence.test.ts',
    edits: [
      {
        file: 'src/engines/raft/read-index.js',
        find: `    becomeQuiescent(state);
    voidLease(state);`,
        replace: '    becomeQuiescent(state);',
      },
    ],
  },
  {
    name: 'lease-without-drift-margin',
    title: 'a lease is one tick shorter than its promise, not a tenth',
    rule: 'L4',
    test: 'test/unit/engines/raft/lease-promise.test.ts',
    edits: [
      { file: 'src/engines/raft/read-index.js', find: 'reads.promisedTicks * 0.9', replace: 'reads.promisedTicks' },
    ],
  },
  {
    name: 'promise-on-a-sleeping-clock',
    title: 'a heartbeat is handled before the ticks for which the replica has slept',
    rule: 'L10',
    test: 'test/unit/replica/loop/deadlines.test.ts',
    edits: [{ file: 'src/replica/loop/replica.js', find: 'this.#timer.catchUp();', replace: '' }],
  },
];
