import { caching } from '../directed.js';
import type { Mutant } from '../mutant.js';

const CALM = { rule: 'none', plan: caching([['checkpoint', { target: 'all' }]], { everyMs: 3000 }) } as const;
const USAGE = { rule: 'none', test: 'test/unit/kv/eviction/usage.test.ts' } as const;
const EVICTOR = { rule: 'none', test: 'test/unit/replica/groups/evictor.test.ts' } as const;
const EVICT_FILE = 'src/commands/evict.js';
const EVICTOR_FILE = 'src/replica/groups/ordered/evictor.js';

/** Bugs in the count of stored bytes, and in eviction. */
export const CACHE_MUTANTS: readonly Mutant[] = [
  {
    ...CALM,
    name: 'released-collection-counts',
    title: 'the elements of a deleted collection still count as stored',
    by: ['cache-counted'],
    edits: [{ file: 'src/kv/eviction/usage.js', find: 'this.bytes -= this.#bytesOfId(id);', replace: '' }],
  },
  {
    ...CALM,
    name: 'partition-takes-whole-bound',
    title: 'each partition fills the bound of its whole keyspace',
    by: ['cache-bounded'],
    edits: [{ file: 'src/replica/control/keyspace-bounds.js', find: ' / config.partitions', replace: '' }],
  },
  {
    ...CALM,
    name: 'volatile-policy-evicts-all',
    title: 'a volatile policy evicts keys without an expiry',
    by: ['cache-keeps'],
    edits: [{ file: 'src/kv/eviction/victims.js', find: "policy.startsWith('volatile-')", replace: 'false' }],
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
