// What a program's tests do with an embedded cluster, under any test runner.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { get } from 'node:http';
import { connect as dial } from 'node:net';

async function ask(node, line) {
  const socket = dial(Number(node.endpoints.redis.split(':')[1]), '127.0.0.1');
  socket.write(`${line}\r\n`);
  const [reply] = await once(socket, 'data');
  socket.destroy();
  return String(reply);
}

/** Uses what depends on timers, ticks or clocks: writes, watches, locks, scripts, expiry and a blocking command. */
async function use(cluster, name) {
  const [kv, leader] = [cluster.client(), await cluster.leader()];
  const keys = Array.from({ length: 20 }, (_, at) => `${name}:${at}`);
  const watch = kv.watch({ key: `${name}:brief` });
  await watch.ready;
  await Promise.all(keys.map((key) => kv.put(key, key)));
  assert.equal((await kv.get(keys[19])).value, keys[19]);
  assert.equal(await ask(leader, `SET ${name}:brief 1 PX 50`), '+OK\r\n');
  assert.equal((await watch.next()).value.changes[0].type, 'put');
  assert.equal((await watch.next()).value.changes[0].type, 'expire');
  assert.equal(await ask(leader, 'EVAL "return 7" 0'), ':7\r\n');
  assert.equal(await ask(leader, 'BLPOP nothing 0.05'), '*-1\r\n');
  const first = await kv.lock(name);
  const second = kv.lock(name);
  await first.release();
  await (await second).release();
  kv.close();
}

/** Starts a cluster on disk, uses it, replaces its leader and opens its data again. `fake` switches fake timers on. */
async function lifeOf({ connect, createCluster }, dataDir, { fake, restore }, isFakedFirst) {
  if (isFakedFirst) fake();
  const cluster = await createCluster({ dataDir });
  if (!isFakedFirst) fake();
  await use(cluster, 'faked');
  const leader = await cluster.leader();
  const [described] = await once(get(`${leader.endpoints.http}/openapi.json`, { agent: false }), 'response');
  assert.equal(described.resume().statusCode, 200);
  await leader.close();
  await use(cluster, 'elected');
  if (isFakedFirst) restore();
  await use(cluster, 'later');
  await cluster.close();

  // Writes beyond this bound wait for checkpoints, which another thread writes.
  const storage = { ...cluster.topology.storage, checkpointBytes: 2 ** 20 };
  const again = await createCluster({ topology: { ...cluster.topology, storage } });
  const nodes = again.nodes.map(({ endpoints }) => endpoints.http);
  const [open, kv] = [again.client(), connect({ nodes, user: 'root', password: 'a long enough password' })];
  await open.createUser({ name: 'root', password: 'a long enough password', role: 'admin' });
  assert.equal((await kv.get('later:0')).value, 'later:0');
  for (let at = 0; at < 12; at++) await kv.put(`large:${at}`, randomBytes(400_000));
  for (const client of [open, kv]) client.close();
  await again.close();
}

/** Declares the tests with a runner's `test`. With FAKED_AT_IMPORT=1, the timers are faked before the package is loaded. */
export function declareTests(test, timers) {
  const run = async (isFakedFirst) => {
    const dataDir = mkdtempSync('data-');
    try {
      await lifeOf(await import('kvorum'), dataDir, timers, isFakedFirst);
    } finally {
      timers.restore();
      rmSync(dataDir, { recursive: true, force: true });
    }
  };
  test('in memory', async () => {
    if (process.env.FAKED_AT_IMPORT === '1') timers.fake();
    const cluster = await (await import('kvorum')).createCluster({ replicas: 1 });
    await use(cluster, 'memory');
    await cluster.close();
    timers.restore();
  });
  test('with timers faked before the start', () => run(true));
  test('with timers faked after the start', () => run(false));
}
