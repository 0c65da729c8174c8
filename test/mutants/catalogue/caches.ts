import { caching } from '../directed.js';
import type { Mutant } from '../mutant.js';

const CALM = { rule: 'none', plan: caching([['checkpoint', { target: 'all' }]], { everyMs: 3000 }) } as const;
const USAGE = { rule: 'none', test: 'test/unit/kv/eviction/usage.test.ts' } as const;
const EVICTOR = { rule: 'none', test: 'test/unit/replica/groups/evictor.test.ts' } as const;
const ACCOUNTS = { rule: 'none', test: 'test/unit/replica/accounts/accounts.test.ts' } as const;
const CLUSTER = { rule: 'none', test: 'test/unit/replica/accounts/cluster.test.ts' } as const;
const OUTDATED = { rule: 'none', test: 'test/unit/replica/accounts/outdated.test.ts' } as const;
const BOUNDS = { rule: 'none', test: 'test/unit/host/bounds.test.ts' } as const;
const ACCOUNT_FILE = 'src/replica/accounts/account.js';
const LEDGER_FILE = 'src/replica/accounts/ledger.js';
const EVICT_FILE = 'src/commands/evict.js';
const EVICTOR_FILE = 'src/replica/groups/ordered/evictor.js';

/** Bugs in the count of stored bytes, and in eviction. */
export const CACHE_MUTANTS: readonly Mutant[] = [
  {
    ...CALM,
    name: 'released-collection-counts',
    title: 'the elements of a deleted collection still count as stored',
    by: ['cache-counted'],
    edits: [{ file: 'src/kv/eviction/usage.js', find: 'this.#grow(id, -this.#collections.get(id));', replace: '' }],
  },
  {
    ...CALM,
    name: 'partition-takes-whole-bound',
    title: 'each partition fills the bound of its whole keyspace',
    by: ['cache-bounded'],
    edits: [
      {
        file: LEDGER_FILE,
        find: 'freeBytes = maxBytes - this.totals.bytes',
        replace: 'freeBytes = maxBytes - size.bytes',
      },
    ],
  },
  {
    ...CALM,
    name: 'volatile-policy-evicts-all',
    title: 'a volatile policy evicts keys without an expiry',
    by: ['cache-keeps'],
    edits: [{ file: 'src/kv/eviction/victims.js', find: "policy.startsWith('volatile-')", replace: 'false' }],
  },
  {
    ...CALM,
    name: 'partition-keeps-even-share',
    title: 'a partition evicts beyond its even share while the keyspace has room',
    by: ['cache-keeps'],
    edits: [
      { file: LEDGER_FILE, find: 'size.bytes + freeBytes / this.partitions', replace: 'maxBytes / this.partitions' },
    ],
  },
  {
    ...CALM,
    name: 'evictor-keeps-first-policy',
    title: 'a member goes on evicting after the change to noeviction',
    by: ['cache-bounded'],
    edits: [
      {
        file: EVICTOR_FILE,
        find: 'policy === (kv.usage?.policy ?? null)',
        replace: '(policy === null) === (kv.usage === null)',
      },
    ],
  },
  {
    ...CALM,
    name: 'script-passes-bound',
    title: 'a script adds data to a full keyspace with boundScripts',
    by: ['cache-bounded'],
    edits: [{ file: 'src/commands/execute.js', find: 'host.full = extras.full;', replace: '' }],
  },
  {
    ...BOUNDS,
    name: 'notes-have-no-limit',
    title: 'notes fill a full keyspace without end',
    edits: [{ file: ACCOUNT_FILE, find: '#notesFromBytes ??= bytes', replace: '#notesFromBytes = bytes' }],
  },
  {
    ...BOUNDS,
    name: 'pipeline-passes-bound',
    title: 'a whole pipeline is admitted before its first write counts',
    edits: [{ file: 'src/api/resp/throttle.js', find: 'this.#boundedBytes >= account.windowBytes', replace: 'false' }],
  },
  {
    ...ACCOUNTS,
    name: 'outdated-bound-evicts',
    title: 'a restarted replica evicts by a bound that was raised meanwhile',
    edits: [{ file: ACCOUNT_FILE, find: ' || !this.#host.isCurrent', replace: '' }],
  },
  {
    ...OUTDATED,
    name: 'cut-off-leader-evicts',
    title: 'a leader that is cut off from the system group evicts by its last known bound',
    edits: [
      {
        file: 'src/replica/control/catalog/bound-control.js',
        find: "store.read('linearizable'",
        replace: "store.read('stale'",
      },
    ],
  },
  {
    ...OUTDATED,
    name: 'outdated-size-counts',
    title: 'the last report of an unreachable partition counts for ever',
    edits: [{ file: 'src/replica/accounts/size-reports.js', find: 'account.expireReports();', replace: '' }],
  },
  {
    ...OUTDATED,
    name: 'outdated-size-evicts',
    title: 'a leader evicts by the last known sizes of other partitions',
    edits: [{ file: ACCOUNT_FILE, find: '? sizes : ledger.sizes', replace: '? ledger.sizes : ledger.sizes' }],
  },
  {
    ...ACCOUNTS,
    name: 'earlier-round-confirms-size',
    title: 'the answer to an earlier round confirms a size',
    edits: [{ file: 'src/replica/accounts/confirmations.js', find: ' || round.id !== id', replace: '' }],
  },
  {
    ...ACCOUNTS,
    name: 'deposed-leader-confirms-size',
    title: 'a leader confirms its size without a read',
    edits: [{ file: ACCOUNT_FILE, find: 'holder.confirm(', replace: '((then) => then())(' }],
  },
  {
    ...ACCOUNTS,
    name: 'dropped-keyspace-confirms-size',
    title: 'a keyspace evicts by the sizes of an earlier one of its name',
    edits: [{ file: ACCOUNT_FILE, find: ' || created !== this.created', replace: '' }],
  },
  {
    ...EVICTOR,
    name: 'victim-is-newer-than-round',
    title: 'a key that was written during a round is chosen as a victim',
    edits: [{ file: 'src/kv/eviction/victims.js', find: 'item.modRevision > fence', replace: 'false' }],
  },
  {
    ...EVICTOR,
    name: 'eviction-ignores-fence',
    title: 'a victim is evicted although it was created again after the choice',
    edits: [{ file: EVICT_FILE, find: 'item.modRevision > Number(fence)', replace: 'false' }],
  },
  {
    ...ACCOUNTS,
    name: 'alteration-outlives-keyspace',
    title: 'a keyspace gets the altered bound of an earlier one of its name',
    edits: [
      {
        file: 'src/replica/accounts/alterations.js',
        find: 'alteration?.created === created',
        replace: 'alteration !== undefined',
      },
    ],
  },
  {
    ...CLUSTER,
    name: 'remote-partitions-are-not-counted',
    title: 'a replica counts only the placed partitions that it holds',
    edits: [{ file: LEDGER_FILE, find: ' ?? this.#reported.get(partition)', replace: '' }],
  },
  {
    ...USAGE,
    name: 'census-counts-write-twice',
    title: 'a write to the next key of the census is counted twice',
    edits: [{ file: 'src/kv/eviction/usage.js', find: 'key < this.next', replace: 'key <= this.next' }],
  },
  {
    ...USAGE,
    name: 'blind-put-is-not-counted',
    title: 'a cache applies puts without a lookup',
    edits: [{ file: 'src/kv/state.js', find: 'this.usage === null && ', replace: '' }],
  },
  {
    ...EVICTOR,
    name: 'eviction-ignores-later-write',
    title: 'a victim is evicted although it was written after the choice',
    edits: [{ file: EVICT_FILE, find: ' || item.version !== Number(stringOf(args[at + 1]))', replace: '' }],
  },
  {
    ...EVICTOR,
    name: 'eviction-ignores-lost-expiry',
    title: 'a volatile policy evicts a victim that was created again without an expiry',
    edits: [{ file: EVICT_FILE, find: 'isVolatile && item.expiresAtMs === undefined', replace: 'false' }],
  },
  {
    ...EVICTOR,
    name: 'writes-outrun-eviction',
    title: 'the leader of a full cache holds no write back',
    edits: [{ file: EVICTOR_FILE, find: 'return bytes > this.#ceiling;', replace: 'return false;' }],
  },
  {
    ...EVICTOR,
    name: 'excess-is-evicted-twice',
    title: 'the leader evicts again before its last eviction is applied',
    edits: [{ file: EVICTOR_FILE, find: 'this.#evictionIndex = log.lastIndex;', replace: '' }],
  },
];
