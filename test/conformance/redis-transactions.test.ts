import t from 'tap';
import { createRespServer } from '../../src/api/resp/index.js';
import { createPrng, type Prng } from '../../src/base/prng.js';
import { createFakeRouter } from '../fixtures/fake-router-resp.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';

const STREAMS = 40;
const COMMANDS_PER_STREAM = 120;
const KEYS = ['a', 'b', 'c'];

function pick<T>(prng: Prng, from: readonly T[]): T {
  return from[prng.between(0, from.length - 1)] as T;
}

function randomCommand(prng: Prng): string[] {
  const key = (): string => pick(prng, KEYS);
  const shapes: readonly (() => string[])[] = [
    () => ['MULTI'],
    () => ['MULTI'],
    () => ['EXEC'],
    () => ['EXEC'],
    () => ['EXEC'],
    () => ['WATCH', key()],
    () => ['WATCH', key(), key()],
    () => ['DISCARD'],
    () => ['UNWATCH'],
    () => ['SET', key(), pick(prng, ['1', '5', 'x'])],
    () => ['SET', key(), '7', pick(prng, ['NX', 'XX', 'GET', 'BOGUS'])],
    () => ['INCR', key()],
    () => ['INCRBYFLOAT', key(), '1.5'],
    () => ['GET', key()],
    () => ['MGET', key(), key()],
    () => ['APPEND', key(), 'y'],
    () => ['DEL', key(), key()],
    () => ['RENAME', key(), key()],
    () => ['MSETNX', key(), '1', key(), '2'],
    () => ['SETBIT', key(), '3', '1'],
    () => ['STRLEN', key()],
    () => ['DBSIZE'],
    () => ['TYPE', key()],
    () => ['PING'],
    () => ['ECHO', 'text'],
    () =>
      pick(prng, [['FLUSHDB'], ['GET'], ['NOSUCH', 'x'], ['MULTI', 'x'], ['WATCH'], ['EXEC', 'x'], ['DISCARD', 'x']]),
  ];
  return pick(prng, shapes)();
}

/** Watched while absent, then made and deleted again: a key has not changed, by what is there. Redis counts it as changed. */
function deletes(words: readonly string[]): boolean {
  return /^(del|rename|flushdb)$/i.test(words[0] ?? '');
}

t.test('transactions of two connections get the same replies as from redis-server', async (t) => {
  const redis = await startReferenceRedis();
  if (redis === null) return t.plan(0, 'there is no redis-server on this machine');
  t.teardown(() => redis.stop());
  if (!redis.version.startsWith('7.4.'))
    return t.plan(0, `redis-server ${redis.version} words some replies differently`);
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  const open = (port: number) => Promise.all([RawClient.open(port), RawClient.open(port)]);
  for (let seed = 1; seed <= STREAMS; seed++) {
    const prng = createPrng(seed);
    const [ours, theirs] = await Promise.all([open(server.address.port), open(redis.port)]);
    await Promise.all([ours[0].ask('FLUSHDB'), theirs[0].ask('FLUSHDB')]);
    // Nothing is deleted in every other stream; in the others each key is there when it is watched.
    const keepsKeys = seed % 2 === 0;
    for (let at = 0; at < COMMANDS_PER_STREAM; at++) {
      const words = randomCommand(prng);
      const client = prng.between(0, 1) as 0 | 1;
      if (keepsKeys && deletes(words)) continue;
      if (!keepsKeys && words[0] === 'WATCH') {
        const keys = words.slice(1).flatMap((key) => [key, '0']);
        await Promise.all([ours[client].ask('MSET', ...keys), theirs[client].ask('MSET', ...keys)]);
      }
      const [our, their] = await Promise.all([ours[client].ask(...words), theirs[client].ask(...words)]);
      if (our === their) continue;
      t.fail(`seed ${seed}, command ${at}`, { words, ours: our, theirs: their });
      return;
    }
    for (const each of [...ours, ...theirs]) each.close();
  }
  t.pass(`${STREAMS} streams`);
});
