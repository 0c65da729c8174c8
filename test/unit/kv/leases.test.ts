import t from 'tap';
import type { Revision } from '../../../src/base/brand.js';
import { queuedKey } from '../../../src/base/queued-key.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { LEASES_LEVEL } from '../../../src/kv/feature-level.js';
import type { Command, CommandResult, LeaseKind, Operation } from '../../../src/kv/types.js';
import { isRenewalBatch } from '../../../src/replica/groups/execution/request.js';
import { decodeBatch, KvStateMachine, validateBatch } from '../../../src/state-machine/index.js';
import { messageType } from '../../../src/wire/protobuf.js';
import { call, calls, textOf } from '../../fixtures/replica/scripts.js';
import { applyAll, batchOf, bytes, MapBase, put } from './support.js';

const START_MS = 1_000_000;
const level = LEASES_LEVEL;

function lease(key: string, kind: LeaseKind, ttlMs = 1000): Command {
  return { operations: [{ op: 'put', key, value: bytes('v'), ttlMs, isLock: true, lease: kind }], level };
}

function renewal(key: string, revision: number, ttlMs = 1000): Operation {
  return { op: 'renew', key, revision: revision as Revision, ttlMs };
}

const downtime = (downtimeMs: number): Command => ({ operations: [], level, downtimeMs });

/** A state machine, and a second one that is reopened from a checkpoint after every entry. */
class Group {
  readonly machine = KvStateMachine.open(new MapBase(), null);
  readonly history = this.machine.keepHistory();
  readonly #base = new MapBase();
  #reopened = KvStateMachine.open(this.#base, null);

  /** Applies an entry `afterMs` after the start, and returns the result of its last command. */
  at(afterMs: number, ...commands: readonly Command[]): CommandResult {
    const payload = withTime(batchOf(...commands), START_MS + afterMs);
    this.#reopened.applyBatch(payload, null);
    const frozen = this.#reopened.freeze();
    this.#base.flush(frozen);
    this.#reopened = KvStateMachine.open(this.#base, frozen.meta);
    const results = applyAll(this.machine, payload);
    if (this.#reopened.digest() !== this.machine.digest()) throw new Error('a checkpoint has changed the state');
    return results.at(-1) as CommandResult;
  }

  /** The time after the start at which a key expires; null if it is absent. */
  endOf(key: string): number | null {
    const item = this.machine.reader.get(key);
    return item === undefined ? null : (item.expiresAtMs ?? Infinity) - START_MS;
  }
}

t.test('a renewal changes only the expiry, and only of the lease that it names', async (t) => {
  const group = new Group();
  const expiring: Command = { operations: [{ op: 'put', key: 'plain', value: bytes('v'), ttlMs: 1000 }] };
  group.at(0, lease('a', 'registered'), lease('b', 'registered'), expiring, lease('short', 'registered', 100));
  const before = group.machine.reader.get('a');
  const operations = [renewal('a', 1), renewal('b', 1), renewal('plain', 3), renewal('short', 4), renewal('none', 1)];
  const result = group.at(600, { operations, level });
  t.strictSame(
    result.operations.map(({ status }) => status),
    ['found', 'absent', 'absent', 'absent', 'absent'],
  );
  t.strictSame(group.machine.reader.get('a'), { ...before, expiresAtMs: START_MS + 1600 });
  t.strictSame([group.endOf('b'), group.endOf('plain'), result.revision], [1000, 1000, 4]);
  t.strictSame(group.history.at(group.history.last), [{ key: 'short', revision: 5, item: null, hasExpired: true }]);
  t.equal(group.history.at(1 as Revision)[0]?.item?.expiresAtMs, undefined, 'no event states an expiry that will move');
  group.at(1599);
  t.strictSame([group.endOf('a'), group.endOf('b')], [1600, null]);
  group.at(1600);
  t.strictSame([group.endOf('a'), group.machine.reader.size], [null, 0]);
});

t.test('the key of a queued lease ends in its revision', async (t) => {
  const group = new Group();
  const queued = lease(queuedKey('{q}', 0), 'queued');
  const once = { ...queued, session: { clientId: 'c', seq: 1 } };
  group.at(0, queued, { operations: [put('other', '')] }, once);
  t.hasStrict(group.at(1, once), { duplicate: true, operations: [{ revision: 3 }] });
  const { items } = group.machine.reader.scan({ start: '{q}', end: null, limit: 9, maxBytes: 999 });
  t.strictSame(
    items.map(([key, { createRevision, isLock }]) => [key, createRevision, isLock]),
    [
      ['{q}0000000000000001', 1, true],
      ['{q}0000000000000003', 3, true],
    ],
  );
});

t.test('downtime prolongs registrations, and nothing else', async (t) => {
  const group = new Group();
  const lock = queuedKey('{q}', 2);
  group.at(0, lease('a', 'registered'), lease(queuedKey('{q}', 0), 'queued'), lease('late', 'registered', 9000));
  group.at(400);
  group.at(5000, downtime(4500));
  t.strictSame([group.endOf('a'), group.endOf('late'), group.endOf(lock)], [5500, 13_500, null]);
  t.strictSame([group.machine.reader.revision, group.machine.reader.size], [4, 2], 'only the lock was removed');
  group.at(5100, lease('new', 'registered'));
  group.at(5200, downtime(60_000));
  t.strictSame([group.endOf('a'), group.endOf('new')], [5600, 6200], 'by no more than the time has advanced');
  t.equal(textOf(group.at(5550, calls(call('pttl', 'a'))).replies ?? null), '50');
  group.at(5600);
  t.strictSame([group.endOf('a'), group.machine.reader.revision], [null, 6]);
  group.at(13_599);
  t.equal(group.endOf('late'), 13_600);
  group.at(13_600);
  t.equal(group.machine.reader.size, 0);
});

t.test('writes find a prolonged registration alive before it is stored anew', async (t) => {
  const group = new Group();
  const keys = Array.from({ length: 1000 }, (_, at) => `k${1000 + at}`);
  group.at(0, ...keys.map((key) => lease(key, 'registered')));
  group.at(5000, downtime(5000));
  t.ok(group.machine.hasExpired, 'one entry does not store them all');
  group.at(5001, { operations: [put('k1999', 'plain')] }, calls(call('append', 'k1998', '+'), call('del', 'k1997')));
  t.hasStrict(group.machine.reader.get('k1999'), { createRevision: 1000, version: 2 });
  t.strictSame([group.endOf('k1999'), group.endOf('k1998'), group.machine.reader.size], [Infinity, 6000, 999]);
  t.equal(group.at(5002, { operations: [renewal('k1996', 997)], level }).operations[0]?.status, 'found');
  t.strictSame([group.endOf('k1996'), group.endOf('k1995'), group.history.last], [6002, 6000, 1002]);
});

t.test('a leader that can log no time hides no registration', async (t) => {
  const group = new Group();
  group.at(0, lease('a', 'registered'), lease(queuedKey('{q}', 0), 'queued'));
  group.machine.hideUntil(START_MS + 5000);
  t.strictSame([group.endOf('a'), group.endOf(queuedKey('{q}', 2))], [6000, null]);
  t.strictSame(group.machine.reader.listExpiries?.(100)?.timesMs, [START_MS + 6000], 'nor from INFO');
});

t.test('the encoding of leases', async (t) => {
  const Batch = messageType('command.Batch');
  const renewals: Command = { operations: [renewal('a', 300, 10_000), renewal('b', 1)], level };
  const commands = [renewals, lease('a', 'registered'), lease(queuedKey('{q}', 0), 'queued'), downtime(70_000)];
  for (const command of commands) {
    const payload = batchOf(command);
    const decoded = decodeBatch(payload);
    t.strictSame(decoded.ok && batchOf(...decoded.commands), payload);
    t.equal(isRenewalBatch(withTime(payload, START_MS)), command === renewals);
  }
  t.notOk(isRenewalBatch(batchOf(renewals, { operations: [put('a', '')] })));
  t.hasStrict(Batch.decode(batchOf(...commands)).commands, [
    { operations: [{ level }, { kind: 7, condition: { revision: 300 }, ttlMs: 10_000 }, { kind: 7 }] },
    { operations: [{ level }, { lease: 2, isLock: true }] },
    { operations: [{ level }, { lease: 1 }] },
    { downtimeMs: 70_000 },
  ]);
  const LEVEL_AT = 7;
  for (const command of commands) t.notOk(validateBatch(batchOf(command).with(LEVEL_AT, level - 1)), 'below the level');
  t.throws(() => batchOf({ operations: [renewal('a', 1), put('a', '')], level }), { message: /stand alone/ });
});
