import { directed } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

const GROUP_TEST = 'test/unit/replica/groups/ordered/leases.test.ts';
const CLIENT_TEST = 'test/unit/client/lock-timing.test.ts';

/** Only the `services` client, whose cluster loses its power for longer than any registration lives. */
const SERVICES = directed(
  [
    ['power', { target: 'minority', loss: 'unsynced', restartMs: 200 }],
    ['power', { target: 'all', loss: 'unsynced', restartMs: 3500 }],
  ],
  {
    clients: 0,
    expected: 0,
    everyMs: 3000,
    mixed: {
      isCreated: false,
      partitions: 1,
      clocksAheadMs: [0, 0, 0],
      clients: [{ kind: 'services', seed: 2, fromMs: 0, thinkMeanMs: 100 }],
    },
  },
);

const REGISTRATIONS = directed([['power', { target: 'minority', loss: 'unsynced', restartMs: 200 }]], {
  clients: 0,
  expected: 0,
  mixed: {
    isCreated: false,
    partitions: 1,
    clocksAheadMs: [0, 0, 0],
    clients: [{ kind: 'registration', seed: 2, fromMs: 0, thinkMeanMs: 100 }],
  },
});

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
    name: 'lease-forgets-its-history',
    title: "a former holder renews or deletes a new holder's key in a new cluster",
    rule: 'none',
    test: 'test/unit/client/lease-history.test.ts',
    edits: [{ file: 'src/client/lease.js', find: 'this.#history = history;', replace: '' }],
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
    name: 'queued-waiter-ignores-random-keys',
    title: 'a waiter overlooks the keys of elections with large values',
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
  {
    name: 'registering-again-deletes',
    title: 'a registration whose answer is late is deleted and written anew',
    rule: 'none',
    plan: SERVICES,
    by: ['living-owner-listed'],
    edits: [
      edit('client/lease', 'this.#isRegistration && writeMs >= this.#validMs', 'false'),
      edit('client/lease', "result === 'replaced'", 'false'),
    ],
  },
  {
    name: 'close-looks-like-loss',
    title: 'the close of a client cannot be told from the loss of a lease',
    rule: 'none',
    plan: SERVICES,
    by: ['close-ends-owner'],
    edits: [edit('client/lease', '{ closed: true }', '{}')],
  },
  {
    name: 'own-write-loses-lock',
    title: 'a holder that has written its own key takes it for gone',
    rule: 'none',
    plan: SERVICES,
    by: ['lease-kept'],
    edits: [edit('client/lease', 'this.#put(true).catch((error) => this.onFailed(error))', 'this.onGone()')],
  },
  {
    name: 'holder-ignores-its-key',
    title: 'a holder learns only from its next renewal that its key was deleted',
    rule: 'none',
    plan: SERVICES,
    by: ['holder-told'],
    edits: [edit('client/lease', 'ownKeysOf(this.#context).add(this);', '')],
  },
  {
    name: 'large-flush-ends-watches',
    title: 'a flush with too many keys to list ends the watches that are up to date',
    rule: 'none',
    plan: SERVICES,
    by: ['watch-survives-flush'],
    edits: [edit('replica/streams/watch/hub', 'flushes.isWanted = true', 'flushes.isWanted = false')],
  },
  {
    name: 'large-flush-is-silent',
    title: 'a watch gets only the first deletion of a large flush',
    rule: 'none',
    plan: SERVICES,
    by: ['copy-converges'],
    edits: [edit('replica/streams/watch/hub', '!rewritten.has(key)', 'key === page.keys[0]')],
  },
  {
    name: 'uptime-counts-as-downtime',
    title: "a leader counts all time as downtime, so a dead owner's registration stays",
    rule: 'none',
    plan: REGISTRATIONS,
    by: ['dead-owner-gone'],
    edits: [edit('replica/groups/ordered/downtime', 'isNew || isStuck ||', 'true ||')],
  },
  {
    name: 'new-replica-refuses-leases',
    title: 'a replica that was just added refuses a command for good, until it has taken the feature level',
    rule: 'none',
    test: 'test/unit/replica/control/metadata/cluster-level.test.ts',
    edits: [edit('api/call-checks', 'current < highestKnown', 'false')],
  },
  {
    name: 'stale-replica-denies-keyspace',
    title: 'a replica that has missed the creation of a keyspace answers unknown_keyspace, which ends its leases',
    rule: 'none',
    test: 'test/unit/host/runtime-keyspaces.test.ts',
    edits: [edit('api/unknown-keyspace', 'system === undefined || isKnown()', 'true')],
  },
];
