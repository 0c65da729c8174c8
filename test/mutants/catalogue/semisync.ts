import { directed, repeated, semisyncReading, SLOW_DISKS } from '../directed.js';
import type { Mutant } from '../mutant.js';

const ENGINE = 'src/engines/semisync';

/** What goes wrong where a leader waits for a write quorum of followers: in the core, and in the member that drives it. */
/** A leader takes writes while it is cut off, and discards them when it returns. */
const ISOLATED_LEADER = directed(
  [['isolate', { target: 'leader', direction: 'both', durationMs: 700, silent: true }]],
  {
    ...semisyncReading('strong'),
    client: {
      ...semisyncReading('strong').client,
      mix: { put: 1, get: 0, append: 0, cas: 0, delete: 0, increment: 0 },
    },
    knobs: { asServer: true },
  },
);

export const SEMISYNC_MUTANTS: readonly Mutant[] = [
  {
    name: 'leader-counts-as-follower',
    title: 'the leader counts itself as one of the W that acknowledge',
    rule: 'Q4',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/quorum.js`,
        find: 'const descending = [...followers].sort((a, b) => b - a);',
        replace: 'const descending = [own, ...followers].sort((a, b) => b - a);',
      },
    ],
  },
  {
    name: 'newest-write-quorum-at-promotion',
    title: 'promises are counted by the newest write quorum instead of the smallest that may be in force',
    rule: 'Q3',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/quorum-history.js`,
        find: 'if (placed.writeQuorum >= smallest)',
        replace: 'if (smallest < Number.POSITIVE_INFINITY)',
      },
    ],
    test: 'test/unit/engines/semisync/quorum.test.ts',
  },
  {
    name: 'promise-before-sync',
    title: 'a promise is sent before it is on disk',
    rule: 'Q4',
    engine: 'semisync',
    edits: [{ file: `${ENGINE}/send.js`, find: 'return !message.ask;', replace: 'return false;' }],
  },
  {
    name: 'write-quorum-degrades',
    title: 'a leader that misses followers goes on with those that it has',
    rule: 'Q1',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/commit.js`,
        find: 'let upTo = Math.min(end, reachedBy(state, config, config.writeQuorum));',
        replace:
          'const live = [...state.progress.values()].filter((each) => each.isAvailable(state.tick, state.options.maxLagTicks));\n' +
          '        let upTo = Math.min(end, reachedBy(state, config, Math.min(live.length, config.writeQuorum)));',
      },
      {
        file: `${ENGINE}/commit.js`,
        find: 'if (upTo === end && !isAcknowledged(state, end))',
        replace: 'if (upTo < 0)',
      },
    ],
  },
  {
    name: 'suffix-committed-after-demotion',
    title: 'the previous leader counts its own last entries as committed when the new leader sends its commit index',
    rule: 'Q2',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/follower.js`,
        find: '        raiseCommit(state, Math.min(message.commit, state.matched));\n',
        replace: '        raiseCommit(state, Math.min(message.commit, state.log.lastIndex));\n',
      },
    ],
  },
  {
    name: 'older-epoch-counted',
    title: 'entries of older epochs are committed by counting, without the entry that opens the epoch',
    rule: 'C1',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/commit.js`,
        find: 'if (reached >= state.epochStartIndex && raiseCommit(state, reached))',
        replace: 'if (raiseCommit(state, reached))',
      },
    ],
  },
  {
    name: 'promise-does-not-fence',
    title: 'a member that has promised a ballot goes on acknowledging the previous leader',
    rule: 'Q4',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/promise.js`,
        find: 'if (message.term > state.term)\n        becomeFollower(state, message.term, null);',
        replace: '',
      },
    ],
  },
  {
    name: 'one-promise-too-few',
    title: 'one promise too few is enough to lead',
    rule: 'Q4',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/quorum.js`,
        find: 'return Math.max(majority(followers), followers - writeQuorum + 1);',
        replace: 'return Math.max(1, Math.max(majority(followers), followers - writeQuorum + 1) - 1);',
      },
    ],
  },
  {
    name: 'full-sync-available',
    title: 'a follower in a full sync counts as one that can acknowledge',
    rule: 'Q1',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/progress.js`,
        find: "return (this.state === 'replicate' || this.resumes) && tick - this.keptUpTick <= maxLagTicks;",
        replace: "return this.state !== 'probe' && tick - this.activeTick <= maxLagTicks;",
      },
    ],
    test: 'test/unit/engines/semisync/catch-up.test.ts',
  },
  {
    name: 'follower-acknowledges-early',
    title: 'a follower acknowledges what is not on its disk yet',
    rule: 'R1',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/send.js`,
        find: "case 'appendResponse':\n            return true;",
        replace: "case 'appendResponse':\n            return message.rejected;",
      },
    ],
  },
  {
    name: 'discarded-not-saved',
    title: 'writes that are discarded after a promotion are listed, and are in no file',
    rule: 'Q5',
    engine: 'semisync',
    plan: ISOLATED_LEADER,
    edits: [
      {
        file: 'src/replica/groups/semisync/member.js',
        find: 'this.#failovers.keep(discarded, this.#newestLed);',
        replace: '',
      },
    ],
  },
  {
    name: 'discarded-not-reported',
    title: 'a suffix of the log is truncated and not listed',
    rule: 'Q5',
    engine: 'semisync',
    plan: ISOLATED_LEADER,
    edits: [
      {
        file: `${ENGINE}/merge.js`,
        find: 'discard(state, index, true);',
        replace: '',
      },
    ],
  },
  {
    name: 'quorum-change-at-once',
    title: 'a change of the write quorum is in force for its own entry',
    rule: 'Q3',
    plan: directed([['set-quorum', { share: 1, times: 8, everyMs: 100 }]], {
      ...semisyncReading('strong'),
      ...SLOW_DISKS,
    }),
    edits: [
      {
        file: `${ENGINE}/commit.js`,
        find: 'const config = quorums.after(reached);',
        replace: 'const config = quorums.after(indexAfter(reached));',
      },
      {
        file: `${ENGINE}/commit.js`,
        find: 'const config = quorums.after(indexAfter(index, -1));',
        replace: 'const config = quorums.after(index);',
      },
    ],
  },
  {
    name: 'forced-loss-not-reported',
    title: 'a promotion by force with too few promises says nothing of it',
    rule: 'Q5',
    plan: directed([['force-apart', { side: 'one', waitMs: 100, durationMs: 1000, silent: true }]], {
      ...semisyncReading('strong'),
      faults: ['force', 'partition'],
      everyMs: 1500,
    }),
    edits: [{ file: `${ENGINE}/candidacy.js`, find: 'candidacy.lossPossible = !enough;', replace: '' }],
  },
  {
    name: 'removed-member-returns',
    title: 'a leader that does not know yet that a replica was removed from the cluster adds it to a keyspace again',
    rule: 'M3',
    engine: 'semisync',
    edits: [
      {
        file: 'src/replica/control/members/group-steps.js',
        find: 'membershipStatusOf(id, state.membership)',
        replace: 'membershipStatusOf(id, { ...state.membership, removed: [] })',
      },
    ],
    test: 'test/unit/replica/control/members/group-steps.test.ts',
  },
  {
    name: 'rebuilding-promises',
    title: 'a member whose log is being replaced counts towards the promises',
    rule: 'Q5',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/promise.js`,
        find: 'if (state.logLost || state.rebuilding)',
        replace: 'if (state.logLost)',
      },
    ],
    test: 'test/unit/engines/semisync/force.test.ts',
  },
  {
    name: 'strong-read-unconfirmed',
    title: 'a strong read does not ask whether its leader still leads',
    rule: 'Q6',
    plan: directed(repeated(2, 'stale-answers'), semisyncReading('strong')),
    edits: [
      {
        file: `${ENGINE}/reads.js`,
        find: 'ackedRound >= round).length >= required;',
        replace: 'ackedRound >= round).length >= 0;',
      },
    ],
  },
  {
    name: 'staleness-from-arrival',
    title: 'data counts as confirmed when the message of the leader arrives, not when the round began',
    rule: 'Q6',
    engine: 'semisync',
    edits: [
      {
        file: `${ENGINE}/freshness.js`,
        find: 'const tick = clock - state.freshness.clockBase;',
        replace: 'const tick = clock > 0 ? state.tick : -1;',
      },
    ],
    test: 'test/unit/engines/semisync/freshness.test.ts',
  },
  {
    name: 'bounded-read-not-held',
    title: 'a bounded read that has to wait for newer data is answered before it is there',
    rule: 'Q6',
    plan: directed([['isolate', { target: 'follower', direction: 'in', durationMs: 600, silent: true }]], {
      ...semisyncReading('bounded'),
      knobs: { electionTimeoutMs: [500, 1000] },
    }),
    edits: [
      {
        file: 'src/replica/groups/semisync/read-path.js',
        find: 'if (read.sinceMs <= freshMs)',
        replace: 'if (read.sinceMs <= nowMs)',
      },
    ],
  },
];
