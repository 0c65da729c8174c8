/** A log that release 4495295b wrote replays to the state that it gave there, also where that state is wrong. */
import { join } from 'node:path';
import t from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import { groupId, replicaId } from '../../src/base/brand.js';
import { createPrng } from '../../src/base/prng.js';
import { commandsOf, commandText } from '../../src/cli/commands/stored-text.js';
import { KvStateMachine, type KvBase } from '../../src/state-machine/index.js';
import { openStorage } from '../../src/storage/index.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { drawCommands, FAMILIES, type Words } from '../fixtures/call-commands.js';
import { effort, FIRST_SEED } from '../fixtures/effort.js';
import { containing } from '../fixtures/patterns.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { releasedCli, requireReleased } from './build.js';

t.setTimeout(900_000);

const RELEASED = requireReleased('4495295b');
const NO_CHECKPOINT: KvBase = { get: () => undefined, has: () => false, range: () => [] };
const COMMANDS_PER_FAMILY = effort(150, 600);

/** Stores the reply of a command, so that replies and error texts become part of the state. */
const RECORD_CALL = "redis.call('SET', 'reply', cmsgpack.pack(redis.pcall(unpack(ARGV))))";

/** Expressions that the release computes wrongly or refuses, and some that it gets right. */
const EXPRESSIONS = [
  "string.format('%d %x %i %u', 1735689600000, 2^40, -2^33, 2^32 + 5)",
  "tonumber('ffffffffff', 16)",
  "string.sub('abcdef', 2^32 + 2), string.rep('a', 2^32 + 2), string.byte('abc', 2^32 + 1)",
  "redis.call('PEXPIREAT', 'timed', string.format('%d', 4102444800000))",
  'cjson.encode_keep_buffer(false)',
  'cjson.encode_sparse_array(true)',
  'cjson.encode_number_precision(3)',
  'cjson.decode_max_depth(5)',
  "cjson.encode({ 1 / 3, 2^53, { a = cjson.null } }), cjson.decode('[1e400')",
  "redis.pcall('HSET', 'hash', 'field', 'value')",
  "redis.call('HSET', 'hash', 'field', 'value')",
  "redis.pcall('SELECT', 0), redis.pcall('INFO'), redis.pcall('GET'), redis.pcall('NOSUCH')",
  "pcall(redis.call, 'INCR', 'text')",
  "pcall(error, { err = 'MINE own' })",
  "redis.call('TIME'), math.random(), math.random(1000)",
  "struct.pack('>i8', 2^40), bit.tohex(2^33 + 7), redis.sha1hex('')",
  "redis.call('PUBLISH', 'news', 'text')",
  'undefined_global',
];

/** A script that passes the step limit if ARGV[1] is large enough, and is then undone. */
const NEAR_LIMIT = "for i = 1, 2000 do redis.call('INCR', 'steps') end for i = 1, tonumber(ARGV[1]) do end return 1";

async function send(client: RawClient, requests: readonly Words[]): Promise<void> {
  client.send(Buffer.concat(requests.map((words) => encodeRequest(...words))));
  await client.replies(requests.length);
}

/** Each drawn command runs alone, in a transaction, and in a script. */
async function writeCommands(client: RawClient): Promise<void> {
  const prng = createPrng(FIRST_SEED);
  const extra: readonly Words[] = [['RANDOMKEY'], ['SCAN', '0'], ['KEYS', '*'], ['DBSIZE'], ['FLUSHDB'], ['FLUSHALL']];
  for (const family of Object.values(FAMILIES)) {
    for (const words of [...drawCommands(prng, family, Date.now(), COMMANDS_PER_FAMILY), ...extra]) {
      await send(client, [words, ['MULTI'], words, ['EXEC'], ['EVAL', RECORD_CALL, '0', ...words]]);
    }
  }
}

async function writeScripts(client: RawClient): Promise<void> {
  await send(client, [
    ['MSET', 'text', 'abc', 'timed', '1'],
    ['SCRIPT', 'LOAD', 'return 1'],
    ['SCRIPT', 'FLUSH'],
  ]);
  for (const [at, expression] of EXPRESSIONS.entries()) {
    const caught = `redis.call('SET', 'caught-${at}', cmsgpack.pack({ pcall(function() return ${expression} end) }))`;
    const uncaught = `redis.call('INCR', 'before') local result = { ${expression} } redis.call('INCR', 'after')`;
    await send(client, [
      ['EVAL', caught, '0'],
      ['EVAL', uncaught, '0'],
    ]);
  }
  await send(client, [['WATCH', 'text', 'absent'], ['MULTI'], ['EVAL', 'not Lua', '0'], ['INCR', 'after'], ['EXEC']]);
  // The search ends with one script exactly at the limit, and one just past it.
  for (let [fits, fails] = [0, 2 ** 23]; fails - fits > 1;) {
    const middle = (fits + fails) / 2;
    if ((await client.ask('EVAL', NEAR_LIMIT, '0', String(middle))) === ':1\r\n') fits = middle;
    else fails = middle;
  }
}

async function writeOperations(url: string): Promise<readonly number[]> {
  const put = { op: 'put', key: 'txn', value: '1' };
  const session = '?client_id=c&seq=1';
  const requests: readonly (readonly [method: string, path: string, body?: unknown])[] = [
    ['PUT', '/kv/http?ttl_ms=3600000', { value: '1' }],
    ['PUT', `/kv/once${session}`, { value: '1' }],
    ['PUT', `/kv/once${session}`, { value: '1' }],
    ['POST', '/kv/http/cas', { expected: '1', value: '2' }],
    [
      'POST',
      '/kv/mput',
      {
        entries: [
          { key: 'one', value: 'x'.repeat(5000) },
          { key: 'two', value: '2' },
        ],
      },
    ],
    ['POST', '/kv/mdelete', { keys: ['two', 'absent'] }],
    // oxlint-disable-next-line unicorn/no-thenable -- `then` is a member of the body of /txn
    ['POST', '/txn', { if: [{ key: 'http', value: '0' }], then: [put], else: [put, { op: 'get', key: 'http' }] }],
    ['DELETE', '/kv/once'],
  ];
  const statuses: number[] = [];
  for (const [method, path, body] of requests) {
    const content =
      body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
    statuses.push((await fetch(url + path, { method, ...content })).status);
  }
  return statuses;
}

/** Values and revisions of the keys that do not expire during the test. */
async function listing(url: string): Promise<unknown> {
  const { items } = (await (await fetch(`${url}/kv?limit=1000`)).json()) as { items: Record<string, unknown>[] };
  return items.map(({ key, revision, value, value_base64, version }) => [
    key,
    value ?? value_base64,
    revision,
    version,
  ]);
}

async function loggedPayloads(dir: string): Promise<readonly Uint8Array[]> {
  const identity = { cluster: 'test', replica: replicaId('n1') };
  const storage = await openStorage({ dir, identity, segmentBytes: 64 * 1024 * 1024, fsync: false });
  const { baseIndex, entries } = assertDefined(storage.log.recovered.get(groupId('default', 0)), 'the group has a log');
  await storage.close();
  t.equal(baseIndex, 0, 'the log is whole');
  return entries.filter(({ kind }) => kind === 'commands').map(({ payload }) => payload);
}

const storage = { fsync: false, retainBytes: 1024 ** 3 };
const cluster = await TestCluster.of(t, { replicas: 1, settings: { storage } });
await cluster.startAll({ cli: releasedCli(RELEASED) });
const writer = await RawClient.open(cluster.replica('n1').redisPort);
await writeCommands(writer);
await writeScripts(writer);
writer.close();
const statuses = await writeOperations(cluster.url('n1'));
const before = await listing(cluster.url('n1'));
await cluster.stopAll('kill');

t.test('both state machines have the same digest after every entry', async (t) => {
  t.strictSame(
    statuses.filter((status) => status >= 300),
    [],
    'the release has taken every operation',
  );
  const kv = (await import(join(RELEASED, 'dist/src/kv/index.js'))) as { KvStateMachine: typeof KvStateMachine };
  const { CALLS } = (await import(join(RELEASED, 'dist/src/kv/calls/table.js'))) as { CALLS: Map<string, unknown> };
  const unused = new Set(CALLS.keys());
  const [released, current] = [kv.KvStateMachine.open(NO_CHECKPOINT, null), KvStateMachine.open(NO_CHECKPOINT, null)];
  for (const payload of await loggedPayloads(join(cluster.dataDir, 'n1'))) {
    const commands = commandsOf(payload, false) ?? [];
    for (const { name } of commands.flatMap(({ calls }) => calls?.list ?? [])) unused.delete(name);
    released.applyBatch(payload, null);
    current.applyBatch(payload, null);
    if (current.digest() === released.digest()) continue;
    t.fail(`seed ${FIRST_SEED}: the states differ after ${commands.map(commandText).join('; ')}`);
    return;
  }
  t.strictSame([...unused], [], 'the log holds every call of the release');
});

t.test('this version opens the directory, and runs new scripts at the new feature level', async (t) => {
  await cluster.startAll();
  t.strictSame(await listing(cluster.url('n1')), before);
  const client = await RawClient.open(cluster.replica('n1').redisPort);
  t.teardown(() => client.close());
  t.matchStrict(
    await client.ask('GET', 'caught-0'),
    containing('-2147483648'),
    'the wrong result of the release is kept',
  );
  t.equal(await client.ask('EVAL', "return string.format('%d', 1735689600000)", '0'), '$13\r\n1735689600000\r\n');
});

t.test('both releases refuse the directory from then on', async (t) => {
  await cluster.stopAll('drain');
  for (const release of [RELEASED, requireReleased('5daa68d')]) {
    await t.rejects(
      cluster.start('n1', { cli: releasedCli(release) }),
      /^ended with 3:.*has format 3, written by Kvorum/s,
    );
  }
});
