import { Buffer } from 'node:buffer';
import t, { type Test } from 'tap';
import { HeavyWindow } from '../../../../src/api/resp/heavy-window.js';
import { createRespServer } from '../../../../src/api/resp/index.js';
import { systemClock } from '../../../../src/base/clock.js';
import { systemScheduler } from '../../../../src/base/scheduler.js';
import { FairShare } from '../../../../src/replica/fair-share.js';
import { createFakeRouter, type FakeKeyspace } from '../../../fixtures/fake-router-resp.js';
import { exactly } from '../../../fixtures/patterns.js';
import { encodeRequest, RawClient } from '../../../fixtures/resp-wire.js';

async function start(t: Test, share?: FairShare) {
  const counts = { keepAlives: 0, inTurn: 0, inTurnMax: 0 };
  const router = Object.assign(createFakeRouter(), {
    keepAlive: () => void counts.keepAlives++,
    ...(share && { share }),
  });
  const keyspace = router.keyspace('default') as FakeKeyspace;
  const [serve, submit] = [keyspace.serve.bind(keyspace), keyspace.submit.bind(keyspace)];
  keyspace.serve = () => {
    counts.inTurn = 0;
    serve();
  };
  keyspace.submit = ({ calls, ...command }, waiter, token) =>
    submit({ ...command, ...(calls && { calls: { ...calls, level: 1 } }) }, waiter, token);
  keyspace.fault = () => {
    counts.inTurnMax = Math.max(counts.inTurnMax, ++counts.inTurn);
    return null;
  };
  const server = await createRespServer(router, { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  const client = await RawClient.open(server.address.port);
  t.teardown(() => client.close());
  const pipeline = (...requests: readonly (readonly string[])[]): Promise<readonly string[]> => {
    client.send(Buffer.concat(requests.map((words) => encodeRequest(...words))));
    return client.replies(requests.length);
  };
  return { counts, pipeline };
}

function times<T>(count: number, each: T): T[] {
  return Array.from({ length: count }, () => each);
}

t.test('a pipeline of heavy reads takes a turn for each, and keeps heartbeats going', async (t) => {
  const { counts, pipeline } = await start(t);
  await pipeline(['SET', 'a', 'a'.repeat(2500)]);
  t.strictSame(await pipeline(...times(4, ['LCS', 'a', 'a', 'LEN'])), times(4, ':2500\r\n'));
  t.equal(counts.inTurnMax, 1);
  t.ok(counts.keepAlives > 100);
});

t.test('at most 16 heavy writes or transactions of a connection are pending', async (t) => {
  const { counts, pipeline } = await start(t);
  const bitop = ['BITOP', 'OR', 'all', 'a', 'b'];
  t.strictSame(await pipeline(...times(100, bitop)), times(100, ':0\r\n'));
  t.equal((await pipeline(...times(100, [['MULTI'], bitop, ['EXEC']]).flat())).at(-1), '*1\r\n:0\r\n');
  t.ok(counts.inTurnMax <= 16, `${counts.inTurnMax} in one turn`);
});

t.test('the execution window holds back scripts and transactions, but no light writes', async (t) => {
  const share = new FairShare({
    clock: systemClock,
    scheduler: systemScheduler,
    commandTimeMs: 30_000,
    keepAlive() {},
  });
  share.onExecuted(10, Number.MAX_SAFE_INTEGER);
  const script = ['EVAL', 'return redis.call("INCR", KEYS[1])', '1', 'n'];
  for (const [unit, isHeld] of [
    [[script], true],
    [[['MULTI'], ['INCR', 'n'], ['EXEC']], true],
    [[['SET', 'n', '100']], false],
  ] as const) {
    const { counts, pipeline } = await start(t, share);
    await pipeline(...times(100, unit).flat());
    t.equal(counts.inTurnMax <= 10, isHeld, `${unit[0][0]}: ${counts.inTurnMax} in one turn`);
    t.strictSame(await pipeline(['GET', 'n']), ['$3\r\n100\r\n']);
  }
});

t.test('EXEC past the budget answers one error and runs nothing', async (t) => {
  const { pipeline } = await start(t);
  const bitop = ['BITOP', 'OR', 'all', ...times(20_000, 'day')];
  await pipeline(['SETBIT', 'day', '8388607', '1']);
  const replies = await pipeline(['MULTI'], ['SET', 'a', '1'], ['CLIENT', 'SETNAME', 'x'], bitop, ['EXEC']);
  t.matchStrict(
    replies.at(-1),
    /^-EXECABORT Transaction discarded because of: Request too large: .* Nothing was changed/,
  );
  t.matchStrict(await pipeline(['EXISTS', 'a', 'all'], ['CLIENT', 'GETNAME'], bitop), [
    exactly(':0\r\n'),
    exactly('$-1\r\n'),
    /^-ERR Request too large/,
  ]);
});

t.test('the window of heavy reads grows with fast reads and closes after a slow one', async (t) => {
  const window = new HeavyWindow();
  const size = (): number => {
    let pending = 0;
    while (window.admit('unbounded', true, pending)) pending++;
    return pending;
  };
  const sizes = [0.1, 0.1, 0.1, 0.1, 0.1, 50].map((elapsedMs) => {
    window.onRead('unbounded', elapsedMs);
    return size();
  });
  t.strictSame(sizes, [2, 4, 8, 16, 16, 1]);
});
