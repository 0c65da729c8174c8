import type { Mutant } from '../mutant.js';
import { DURABILITY_MUTANTS } from './durability.js';

/** Bugs that worlds with several groups must notice: in rolling upgrades, and in the engine of any group. */
export const UPGRADE_MUTANTS: readonly Mutant[] = [
  ...DURABILITY_MUTANTS.filter(({ name }) => name === 'ack-before-sync').map(({ edits, rule, title }) => ({
    name: 'ack-before-sync-mixed',
    title,
    rule,
    edits,
    mixed: true,
    by: ['durable-before-ack'],
  })),
  {
    name: 'level-rises-early',
    title: 'the feature level rises while a replica of an older release is down',
    rule: 'none',
    mixed: true,
    by: ['level-supported'],
    edits: [
      {
        file: 'src/replica/control/metadata/cluster-level.js',
        find: 'role() !== null && others.every((id) => connected.includes(id))',
        replace: 'role() !== null',
      },
    ],
  },
  {
    name: 'change-set-for-old-release',
    title: 'a change set is logged at a feature level that lacks the format',
    rule: 'none',
    mixed: true,
    engine: 'raft',
    by: ['readable-by-release'],
    edits: [{ file: 'src/replica/groups/execution/effects.js', find: 'level < CHANGE_SET_LEVEL', replace: 'false' }],
  },
  {
    name: 'runs-sent-to-old-release',
    title: 'a snapshot is sent as sorted runs to a replica that reads only pairs',
    rule: 'none',
    mixed: true,
    by: ['readable-by-release'],
    edits: [
      {
        file: 'src/replica/groups/member-factory.js',
        find: 'peerSupports(transport, peer, PEER_CAPABILITY.runSnapshots)',
        replace: 'true',
      },
    ],
  },
];
