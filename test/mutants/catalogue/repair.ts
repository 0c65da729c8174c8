import type { Plan } from '../../../src/lab/sim/plan/plan.js';
import { DAMAGED_PAIR, LEADERLESS, PAIR, repairing, SINGLE } from '../directed.js';
import type { Edit, Mutant } from '../mutant.js';

const PUTS = { put: 1, get: 0, append: 0, cas: 0, delete: 0, increment: 0 };
const REPAIR = 'src/replica/control/repair';
const ORDERED = 'src/replica/groups/ordered';
const REPLAY_TEST = 'test/unit/replica/groups/ordered/replays.test.ts';
const SEMISYNC_REJOIN = 'src/engines/semisync/rejoin.js';
const RAFT_TEST = 'test/unit/engines/raft/lost-state.test.ts';
const SEMISYNC_TEST = 'test/unit/engines/semisync/lost-state.test.ts';
const LATE_JOIN_TEST = 'test/unit/replica/control/repair/late-join.test.ts';

const NO_REBUILD: Edit = {
  file: `${REPAIR}/rebuilds.js`,
  find: 'this.#record(this.#options.storage.repair.groups, true);',
  replace: '',
};
const EMPTY_ONLY_AT_FIRST_START: Edit = {
  file: 'src/replica/groups/leaderless/member.js',
  find: ' || [...this.#kv.vector.values()].every((seq) => seq === 0)',
  replace: '',
};
/** Creates data directories as 0.4 does. With `mayReplace`, a skipped rebuild loses no write. */
const UNMARKED: Edit = { file: `${REPAIR}/directory.js`, find: ', mayReplace: true', replace: '' };

function besideLaggard(restarts: boolean): Plan {
  const client = { ...LEADERLESS.client, timeoutMs: 50 };
  return repairing([['lose-disk-beside-laggard', { lagMs: 400, restarts }]], { ...LEADERLESS, client });
}

/** Bugs of self-repair. */
export const REPAIR_MUTANTS: readonly Mutant[] = [
  {
    name: 'only-copy-retired',
    title: 'a start without the disk retires the directory with the only copy of a partition',
    rule: 'M10',
    repair: true,
    by: ['last-copy-kept'],
    plan: repairing([['lose-disk', { target: 'leader', loss: 'nothing', restartMs: 2 }]], SINGLE),
    edits: [{ file: `${REPAIR}/replacer.js`, find: 'this.#options.holdsOnlyCopy(peer) ?? ', replace: '' }],
  },
  {
    name: 'log-goes-with-checkpoint',
    title: 'the batches of a leaderless group are lost with a checkpoint that does not open',
    rule: 'M10',
    repair: true,
    by: ['acknowledged-present'],
    plan: repairing([['damage-beside-laggard', { lagMs: 300 }]], {
      ...LEADERLESS,
      client: { ...LEADERLESS.client, timeoutMs: 50 },
    }),
    edits: [
      { file: 'src/engines/leaderless/recovery.js', find: 'state.options.recovered.salvaged ?? []', replace: '[]' },
    ],
  },
  {
    name: 'empty-replica-votes',
    title: 'a new incarnation votes before it knows its rejoin floor',
    rule: 'M10',
    repair: true,
    by: ['votes-when-whole'],
    plan: repairing([['elect-in-rebuild', { when: 'admitted', isOfSystem: false }]]),
    edits: [{ file: `${REPAIR}/repair.js`, find: 'return this.#rebuilds.isSilent(member);', replace: 'return false;' }],
  },
  {
    name: 'votes-below-floor',
    title: 'a new incarnation votes before its log has reached its rejoin floor',
    rule: 'M10',
    repair: true,
    by: ['votes-when-whole'],
    plan: repairing([['elect-in-rebuild', { when: 'floor', isOfSystem: false }]]),
    edits: [{ file: 'src/engines/raft/rejoin.js', find: 'state.options.hasLostVotes === true', replace: 'false' }],
  },
  {
    name: 'retired-directory-votes',
    title: 'a retired data directory that returns is admitted, and votes',
    rule: 'M10',
    repair: true,
    by: ['votes-when-whole', 'retired-vote'],
    plan: repairing([['return-directory', { target: 'follower', when: 'whole', elects: true }]], { everyMs: 2000 }),
    edits: [
      {
        file: 'src/replica/control/admission/peers.js',
        find: 'return [current];',
        replace: 'return [current, ...incarnations.replicas.flatMap(({ retired }) => retired)];',
      },
      {
        file: 'src/replica/control/admission/verdict.js',
        find: 'bound.every((each) => each === folder)',
        replace: 'true',
      },
      { file: `${REPAIR}/replacer.js`, find: 'return this.#options.onRetired();', replace: 'return;' },
    ],
  },
  {
    name: 'retired-vote-counted',
    title: 'a candidate keeps the vote of a data directory when it learns of its retirement',
    rule: 'M10',
    repair: true,
    by: ['retired-vote'],
    plan: repairing(['lose-counted-vote'], { replicas: 5, knobs: { electionTimeoutMs: [600, 1200] } }),
    edits: [{ file: 'src/engines/raft/rejoin.js', find: 'state.votes.delete(peer);', replace: '' }],
  },
  {
    name: 'one-of-three-states-floor',
    title: 'one of three voters states a rejoin floor without a quorum',
    rule: 'M10',
    edits: [{ file: 'src/engines/raft/rejoin.js', find: 'ids.length <= 2', replace: 'ids.length <= 3' }],
    test: RAFT_TEST,
  },
  {
    name: 'votes-for-log-below-floor',
    title: 'a member that keeps its vote grants it to a log that ends before its rejoin floor',
    rule: 'M10',
    edits: [{ file: 'src/engines/raft/election.js', find: ' || endsBeforeRejoinFloor(state, message)', replace: '' }],
    test: RAFT_TEST,
  },
  {
    name: 'pair-loses-vote',
    title: 'the new incarnation in a group of two abstains, so that no leader can refill it',
    rule: 'M10',
    repair: true,
    by: ['liveness'],
    plan: repairing([['lose-disk', { target: 'leader', loss: 'nothing', restartMs: 2 }]], PAIR),
    edits: [
      {
        file: `${REPAIR}/rebuilds.js`,
        find: '{ founders, floor: joint ?? floor, keepsVote: true }',
        replace: '{ founders, floor: joint ?? floor }',
      },
    ],
  },
  {
    name: 'pair-keeps-own-floor',
    title: 'a damaged member of two insists on its uncommitted entries, so that the survivor is never elected',
    rule: 'M10',
    repair: true,
    by: ['liveness'],
    plan: DAMAGED_PAIR,
    edits: [{ file: `${REPAIR}/donor.js`, find: '!isDamaged && core?.', replace: 'needsFloor && core?.' }],
  },
  {
    name: 'async-follower-states-floor',
    title: 'the follower of two states a rejoin floor, although its leader may have acknowledged writes alone',
    rule: 'M10',
    edits: [{ file: SEMISYNC_REJOIN, find: ' && !options.allowAsync', replace: '' }],
    test: SEMISYNC_TEST,
  },
  {
    name: 'floor-counts-alone',
    title: 'the promised floor of a damaged member counts although no promised log reaches it',
    rule: 'M10',
    edits: [{ file: SEMISYNC_REJOIN, find: '!isBefore(end, endOf(tail))', replace: 'true' }],
    test: SEMISYNC_TEST,
  },
  {
    name: 'empty-log-promised',
    title: 'a damaged member promises its empty log in place of its floor',
    rule: 'M10',
    edits: [{ file: SEMISYNC_REJOIN, find: 'floor === undefined || !lacksFloor(state)', replace: 'true' }],
    test: SEMISYNC_TEST,
  },
  {
    name: 'whole-beside-laggard',
    title: 'without a system group, an empty leaderless replica is whole once it has the writes of one peer',
    rule: 'M10',
    engine: 'lww',
    repair: true,
    by: ['acknowledged-present'],
    plan: besideLaggard(false),
    edits: [NO_REBUILD, UNMARKED],
  },
  {
    name: 'whole-after-restart',
    title: 'without a system group, an empty leaderless replica is whole once it has restarted',
    rule: 'M10',
    engine: 'lww',
    repair: true,
    by: ['acknowledged-present'],
    plan: besideLaggard(true),
    edits: [EMPTY_ONLY_AT_FIRST_START, UNMARKED],
  },
  {
    name: 'late-join-not-rebuilt',
    title: 'an empty leaderless replica that meets a peer with data needs no rebuild',
    rule: 'M10',
    test: LATE_JOIN_TEST,
    edits: [NO_REBUILD],
  },
  {
    name: 'restart-skips-rebuild',
    title: 'an empty leaderless replica needs no rebuild once it has restarted',
    rule: 'M10',
    test: LATE_JOIN_TEST,
    edits: [EMPTY_ONLY_AT_FIRST_START],
  },
  {
    name: 'digest-before-level',
    title: 'an empty leaderless replica needs no rebuild if the first digest precedes its rise to the feature level',
    rule: 'M10',
    test: LATE_JOIN_TEST,
    edits: [
      { file: 'src/replica/control/control-plane.js', find: 'this.checkLevel(); // Repair', replace: '// Repair' },
    ],
  },
  {
    name: 'rebuilt-member-looks-empty',
    title: 'a rebuilt leaderless member that has not written since takes its directory for lost at the next start',
    rule: 'M10',
    engine: 'lww',
    repair: true,
    by: ['liveness'],
    plan: 'test/regressions/restart-after-rebuilds.json',
    edits: [{ file: 'src/replica/groups/leaderless/member.js', find: ' && !this.#startedWithWrites', replace: '' }],
  },
  {
    name: 'halted-state-answers',
    title: 'a halted member answers a write from a state that lacks earlier entries',
    rule: 'none',
    edits: [{ file: `${ORDERED}/ordered-writes.js`, find: 'if (member.state.damage !== null)', replace: 'if (false)' }],
    test: REPLAY_TEST,
  },
  {
    name: 'replay-of-another-term',
    title: 'a replay applies an entry that the committed one has yet to replace',
    rule: 'none',
    edits: [
      { file: `${ORDERED}/replays.js`, find: '(request.index) === request.term', replace: '(request.index) !== null' },
    ],
    test: REPLAY_TEST,
  },
  {
    name: 'last-copy-set-aside',
    title: 'a damaged copy is set aside although no peer has a sound one',
    rule: 'none',
    repair: true,
    by: ['last-copy-kept'],
    plan: repairing(['damage-all-copies'], { client: { keys: 200, paddingBytes: 400, thinkMeanMs: 10, mix: PUTS } }),
    edits: [{ file: `${REPAIR}/damaged-copies.js`, find: '!mayGo(member, damage, nowMs)', replace: 'false' }],
  },
  {
    name: 'any-incarnation-table-believed',
    title: 'the incarnation table of any peer is adopted',
    rule: 'M10',
    test: 'test/unit/replica/control/repair/replacer.test.ts',
    edits: [{ file: `${REPAIR}/replacer.js`, find: 'this.#isCredible(table, from)', replace: 'true' }],
  },
  {
    name: 'used-directory-claims-name',
    title: 'a data directory with log entries asks to replace the known one',
    rule: 'M10',
    test: 'test/unit/replica/control/repair/replacer.test.ts',
    edits: [{ file: `${REPAIR}/replacer.js`, find: 'this.#options.isEmpty()', replace: 'true' }],
  },
  {
    name: 'recovered-joiner-without-members',
    title: 'kvorum recover leaves a semisync group that the survivor was joining without members',
    rule: 'none',
    test: 'test/unit/replica/control/offline/placed-survivor.test.ts',
    edits: [{ file: 'src/replica/control/offline/recover.js', find: '> 1 || isUnknown', replace: '> 1' }],
  },
  {
    name: 'unborn-children-block-recovery',
    title: 'kvorum recover refuses a rebuilt survivor because of the children of a running or cancelled split',
    rule: 'none',
    test: 'test/unit/replica/control/offline/rebuilt-survivor.test.ts',
    edits: [
      {
        file: 'src/replica/control/offline/recover.js',
        find: 'preparedGroups(record).includes(group)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'rebuilt-without-founders',
    title: 'a checkpoint without the initial membership ends a rebuild',
    rule: 'none',
    test: 'test/unit/replica/control/repair/lost-manifest.test.ts',
    edits: [
      { file: 'src/replica/control/repair/rebuilds.js', find: '!member.checkpointLacksMembership', replace: 'true' },
    ],
  },
  {
    name: 'flush-estimate-reads-checkpoint',
    title: 'the estimate of a flush reads the expiry index, so that a damaged block ends the replica',
    rule: 'none',
    test: 'test/unit/kv/expiry-index.test.ts',
    edits: [{ file: 'src/kv/state.js', find: 'this.#expiries.mayHaveKeys', replace: '!this.#expiries.isEmpty' }],
  },
];
