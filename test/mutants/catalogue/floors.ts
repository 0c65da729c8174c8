import * as plans from '../disaster-plans.js';
import { edit, type Mutant } from '../mutant.js';

const FLOORS = 'replica/control/metadata/floors';
const OF_TOKENS = { rule: 'none', by: ['fencing-tokens-rise'] } as const;

export const FLOOR_MUTANTS: readonly Mutant[] = [
  {
    ...OF_TOKENS,
    name: 'recover-without-floor',
    title: 'kvorum recover goes on just above the revisions of the survivor',
    edits: [edit('replica/control/offline/recover', 'revisionFloor(nowMs, known)', 'known + 1')],
    plan: plans.RECOVERED_SPLIT,
  },
  {
    ...OF_TOKENS,
    name: 'recover-forgets-missed-keyspaces',
    title: 'a keyspace that the survivor has missed begins with small revisions',
    edits: [edit('replica/control/offline/recover', ', ...floorOfAll(floor)', '')],
    plan: plans.RECOVERED_SPLIT,
  },
  {
    ...OF_TOKENS,
    name: 'restore-forgets-other-keyspaces',
    title: 'a keyspace that the backup lacks begins with small revisions after a restore',
    edits: [edit(FLOORS, 'reader.has(NEW_CLUSTER_KEY)', 'true')],
    plan: plans.RESTORED,
  },
  {
    ...OF_TOKENS,
    name: 'partition-recovery-without-floor',
    title: "a recovered partition goes on from its survivor's revision",
    edits: [
      edit(
        'replica/control/placement/partition-recovery',
        ', this.#options.floors.raising(record.config.name, known)',
        '',
      ),
    ],
    plan: plans.RECOVERED_PARTITION,
  },
  {
    ...OF_TOKENS,
    name: 'emptied-partition-without-floor',
    title: 'a partition without a copy begins with small revisions again',
    edits: [edit('replica/control/placement/recovery-control', 'survivors.length === 0)', 'false)')],
    plan: plans.EMPTIED_PARTITION,
  },
  {
    ...OF_TOKENS,
    name: 'promotion-without-floor',
    title: "a forced promotion goes on from the new leader's revision",
    edits: [edit('replica/groups/semisync/member', 'this.applied.kv.onForced();', '')],
    plan: plans.PROMOTED,
  },
  {
    ...OF_TOKENS,
    name: 'drop-without-floor',
    title: 'a name that is created again begins with small revisions',
    edits: [
      edit(
        'replica/control/catalog/runtime-keyspaces',
        'floors.ending(name, this.#options.knownRevision(name))',
        '...[]',
      ),
    ],
    plan: plans.RECREATED,
  },
  {
    name: 'restore-before-identity',
    title: "a new cluster's identity undoes the note of a restore, and later keyspaces begin with small revisions",
    rule: 'none',
    test: 'test/unit/replica/routing/restored-revision.test.ts',
    edits: [edit('replica/routing/restored-revision', 'readIdentity(reader) === null', 'false')],
  },
];
