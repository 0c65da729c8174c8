import t, { type Test } from 'tap';
import { performance } from '../../../../src/base/timers.js';
import { Request } from '../../../../src/api/resp/request.js';
import { LIGHT } from '../../../../src/commands/light.js';
import type { Keyspace, WriteWaiter } from '../../../../src/replica/router.js';
import { SUPPORTED_LEVEL } from '../../../../src/state-machine/supported-level.js';
import type { FakeRouterOptions } from '../../../fixtures/fake-router-resp.js';
import { startRaft } from '../../../fixtures/replica/engine-clusters.js';
import { textOf } from '../../../fixtures/replica/scripts.js';
import { MIB, startOnSmallDisks } from '../../../fixtures/replica/small-disks.js';
import { openRespSession } from '../../../fixtures/resp-session.js';

/** Checks the reply of each command, and whether it was offered to `Keyspace.call`, which declines it. */
async function checkOffers(
  t: Test,
  options: FakeRouterOptions,
  table: readonly (readonly [line: string, isOffered: boolean, reply: RegExp])[],
): Promise<void> {
  const { client, router } = await openRespSession(t, options);
  const offered: string[] = [];
  const keyspace: Keyspace = router.defaultKeyspace;
  keyspace.call = (name) => {
    offered.push(name);
    return false;
  };
  for (const [line, isOffered, reply] of table) {
    const words = line.split(' ');
    t.matchStrict(await client.ask(...words), reply, line.slice(0, 40));
    t.strictSame(offered.splice(0), isOffered ? [words[0]?.toLowerCase()] : [], line.slice(0, 40));
  }
}

t.test('only light calls take the fast path', async (t) => {
  await checkOffers(t, {}, [
    [`RPUSH list${' a'.repeat(LIGHT.argumentsMax - 1)}`, true, /^:31/],
    [`RPUSH list${' a'.repeat(LIGHT.argumentsMax)}`, false, /^:63/],
    [`RPUSH list ${'a'.repeat(LIGHT.argumentBytesMax + 1)}`, false, /^:64/],
    ['LPOP list', true, /^\$1/],
    ['LPOP list 2', false, /^\*2/],
    ['XADD stream * a b', true, /^\$/],
    ['XADD stream MAXLEN 1 * a b', false, /^\$/],
    ['INCR list', true, /^-WRONGTYPE/],
    ['SET text a GET', false, /^\$-1/],
  ]);
});

t.test('a call near the size limits is planned', async (t) => {
  await checkOffers(t, { limits: { keyBytes: 4, valueBytes: 30 } }, [
    ['SADD four a', true, /^:1/],
    ['SADD fives a', false, /^-ERR .*key/i],
    ['SADD  a', false, /^-ERR .*key/i],
    [`SADD four ${'a'.repeat(30)}`, false, /^:1/],
    [`SADD four ${'a'.repeat(31)}`, false, /^-ERR .*value/i],
  ]);
});

t.test('a light call resets the idle time of its key', async (t) => {
  let nowMs = Math.ceil(performance.now());
  t.capture(performance, 'now', () => nowMs);
  const { expect } = await openRespSession(t);
  await expect([['MSET a 1 b 1', '+OK\r\n']]);
  nowMs += 5000;
  await expect([
    ['INCR a', ':2\r\n'],
    ['OBJECT IDLETIME a', ':0\r\n'],
    ['OBJECT IDLETIME b', ':5\r\n'],
  ]);
});

/** Resolves to the reply of an INCR, to its error code, or to 'declined'. */
function increment(keyspace: Keyspace): Promise<string> {
  const words = new Request();
  words.setInline([Buffer.from('incr'), Buffer.from('count')]);
  return new Promise((resolve, reject) => {
    const waiter: WriteWaiter = {
      onPut: reject,
      onResult: (_token, { replies }) => resolve(textOf(replies ?? null)),
      onError: (_token, { code }) => resolve(code),
    };
    if (keyspace.call?.('incr', words, waiter, 0) !== true) resolve('declined');
  });
}

for (const engine of ['raft', 'semisync'] as const) {
  t.test(`a ${engine} member declines light calls that it has to refuse or measure`, async (t) => {
    const cluster = await startOnSmallDisks(t, engine, [100_000, 100_000]);
    const [leader, follower] = [cluster.node('n1'), cluster.node('n2')];
    await cluster.sleep(1000);
    t.equal(await increment(leader.keyspace), '1');
    t.equal(await increment(follower.keyspace), engine === 'raft' ? '2' : 'declined', 'at a follower');
    cluster.diskOf('n2').capacityBytes -= cluster.diskOf('n2').freeBytes - MIB;
    await cluster.until('the leader knows of the full disk', () => leader.space?.rooms.areAmple === false);
    t.equal(await increment(leader.keyspace), 'declined', "with a follower's disk nearly full");
  });
}

t.test('a draining replica declines light calls', async (t) => {
  const cluster = await startRaft(t, { replicas: 1 });
  const node = cluster.node('n1');
  await cluster.until('the feature level', () => node.member.groupLevel.current === SUPPORTED_LEVEL);
  t.equal(await increment(node.keyspace), '1');
  node.router.draining = true;
  t.equal(await increment(node.keyspace), 'declined');
});
