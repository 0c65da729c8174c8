import { leaderboards } from '../directed.js';
import type { Mutant } from '../mutant.js';

const CALM = {
  rule: 'none',
  plan: leaderboards([['checkpoint', { target: 'all' }]], { everyMs: 2500 }),
  by: ['leaderboard-exact'],
} as const;

/** Bugs in the path of light calls. */
export const LIGHT_MUTANTS: readonly Mutant[] = [
  {
    ...CALM,
    name: 'light-call-keeps-undo-log',
    title: 'a light call that changes nothing also undoes the records of earlier calls',
    edits: [{ file: 'src/commands/light-transaction.js', find: 'direct.commit();', replace: '' }],
  },
  {
    ...CALM,
    name: 'light-call-keeps-deleted-record',
    title: 'a light call does not write its tombstones',
    edits: [
      {
        file: 'src/commands/light-transaction.js',
        find: 'this.#store.set(key, value);',
        replace: 'if (value !== null) this.#store.set(key, value);',
      },
    ],
  },
  {
    name: 'failed-light-call-stays',
    title: 'a light call that throws keeps the records that it has written',
    rule: 'none',
    test: 'test/unit/commands/light-transaction.test.ts',
    edits: [
      {
        file: 'src/commands/light-transaction.js',
        find: 'catch (error) {',
        replace: 'catch (error) { direct.commit();',
      },
    ],
  },
  {
    name: 'light-call-in-closed-group',
    title: 'a group that a split has closed still applies light calls',
    rule: 'none',
    test: 'test/unit/commands/light-transaction.test.ts',
    edits: [
      {
        file: 'src/state-machine/state-machine.js',
        find: 'state.closed === 0 ? reader.soleCall',
        replace: 'true ? reader.soleCall',
      },
    ],
  },
  {
    name: 'light-call-passes-hold',
    title: 'a light call overtakes the requests that a split holds',
    rule: 'none',
    test: 'test/unit/replica/routing/routed-keyspace.test.ts',
    edits: [
      {
        file: 'src/replica/routing/routed-keyspace.js',
        find: 'this.#held === null && this.#target.call',
        replace: 'this.#target.call',
      },
    ],
  },
];
