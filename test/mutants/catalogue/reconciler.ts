import { CUT_OFF_LEAVER, LATE_JOINER } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

const STAGES = 'replica/control/members/stages';
const STAGES_TEST = 'test/unit/replica/control/members/stages.test.ts';

/** Mistakes in how replicas join and leave a cluster (src/replica/control/members/DESIGN.md). */
export const RECONCILER_MUTANTS: readonly Mutant[] = [
  {
    name: 'removal-without-handover',
    title: 'a replica is removed before its peers have its lww writes',
    rule: 'M11',
    plan: CUT_OFF_LEAVER,
    by: ['acknowledged-present', 'collected-is-stable', 'true-refusal'],
    edits: [edit(STAGES, "return to('fenced');", "return to('removed');")],
  },
  {
    name: 'joiner-counts-as-removed',
    title: 'a joining replica takes a membership from before its addition for its removal',
    rule: 'M3',
    plan: LATE_JOINER,
    by: ['liveness'],
    edits: [edit('replica/control/control-plane', "this.cluster.ownStatus === 'unknown'", 'false')],
  },
  {
    name: 'returned-replica-given-up',
    title: 'the order to give up a replica outlasts its return',
    rule: 'M11',
    test: STAGES_TEST,
    edits: [edit(STAGES, 'if (isUp(id) && givesUpAfterMs !== undefined)', 'if (false)')],
  },
  {
    name: 'unfenced-leaver-removed',
    title: 'a leaver that cannot record the fence is removed without a handover',
    rule: 'M11',
    test: 'test/unit/replica/control/members/unfenced-leaver.test.ts',
    edits: [edit(STAGES, 'waitForFence(situation, id);', 'null;')],
  },
  {
    name: 'quorums-checked-once',
    title: 'a removal that has begun ignores the loss of another voter',
    rule: 'M8',
    test: STAGES_TEST,
    edits: [edit(STAGES, 'if (hindrance !== null)', "if (hindrance !== null && stage === 'waiting')")],
  },
  {
    name: 'move-source-not-awaited',
    title: 'the report of a handover also counts for placed partitions',
    rule: 'M11',
    test: STAGES_TEST,
    edits: [edit(STAGES, '&& !isSource', '')],
  },
  {
    name: 'successor-votes-first',
    title: 'the successor of an unreachable replica raises the quorum',
    rule: 'M8',
    test: STAGES_TEST,
    edits: [edit(STAGES, 'leavesFirst(situation, predecessor)', 'false')],
  },
  {
    name: 'removed-founder',
    title: 'a new group has a voter whose removal is final',
    rule: 'M3',
    test: STAGES_TEST,
    edits: [edit('replica/control/members/situation', '{ ...cluster, removed }', 'cluster')],
  },
];
