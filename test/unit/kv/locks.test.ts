import t from 'tap';
import type { Revision } from '../../../src/base/brand.js';
import { mayGrow } from '../../../src/commands/removals.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { ASKED_LOCKS_LEVEL, LOCK_MARK_LEVEL } from '../../../src/kv/feature-level.js';
import type { Command, Operation } from '../../../src/kv/types.js';
import { KvStateMachine } from '../../../src/state-machine/index.js';
import { batchOf, bytes, fresh, MapBase } from './support.js';

const RAISE: Command = { operations: [], level: LOCK_MARK_LEVEL };
const TAKE = { condition: { kind: 'absent' } } as const;
/** Leases of released clients, with key prefixes and ids that happen to spell words. */
const RELEASED = [
  expiring('lock:{a}:0123456789_-', '', TAKE),
  expiring('cms_block:{a}:translations', '', TAKE),
  expiring('selection:{a}:translations', 'me', TAKE),
];

function expiring(key: string, value: string, more: Partial<Extract<Operation, { op: 'put' }>> = {}): Command {
  return { operations: [{ op: 'put', key, value: bytes(value), ttlMs: 9000, ...more }] };
}

function after(commands: readonly Command[], kv = fresh()): KvStateMachine {
  kv.applyBatch(withTime(batchOf(...commands), 1_800_000_000_000, 0), null);
  return kv;
}

function reopened(kv: KvStateMachine): KvStateMachine {
  const [base, frozen] = [new MapBase(), kv.freeze()];
  base.flush(frozen);
  return KvStateMachine.open(base, frozen.meta);
}

function evictable(kv: KvStateMachine): number | undefined {
  const usage = kv.usage ?? kv.trackUsage('allkeys-lru');
  usage?.count(Number.POSITIVE_INFINITY);
  return usage?.victims?.evictable;
}

t.test('a marked item is kept under any name, also after a checkpoint, until a plain write', async (t) => {
  const kv = after([RAISE, expiring('a', 'me', { isLock: true })]);
  const copy = reopened(kv);
  t.strictSame([evictable(kv), evictable(copy)], [0, 0]);
  t.not(copy.digest(), after([RAISE, expiring('a', 'me')]).digest());
  t.equal(evictable(after([expiring('a', 'me')], copy)), 1);
});

t.test('the leases of released clients are marked, and other writes of such keys are not', async (t) => {
  t.equal(evictable(after([RAISE, ...RELEASED])), 0);
  const similar = [
    expiring('lock:{a}:0123456789_-', ''),
    expiring('election:{a}:constituency', 'v'),
    expiring('cms_block:{a}:translations', 'v', TAKE),
    expiring('lock:{a}:short', '', TAKE),
  ];
  t.equal(evictable(after([RAISE, ...similar])), similar.length);
});

t.test('the name of a key makes it a lock up to level 9, and no longer from level 10', async (t) => {
  const at = (level: number): Command => ({ operations: [], level });
  t.equal(evictable(after([at(ASKED_LOCKS_LEVEL - 1), ...RELEASED, at(ASKED_LOCKS_LEVEL)])), 0);
  const kv = after([at(ASKED_LOCKS_LEVEL), ...RELEASED, expiring('asked', 'me', { isLock: true })]);
  t.strictSame([evictable(kv), kv.reader.get('asked')?.isLock], [RELEASED.length, true]);
});

t.test('an upgrade exposes no lease that was written without a mark', async (t) => {
  const kv = after([expiring('block:{a}:translations', 'v', { isLock: true }), ...RELEASED]);
  t.equal(kv.reader.get('block:{a}:translations')?.isLock, undefined, 'older members hold the same item');
  t.equal(evictable(kv), 1);
  after([RAISE, expiring('selection:{b}:translations', 'v'), RAISE], kv);
  t.strictSame([evictable(kv), evictable(reopened(kv))], [2, 2]);
});

t.test('only the renewal of a lease passes a full keyspace', async (t) => {
  const renew = { condition: { kind: 'revision', revision: 1 as Revision } } as const;
  t.notOk(mayGrow(expiring('a', 'me', { ...renew, isLock: true })));
  t.ok(mayGrow(expiring('lock:{a}:0123456789_-', '', renew)));
  t.ok(mayGrow(expiring('a', 'me', { ...TAKE, isLock: true })));
  t.ok(mayGrow(expiring('cms_block:{a}:translations', 'v', renew)));
});
