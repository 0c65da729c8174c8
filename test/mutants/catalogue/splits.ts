import type { Mutant } from '../mutant.js';

/** Mistakes in how the partitions of a keyspace are split. */
export const SPLIT_MUTANTS: readonly Mutant[] = [
  {
    name: 'closed-group-takes-writes',
    title: 'a group takes writes while its members write their children',
    rule: 'P1',
    // All replicas hold back writes before the group closes, so only a much delayed write meets this check.
    test: 'test/unit/kv/expiry.test.ts',
    edits: [
      {
        file: 'src/state-machine/state-machine.js',
        find: 'else if (this.#state.closed !== 0)',
        replace: 'else if (this.#state.closed === 2)',
      },
    ],
  },
  {
    name: 'halves-swapped',
    title: 'each half of a group begins with the keys of the other one',
    rule: 'P3',
    splits: true,
    edits: [
      {
        file: 'src/replica/control/splits/child-checkpoints.js',
        find: 'partitionOf(key, partitions, hashSeed) - first',
        replace: '1 - (partitionOf(key, partitions, hashSeed) - first)',
      },
    ],
  },
];
