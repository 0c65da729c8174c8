import t from 'tap';
import { GET } from '../../../../src/api/resp/commands/calls.js';
import { ReadOrder } from '../../../../src/api/resp/read-order.js';
import { PHASE, SlotRing } from '../../../../src/api/resp/slots.js';
import { replicaId } from '../../../../src/base/brand.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import type { KvReader } from '../../../../src/kv/types.js';
import { UnderRepair } from '../../../../src/replica/damage-errors.js';
import type { ReadWaiter } from '../../../../src/replica/router.js';
import { PartialReader } from '../../../../src/replica/routing/forwarding/partial-state.js';

const HEAVY = { kind: 'read', name: 'smembers', work: 'unbounded' };
const WRITE = { kind: 'write' };

/** A connection with these pending commands. `log` has what happens to their slots. */
function pipeline(...commands: readonly object[]) {
  const log: string[] = [];
  const local = { revision: 1 };
  const replies = { slots: new SlotRing(), pending: commands.length, releaseHeap() {} };
  const settle = (token: number, outcome: string): void => {
    replies.slots.settle(token, PHASE.ok, null);
    replies.pending--;
    order.onSettled(token);
    log.push(`${token} ${outcome}`);
  };
  const connection = {
    replies,
    keyspace: { reader: local as object | null, can: { order: true } },
    principal: { user: null },
    held: { size: 0 },
    sessionIn: () => null,
    serve: (token: number, { revision }: KvReader) => settle(token, `sees ${revision}`),
    fail: (token: number, { code }: KvorumError) => settle(token, code),
    scheduleFlush() {},
  };
  const time = { isLeft: true, resume() {} };
  const share = { admits: () => time.isLeft, wait: (_: string, resume: () => void) => (time.resume = resume) };
  const repeated = new Map<number, ReadWaiter>();
  const order = new ReadOrder(connection as never, share as never, (_keyspace, _command, token, waiter) => {
    repeated.set(token, waiter);
    log.push(`${token} repeated`);
  });
  for (const command of commands) replies.slots.open(command as never, 'key', 0);
  order.lastWrite = commands.lastIndexOf(WRITE);
  const partition = { generation: 0 };
  let sequence = 0;
  const answer = (token: number, reader: object = local): void => {
    (repeated.get(token) ?? order).onReadable(token, reader as KvReader, undefined);
    order.serveWaiting();
  };
  const fetch = (token: number, holder: string, revision: number): void => {
    const reader = new PartialReader({ keys: [], revision, reply: null, next: null } as never, {});
    reader.origin = { partition, generation: partition.generation, holder: replicaId(holder), sequence: ++sequence };
    answer(token, reader);
  };
  return { answer, connection, fetch, local, log, order, partition, settle, time };
}

t.test('a local answer waits for the earlier reads, and is served from the state of that time', async (t) => {
  const { answer, local, log, order } = pipeline(GET, GET);
  answer(1);
  t.strictSame([log, order.holdsWrites], [[], true]);
  local.revision = 2;
  answer(0);
  t.strictSame([log, order.holdsWrites], [['0 sees 2', '1 sees 2'], false]);
});

t.test('a local answer that has waited is repeated if a rewind has closed its partition meanwhile', async (t) => {
  const { answer, fetch, local, log } = pipeline(GET, GET);
  answer(1);
  Object.assign(local, { isRewinding: true });
  fetch(0, 'n2', 1);
  t.strictSame(log, ['0 sees 1', '1 repeated']);
});

t.test('the answers that one holder gives in order are served at once', async (t) => {
  const { fetch, log } = pipeline(GET, GET);
  fetch(0, 'n2', 4);
  fetch(1, 'n2', 5);
  t.strictSame(log, ['0 sees 4', '1 sees 5']);
});

t.test('the reads that have overtaken a retried one are repeated together', async (t) => {
  const { fetch, log, order } = pipeline(GET, GET, GET);
  fetch(1, 'n2', 4);
  fetch(0, 'n2', 9);
  t.strictSame([log.splice(0), order.holdsCommands], [['0 sees 9'], true]);
  fetch(2, 'n3', 5);
  fetch(1, 'n2', 10);
  fetch(2, 'n2', 11);
  t.strictSame([log, order.holdsCommands], [['1 repeated', '2 repeated', '1 sees 10', '2 sees 11'], false]);
});

t.test('a concurrent answer of another holder is not trusted: Lamport counters do not order states', async (t) => {
  const { fetch, log } = pipeline(GET, GET);
  fetch(0, 'n2', 4);
  fetch(1, 'n3', 5);
  t.strictSame(log, ['0 sees 4', '1 repeated']);
});

t.test('an answer from before a switch of the route is repeated', async (t) => {
  const arrived = pipeline(GET, GET);
  arrived.fetch(1, 'n2', 1);
  arrived.partition.generation++;
  arrived.answer(0);
  t.strictSame(arrived.log, ['0 sees 1', '1 repeated']);
  const left = pipeline(GET, GET);
  left.answer(1);
  left.connection.keyspace.reader = null;
  left.fetch(0, 'n2', 7);
  t.strictSame(left.log, ['0 sees 7', '1 repeated']);
});

t.test('a postponed read holds back the reads behind it', async (t) => {
  const { answer, log, order, time } = pipeline(HEAVY, GET);
  time.isLeft = false;
  answer(0);
  answer(1);
  t.strictSame([log, order.holdsCommands], [[], true]);
  time.isLeft = true;
  time.resume();
  t.strictSame(log, ['0 sees 1', '1 sees 1']);
});

t.test('a read is never postponed behind a later write', async (t) => {
  const { answer, log, time } = pipeline(HEAVY, WRITE);
  time.isLeft = false;
  answer(0);
  t.strictSame(log, ['0 sees 1']);
});

t.test('a detached read holds new writes back, and never waits behind one that has started', async (t) => {
  const { answer, log, order } = pipeline(GET, GET, WRITE);
  order.onDetached(1);
  t.ok(order.holdsWrites);
  answer(1);
  t.strictSame([log, order.holdsWrites], [['1 sees 1'], false]);
});

t.test(
  'a read that fails before a pipelined write is refused as one to retry, and one after it is repeated',
  async (t) => {
    const { log, order, settle } = pipeline(GET, WRITE, GET);
    order.onFailedAtCopy(0, new KvorumError('checkpoint_corrupt', 'a wrong checksum'), null);
    order.onFailedAtCopy(2, new UnderRepair(), null);
    settle(1, 'done');
    order.serveWaiting();
    t.strictSame(log, ['1 done', '0 unconfirmed', '2 repeated']);
  },
);
