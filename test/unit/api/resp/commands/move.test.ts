import t, { type Test } from 'tap';
import { KeySide } from '../../../../../src/api/resp/across/legacy/key-side.js';
import { Sweeper } from '../../../../../src/api/resp/across/sweeper.js';
import { assertDefined } from '../../../../../src/base/assert.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { FLUSHED, privateItems } from '../../../../../src/kv/private-records.js';
import { FakeKeyspace } from '../../../../fixtures/fake-router-resp.js';
import { openRespSession } from '../../../../fixtures/resp-session.js';
import { accessWith, PASSWORD, userWith } from '../../../../fixtures/users.js';

/** The writes of a move that succeeds, in both keyspaces. */
const STEPS = [0, 1, 2, 3, 4, 5];
const TAKE = 3;
/** More writes than any attempt or sweep makes. */
const WRITES = Array.from({ length: 10 }, (_, at) => at);
const JOBS = '0123456789abcdefghijklmnopqrstuvwxyz';

/** A write fails before or after its effect. A `late` one times out, and takes effect after the next `settle`. */
type Fault = 'refused' | 'unanswered' | 'late' | void;
type OnStep = (step: number) => Fault | Promise<Fault>;

interface Bench {
  readonly from: FakeKeyspace;
  readonly to: FakeKeyspace;
  /** The keyspace records of the system group. */
  readonly system: FakeKeyspace;
  /** The keyspaces that the sweeping replica knows. */
  readonly known: Set<FakeKeyspace>;
  readonly warnings: string[];
  /** Moves the list `jobs`. `onStep` runs before each write, and may stall or fail it. */
  move(onStep: OnStep): Promise<string>;
  /** Leaves the first `writes` of that move as release 0.5 made them, with its state in keys. */
  moveAs05(writes: number): Promise<void>;
  settle(onStep?: OnStep): Promise<void>;
}

function call({ limits, store }: FakeKeyspace, name: string, ...args: string[]): unknown {
  const list = [{ name, args: args.map((arg) => Buffer.from(arg)) }];
  return store.apply({ operations: [], calls: { list, ...limits, level: 2 } }).replies?.[0];
}

function textsOf(reply: unknown): string[] {
  return [reply ?? []].flat().map((bytes) => Buffer.from(bytes as Uint8Array).toString());
}

function jobsIn(keyspace: FakeKeyspace): string[] {
  return textsOf(call(keyspace, 'lrange', 'jobs', '0', '-1'));
}

function privateKeysIn(...keyspaces: FakeKeyspace[]): string[] {
  return keyspaces.flatMap((keyspace) => {
    const records = privateItems(assertDefined(keyspace.store.elementsOf(''), 'the store is local'), FLUSHED);
    return [...textsOf(call(keyspace, 'keys', 'kvorum:*')), ...Array.from(records, ([name]) => name)];
  });
}

function crashAt(at: number): OnStep {
  return (step) => (step >= at ? 'refused' : undefined);
}

async function benchOf(t: Test, areDroppable = true): Promise<Bench> {
  const { client, router } = await openRespSession(t);
  const [from, to] = [router.defaultKeyspace, router.keyspace('other') as FakeKeyspace];
  await client.ask('RPUSH', 'jobs', ...JOBS.split(''));
  const known = new Set([from, to]);
  const system: FakeKeyspace = new FakeKeyspace('system', () => system.serve());
  if (areDroppable) for (const { name } of known) call(system, 'set', `keyspace/${name}`, '');
  Object.assign(router, { system: { group: system, isCreated: () => areDroppable } });

  let onWrite: (() => ReturnType<OnStep>) | null = null;
  const late: (() => void)[] = [];
  for (const keyspace of known) {
    const submit = keyspace.submit.bind(keyspace);
    keyspace.submit = async (command, waiter, token) => {
      const fault = await onWrite?.();
      const lose = (): void => waiter.onError(token, new KvorumError('outcome_unknown'));
      if (fault === 'refused') waiter.onError(token, new KvorumError('no_leader'));
      else if (fault === 'late') {
        const calls = command.calls && { calls: { ...command.calls, level: keyspace.featureLevel } };
        late.push(() => keyspace.store.apply({ ...command, ...calls }));
        lose();
      } else submit(command, fault === 'unanswered' ? { onPut: lose, onResult: lose, onError: lose } : waiter, token);
    };
  }
  function stepping<T>(onStep: OnStep | undefined, work: () => Promise<T>): Promise<T> {
    const outer = onWrite;
    let step = 0;
    onWrite = () => onStep?.(step++);
    return work().finally(() => (onWrite = outer));
  }
  const warnings: string[] = [];
  const moves = new Sweeper(
    {
      ...router,
      get keyspaces() {
        return [...known];
      },
      keyspace: (name) => [...known].find((each) => each.name === name),
    },
    { every: () => () => undefined },
    { warn: (event) => void warnings.push(event) },
  );
  return {
    from,
    to,
    system,
    known,
    warnings,
    move: (onStep) => stepping(onStep, () => client.ask('MOVE', 'jobs', '1')),
    async moveAs05(writes) {
      const droppable = areDroppable ? [from.name, to.name] : [];
      const move = { id: 1, key: 'jobs', from: from.name, to: to.name, droppable };
      const [source, destination] = [new KeySide(router, from, move), new KeySide(router, to, move)];
      const steps = [
        () => source.swap(null, 'open'),
        () => destination.swap(null, 'open'),
        () => call(to, 'rpush', destination.value, ...JOBS.split('')),
        () => source.swap('open', 'taken', [], ['rename', 'jobs', source.value]),
        () => destination.publish('open'),
      ];
      for (const step of steps.slice(0, writes)) await step();
    },
    settle: (onStep) =>
      stepping(onStep, async () => {
        for (let sweeps = 0; sweeps < 3; sweeps++) await moves.sweep();
        for (const apply of late.splice(0)) apply();
      }),
  };
}

/** Has clients create `jobs` in these keyspaces as soon as the source has lost it, and then runs `onStep`. */
function recreating({ from }: Bench, keyspaces: readonly FakeKeyspace[], onStep?: OnStep): OnStep {
  const due = [...keyspaces];
  return (step) => {
    if (jobsIn(from).length === 0) for (const each of due.splice(0)) call(each, 'rpush', 'jobs', 'new');
    return onStep?.(step);
  };
}

/** Asserts that one database has the list, that the reply names that one or is UNKNOWN, and that nothing else remains. */
function checkEnd(t: Test, { from, to }: Bench, reply: string, name: string): void {
  const lists = [from, to].map((each) => jobsIn(each).join('').replace('new', ''));
  const isMoved = reply.startsWith('-UNKNOWN') ? lists[0] === '' : reply === ':1\r\n';
  t.strictSame([...lists, ...privateKeysIn(from, to)], isMoved ? ['', JOBS] : [JOBS, ''], `${name}: ${reply.trim()}`);
}

t.test('consumers of both databases get each element once, whenever they come', async (t) => {
  for (const first of STEPS) {
    for (const last of [first, first + 2, Infinity]) {
      const bench = await benchOf(t);
      const { from, to } = bench;
      const taken: string[] = [];
      const reply = await bench.move((step) => {
        if (step >= first && step <= last)
          taken.push(...[from, to].flatMap((each) => textsOf(call(each, 'lpop', 'jobs'))));
      });
      const name = `from step ${first} to ${last}`;
      t.equal([...taken, ...jobsIn(from), ...jobsIn(to)].sort().join(''), JOBS, name);
      t.strictSame([from.store.size, to.store.size], reply === ':1\r\n' ? [0, 1] : [1, 0], `${name}: ${reply}`);
    }
  }
});

t.test('a move that is interrupted at any write leaves the key in one database', async (t) => {
  for (const at of STEPS) {
    for (const fault of ['refused', 'unanswered'] as const) {
      for (const isCrash of [false, true]) {
        const bench = await benchOf(t);
        const reply = await bench.move((step) => (step === at ? fault : step > at && isCrash ? 'refused' : undefined));
        await bench.settle();
        const isMoved = at > TAKE || (at === TAKE && fault === 'unanswered');
        const name = `write ${at} is ${fault}${isCrash ? ', and no later one arrives' : ''}`;
        t.strictSame([bench.from.store.size, bench.to.store.size], isMoved ? [0, 1] : [1, 0], name);
        t.equal(jobsIn(isMoved ? bench.to : bench.from).length, JOBS.length, name);
        t.matchStrict(reply, isMoved ? /^(:1|-UNKNOWN)/ : /^-(CLUSTERDOWN|UNKNOWN)/, name);
      }
    }
  }
});

t.test('a move that stalls at any write answers truly, however far a sweep gets meanwhile', async (t) => {
  for (const isRecreated of [false, true]) {
    for (const at of isRecreated ? WRITES : STEPS) {
      for (const swept of [1, 2, 3, 4, Infinity]) {
        const bench = await benchOf(t);
        const stall: OnStep = (step) => (step === at ? bench.settle(crashAt(swept)) : undefined);
        const reply = await bench.move(recreating(bench, isRecreated ? [bench.to] : [], stall));
        await bench.settle();
        const name = `${swept} writes of a sweep before write ${at}`;
        checkEnd(t, bench, reply, name);
        t.matchStrict(reply, isRecreated ? /^(:0|-UNKNOWN)/ : /^(:1|-UNKNOWN)/, name);
      }
    }
  }
});

t.test('the last write of a mover that has died leaves nothing behind, even if it arrives after a sweep', async (t) => {
  for (const isRecreated of [false, true]) {
    for (const at of isRecreated ? WRITES : STEPS) {
      for (const fault of ['unanswered', 'late'] as const) {
        const bench = await benchOf(t);
        const die: OnStep = (step) => (step === at ? fault : crashAt(at)(step));
        const reply = await bench.move(recreating(bench, isRecreated ? [bench.to] : [], die));
        await bench.settle();
        await bench.settle();
        checkEnd(t, bench, reply, `write ${at} is ${fault}`);
      }
    }
  }
});

t.test('a keyspace that is dropped or flushed leaves nothing behind in the other one', async (t) => {
  for (const side of ['from', 'to'] as const) {
    for (const how of ['dropped', 'flushed']) {
      for (const at of STEPS) {
        const bench = await benchOf(t);
        const [gone, other] = side === 'from' ? [bench.from, bench.to] : [bench.to, bench.from];
        await bench.move(crashAt(at));
        const before = jobsIn(other);
        if (how === 'dropped') {
          bench.known.delete(gone);
          call(bench.system, 'del', `keyspace/${gone.name}`);
        } else call(gone, 'flushdb');
        await bench.settle();
        t.strictSame([jobsIn(other), privateKeysIn(other)], [before, []], `${gone.name} is ${how} before write ${at}`);
      }
    }
  }
});

t.test('a replica that does not know a keyspace yet does not take it for dropped', async (t) => {
  for (const side of ['from', 'to'] as const) {
    for (const areDroppable of [false, true]) {
      const bench = await benchOf(t, areDroppable);
      const reply = await bench.move(crashAt(TAKE + 1));
      bench.known.delete(bench[side]);
      await bench.settle();
      bench.known.add(bench[side]);
      await bench.settle();
      checkEnd(t, bench, reply, side);
    }
  }
});

t.test('a key that appears in the destination leaves the original in the source', async (t) => {
  const bench = await benchOf(t);
  const { from, to } = bench;
  t.equal(await bench.move(recreating(bench, [to])), ':0\r\n');
  t.strictSame([jobsIn(from).join(''), jobsIn(to), privateKeysIn(from, to)], [JOBS, ['new'], []]);
});

t.test('after a key has appeared in both databases, the original returns once its name is free', async (t) => {
  for (const isCrash of [false, true]) {
    const bench = await benchOf(t);
    const { from, to } = bench;
    const reply = await bench.move(recreating(bench, [from, to], crashAt(isCrash ? TAKE + 1 : Infinity)));
    await bench.settle();
    await bench.settle(() => void t.fail('the wait costs a write'));
    t.strictSame([jobsIn(from), jobsIn(to), privateKeysIn(to)], [['new'], ['new'], []]);
    t.strictSame(bench.warnings, ['moved_key_waits']);
    t.ok(reply.startsWith('-UNKNOWN') && (isCrash || reply.endsWith(' "jobs" to get it back\r\n')), reply);

    call(from, 'del', 'jobs');
    await bench.settle();
    t.strictSame([jobsIn(from).join(''), privateKeysIn(from, to)], [JOBS, []]);
  }
});

t.test('an unfinished move of 0.5 leaves the key in one database, however a sweep is interrupted', async (t) => {
  for (const writes of STEPS) {
    for (const isRecreated of writes === TAKE + 1 ? [false, true] : [false]) {
      for (const swept of [0, 1, 2, 3]) {
        const bench = await benchOf(t);
        await bench.moveAs05(writes);
        if (isRecreated) call(bench.to, 'rpush', 'jobs', 'new');
        await bench.settle(crashAt(swept));
        await bench.settle();
        checkEnd(
          t,
          bench,
          writes > TAKE && !isRecreated ? ':1\r\n' : ':0\r\n',
          `${writes} writes, ${swept} of a sweep`,
        );
      }
    }
  }
});

t.test('an unfinished move of 0.5 leaves nothing behind if its other keyspace is dropped or flushed', async (t) => {
  for (const side of ['from', 'to'] as const) {
    for (const how of ['dropped', 'flushed']) {
      for (const writes of STEPS) {
        const bench = await benchOf(t);
        const [gone, other] = side === 'from' ? [bench.from, bench.to] : [bench.to, bench.from];
        await bench.moveAs05(writes);
        const before = jobsIn(other);
        if (how === 'dropped') {
          bench.known.delete(gone);
          call(bench.system, 'del', `keyspace/${gone.name}`);
        } else call(gone, 'flushdb');
        await bench.settle();
        t.strictSame(
          [jobsIn(other), privateKeysIn(other)],
          [before, []],
          `${gone.name} is ${how} after ${writes} writes`,
        );
      }
    }
  }
});

t.test('the original of a move of 0.5 waits for its name, or is given up by deleting its key', async (t) => {
  for (const isGivenUp of [false, true]) {
    const bench = await benchOf(t);
    const { from, to } = bench;
    await bench.moveAs05(TAKE + 1);
    for (const each of [from, to]) call(each, 'rpush', 'jobs', 'new');
    await bench.settle();
    t.strictSame([bench.warnings, privateKeysIn(to)], [['moved_key_waits'], []]);
    const [original = ''] = textsOf(call(from, 'keys', 'kvorum:move:value:*'));
    call(from, 'del', isGivenUp ? original : 'jobs');
    await bench.settle();
    t.strictSame([jobsIn(from).join(''), privateKeysIn(from, to)], [isGivenUp ? 'new' : JOBS, []]);
  }
});

t.test('a record that a client has written reaches no key of another keyspace', async (t) => {
  const bench = await benchOf(t);
  const keys = ['kvorum:move:record:1{secret}', 'kvorum:move:value:1{secret}'] as const;
  for (const key of keys) call(bench.to, 'set', key, JSON.stringify(['open', 1, 'secret', 'third', 'other']));
  const forged = ['open', 'taken', 'refused'].flatMap((state) =>
    ['default', 'third'].map((from) => JSON.stringify([state, 1, 'secret', from, 'other'])),
  );
  for (const text of [...forged, 'no JSON', '1', '["taken"]']) {
    call(bench.from, 'set', keys[0], text);
    await bench.settle();
    t.strictSame(textsOf(call(bench.to, 'keys', '*')), keys, text);
  }
});

t.test('a flush during a move revives no key, and leaves nothing behind', async (t) => {
  for (const side of ['from', 'to'] as const) {
    for (const at of STEPS) {
      const bench = await benchOf(t);
      const reply = await bench.move((step) => void (step === at && call(bench[side], 'flushdb')));
      await bench.settle();
      // The flush deletes the original until it is taken, and the copy once it is stored.
      const survives = side === 'from' ? at > TAKE : at < TAKE;
      t.strictSame(
        [reply, jobsIn(bench.from), jobsIn(bench.to).join(''), privateKeysIn(bench.from, bench.to)],
        [side === 'to' || survives ? ':1\r\n' : ':0\r\n', [], survives ? JOBS : '', []],
        `${side} before write ${at}`,
      );
    }
  }
});

t.test('a grant on a prefix does not cover the exact form of a move of 0.5', async (t) => {
  const users = [userWith('part', { role: 'write', keyspace: 'default', prefix: 'k' })];
  const { client } = await openRespSession(t, { access: accessWith({ users }) });
  await client.ask('AUTH', 'part', PASSWORD);
  t.equal(await client.ask('SET', 'kvorum:move:record:1', '1'), '+OK\r\n');
  t.matchStrict(await client.ask('SET', 'kvorum:move:record:1{secret}', '1'), /^-NOPERM/);
});

t.test('no step of a move shows a key other than the moved one', async (t) => {
  const bench = await benchOf(t);
  const seen: string[] = [];
  await bench.move(
    () => void seen.push([bench.from, bench.to].map((each) => textsOf(call(each, 'keys', '*')).join()).join('|')),
  );
  t.strictSame(seen, ['jobs|', 'jobs|', 'jobs|', 'jobs|', '|', '|jobs']);
});
