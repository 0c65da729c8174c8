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
    title: 'the feature level rises while a replica of the previous release is down',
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
];
