import t, { type Test } from 'tap';
import { UnfinishedMoves } from '../../../../../src/api/resp/across/unfinished-moves.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import type { FakeKeyspace } from '../../../../fixtures/fake-router-resp.js';
import { openRespSession } from '../../../../fixtures/resp-session.js';
import { accessWith, PASSWORD, userWith } from '../../../../fixtures/users.js';

/** The writes of a move that succeeds, in both keyspaces. */
const STEPS = [0, 1, 2, 3, 4];

interface Bench {
  readonly from: FakeKeyspace;
  readonly to: FakeKeyspace;
  readonly warnings: string[];
  /** Moves the list `jobs`. `onStep` runs before each write, and may fail it before or after its effect. */
  move(onStep: (step: number) => 'refused' | 'unanswered' | void): Promise<string>;
  settle(): Promise<void>;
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

async function benchOf(t: Test): Promise<Bench> {
  const { client, router } = await openRespSession(t);
  const [from, to] = [router.defaultKeyspace, router.keyspace('other') as FakeKeyspace];
  await client.ask('RPUSH', 'jobs', ...'abcdefghijklmnopqrstuvwxyz'.split(''));
  let onWrite: (() => 'refused' | 'unanswered' | void) | null = null;
  for (const keyspace of [from, to]) {
    const submit = keyspace.submit.bind(keyspace);
    keyspace.submit = (command, waiter, token) => {
      const fault = onWrite?.();
      const lose = (): void => waiter.onError(token, new KvorumError('outcome_unknown'));
      if (fault === 'refused') waiter.onError(token, new KvorumError('no_leader'));
      else submit(command, fault === 'unanswered' ? { onPut: lose, onResult: lose, onError: lose } : waiter, token);
    };
  }
  const warnings: string[] = [];
  const moves = new UnfinishedMoves(
    router,
    { every: () => () => undefined },
    { warn: (event) => void warnings.push(event) },
  );
  return {
    from,
    to,
    warnings,
    async move(onStep) {
      let step = 0;
      onWrite = () => onStep(step++);
      return await client.ask('MOVE', 'jobs', '1').finally(() => (onWrite = null));
    },
    async settle() {
      for (let sweeps = 0; sweeps < 2; sweeps++) await moves.sweep();
    },
  };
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
      t.equal([...taken, ...jobsIn(from), ...jobsIn(to)].sort().join(''), 'abcdefghijklmnopqrstuvwxyz', name);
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
        const isMoved = at > 2 || (at === 2 && fault === 'unanswered');
        const name = `write ${at} is ${fault}${isCrash ? ', and no later one arrives' : ''}`;
        t.strictSame([bench.from.store.size, bench.to.store.size], isMoved ? [0, 1] : [1, 0], name);
        t.equal(jobsIn(isMoved ? bench.to : bench.from).length, 26, name);
        t.match(reply, isMoved ? /^(:1|-UNKNOWN)/ : /^-(CLUSTERDOWN|UNKNOWN)/, name);
      }
    }
  }
});

t.test('a key that appears in the destination sends the copy back, or else the reply names the copy', async (t) => {
  const returned = await benchOf(t);
  t.equal(await returned.move((step) => void (step === 3 && call(returned.to, 'rpush', 'jobs', 'new'))), ':0\r\n');
  t.strictSame([jobsIn(returned.from).length, jobsIn(returned.to), returned.to.store.size], [26, ['new'], 1]);

  for (const isCrash of [false, true]) {
    const bench = await benchOf(t);
    const { from, to } = bench;
    const reply = await bench.move((step) => {
      if (step === 3) for (const each of [from, to]) call(each, 'rpush', 'jobs', 'new');
      return step >= 3 && isCrash ? 'refused' : undefined;
    });
    await bench.settle();
    const [copy = ''] = textsOf(call(to, 'keys', 'kvorum:move:*'));
    t.strictSame(
      [jobsIn(from), jobsIn(to), Number(call(to, 'llen', copy)), from.store.size],
      [['new'], ['new'], 26, 1],
    );
    if (isCrash) t.strictSame(bench.warnings, ['moved_key_stranded']);
    else t.ok(reply.endsWith(`keyspace other as ${copy}\r\n`), reply);
  }
});

t.test('a record that a client has written reaches no other key', async (t) => {
  const bench = await benchOf(t);
  call(bench.to, 'set', 'secret', '1');
  for (const state of ['taken', 'cancelled'])
    call(bench.from, 'set', `kvorum:move:record:${state}`, JSON.stringify([state, 'other', 'secret', 'mine']));
  call(bench.from, 'set', 'kvorum:move:record:text', 'no JSON');
  await bench.settle();
  t.strictSame(textsOf(call(bench.to, 'keys', '*')), ['secret']);
});

t.test('a grant on a prefix does not cover the private keys of a move', async (t) => {
  const users = [userWith('part', { role: 'write', keyspace: 'default', prefix: 'k' })];
  const { client } = await openRespSession(t, { access: accessWith({ users }) });
  await client.ask('AUTH', 'part', PASSWORD);
  t.equal(await client.ask('SET', 'kvorum:other', '1'), '+OK\r\n');
  t.match(await client.ask('SET', 'kvorum:move:record:1', '1'), /^-NOPERM/);
});
