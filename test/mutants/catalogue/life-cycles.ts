import { edit, type Mutant } from '../mutant.js';

const test = 'test/explore/named.test.ts';
const REPAIR = 'replica/control/repair';
const DECLARED = 'replica/control/founding/declared';

/** Reverted fixes of the life cycle. The explorer's test names the sequence that notices each. */
export const LIFE_CYCLE_MUTANTS: readonly Mutant[] = [
  {
    name: 'no-joint-floor',
    title: 'a semisync member that is lost between two and three members is never rebuilt',
    rule: 'M10',
    test,
    edits: [edit(`${REPAIR}/joint-floor`, 'if (!all.some(({ needsRequester }) => needsRequester))', 'if (true)')],
  },
  {
    name: 'pair-leader-not-admitted',
    title: 'the leader of a semisync pair that loses its disk during a removal is not admitted',
    rule: 'M10',
    test,
    edits: [edit(`${REPAIR}/lone-writes`, 'id, runs, isWitness)', 'id, runs, false)')],
  },
  {
    name: 'rebuild-counts-as-edit',
    title: 'a replica that is rebuilt with an outdated topology retires a keyspace with data',
    rule: 'M4',
    test,
    edits: [edit(`${DECLARED}/declarations`, 'const isRebuilt = rebuilt', 'const isRebuilt = false && rebuilt')],
  },
  {
    name: 'move-ignores-retirement',
    title: 'peers follow a moved data directory that predates the deletion of a keyspace',
    rule: 'M5',
    test,
    edits: [edit(`${DECLARED}/declared-groups`, 'if (revision >= (lastRetirement(this.#applied) ?? 0))', 'if (true)')],
  },
  {
    name: 'late-handshake-erases-history',
    title: 'a handshake that a history notice has overtaken makes a replica forget the id of its peer',
    rule: 'M5',
    test: 'test/explore/handshakes.test.ts',
    edits: [edit('replica/control/admission/history', 'if (history !== null || !isSameProcess)', 'if (true)')],
  },
  {
    name: 'depleted-keyspace-unreported',
    title: 'doctor gives no way out of a keyspace that was declared again without a quorum of its copies',
    rule: 'M4',
    test,
    edits: [edit(`${DECLARED}/declared-groups`, 'get depleted() {', 'get depleted() { return [];')],
  },
  {
    name: 'retired-rebuild-blocks-recovery',
    title: 'recover refuses a survivor that was rebuilding a keyspace which no topology declares',
    rule: 'M4',
    test,
    edits: [edit('replica/control/offline/recover', 'isInUse(stopped.self, group, metadata)', 'true')],
  },
  {
    name: 'incomplete-topology-unreported',
    title: 'doctor finds nothing although some topologies lack a keyspace',
    rule: 'M4',
    test,
    edits: [edit('host/warnings', '...undeclaredWarnings(replica),', '')],
  },
  {
    name: 'survivor-stays-a-source',
    title: 'kvorum recover leaves the only copy of a partition as the source of its move',
    rule: 'none',
    test: 'test/unit/replica/control/offline/placed-survivor.test.ts',
    edits: [edit('replica/control/offline/recover', 'next !== record', 'false')],
  },
  {
    name: 'recover-guesses-engine',
    title: 'kvorum recover takes a semisync partition without a checkpoint for one of Raft',
    rule: 'none',
    test: 'test/unit/replica/control/offline/placed-survivor.test.ts',
    edits: [edit('replica/control/offline/recover', ' && !isSemisync', '')],
  },
  {
    name: 'moved-survivor-refused',
    title: 'kvorum recover does not bring back the source of a move whose group has removed it',
    rule: 'none',
    test: 'test/unit/replica/control/offline/placed-survivor.test.ts',
    edits: [edit('replica/control/offline/recover', 'group, isInTransit);', 'group, false);')],
  },
];
