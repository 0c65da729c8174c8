import type { Plan } from '../../../src/lab/sim/plan/plan.js';
import { repairing, type Setting } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

const GROWN: Setting = { knobs: { founding: 'grown' }, clients: 0 };
const DECLARED = 'replica/control/founding/declared/declared-groups';

export const FOUNDER_RETURNS_FIRST: Plan = repairing([['lose-first-in-outage', { downMs: 300 }]], GROWN);

export const LATE_DECLARATION: Plan = repairing(
  [
    ['declare', { files: 9, stepMs: 0 }],
    ['lose-first-replica', { isolatedMs: 0 }],
  ],
  GROWN,
);

/** Bugs in the founding of a cluster or a keyspace. */
export const FOUNDING_MUTANTS: readonly Mutant[] = [
  {
    name: 'founder-ignores-note',
    title: 'an emptied founder forms a second cluster while the other members are down',
    rule: 'M4',
    repair: true,
    by: ['no-second-cluster'],
    plan: FOUNDER_RETURNS_FIRST,
    edits: [edit('replica/control/founding/bootstrap', 'if (this.awaitsFormerCluster)', 'if (false)')],
  },
  {
    name: 'founder-asks-nobody',
    title: 'an emptied founder without a note does not ask the joining replicas of its topology',
    rule: 'M4',
    test: 'test/unit/replica/control/founding/bootstrap.test.ts',
    edits: [edit('replica/control/founding/bootstrap', ' || this.#unasked.length > 0', '')],
  },
  {
    name: 'delay-hides-absent-peers',
    title: 'a founder with an injected delay never learns that a joining replica is absent, and waits for it',
    rule: 'M4',
    test: 'test/unit/transport/delayed.test.ts',
    edits: [edit('transport/delayed', 'handlers.onDialFailed?.(peer, isAbsent)', 'undefined')],
  },
  {
    name: 'declared-keyspace-gets-founders',
    title: 'a keyspace that is declared later takes writes with the founders as its only voters',
    rule: 'M4',
    mixed: true,
    repair: true,
    by: ['declared-on-members'],
    plan: LATE_DECLARATION,
    edits: [
      edit(
        DECLARED,
        '!hasLeader(config) || storage.folder === null || !admission.open || this.#isStored(group)',
        'true',
      ),
      edit(DECLARED, 'lacked.length === 0 || isEnough', 'true'),
    ],
  },
  {
    name: 'unused-keyspace-keeps-founders',
    title: 'a keyspace without a term keeps founders that are gone, and blocks the next removal',
    rule: 'M4',
    test: 'test/unit/replica/control/founding/declared/life-cycle.test.ts',
    edits: [edit(DECLARED, 'this.#abandonUnused(reconciler.intents);', '')],
  },
];
