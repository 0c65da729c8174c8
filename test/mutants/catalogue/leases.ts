import type { Mutant } from '../mutant.js';

const GROUP_TEST = 'test/unit/replica/groups/ordered/leases.test.ts';
const CLIENT_TEST = 'test/unit/client/lock-timing.test.ts';

export const LEASE_MUTANTS: readonly Mutant[] = [
  {
    name: 'new-leader-counts-no-downtime',
    title: 'the time without a leader counts against registrations',
    rule: 'none',
    test: GROUP_TEST,
    edits: [
      {
        file: 'src/replica/groups/ordered/downtime.js',
        find: 'this.#measuredMs ?? kv.timeMs',
        replace: 'this.#measuredMs ?? nowMs',
      },
    ],
  },
  {
    name: 'shortage-is-no-downtime',
    title: 'the time in which a semisync leader lacks followers counts against registrations',
    rule: 'none',
    test: GROUP_TEST,
    edits: [{ file: 'src/replica/groups/ordered/downtime.js', find: 'options.refusesRenewals()', replace: 'false' }],
  },
  {
    name: 'renewal-waits-behind-scripts',
    title: "a renewal takes its turn in the leader's queue",
    rule: 'none',
    test: GROUP_TEST,
    edits: [{ file: 'src/replica/groups/execution/executor.js', find: 'isRenewalBatch(payload)', replace: 'false' }],
  },
  {
    name: 'downtime-revives-registration',
    title: 'an entry adds more downtime than it advances the time',
    rule: 'none',
    test: 'test/unit/kv/leases.test.ts',
    edits: [
      { file: 'src/kv/state.js', find: 'Math.min(downtimeMs, this.#timeMs - this.#previousMs)', replace: 'downtimeMs' },
    ],
  },
  {
    name: 'queued-waiter-ignores-older-clients',
    title: 'a waiter overlooks the keys of clients before 0.8',
    rule: 'none',
    test: CLIENT_TEST,
    edits: [
      {
        file: 'src/client/lock-queue.js',
        find: 'tokenOf(item) < lease.token &&',
        replace: '!lease.isQueued && tokenOf(item) < lease.token &&',
      },
    ],
  },
  {
    name: 'waiter-trusts-its-watch',
    title: 'a waiter whose watch is at a hung replica blocks the queue',
    rule: 'none',
    test: CLIENT_TEST,
    edits: [{ file: 'src/client/lock-queue.js', find: 'POLL_MS = 1000', replace: 'POLL_MS = 15_000' }],
  },
];
