/**
 * Records a log of release 0.2 with every call that it has, and with scripts that it computes wrongly:
 * `node dist/test/compat/pinned/record-level-0.js`.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assert } from '../../../src/base/assert.js';
import { createPrng } from '../../../src/base/prng.js';
import { commandsOf } from '../../../src/cli/commands/stored-text.js';
import type { KvStateMachine } from '../../../src/state-machine/index.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { drawCommands, FAMILIES, type Words } from '../../fixtures/call-commands.js';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';
import { releasedCli, requireReleased } from '../build.js';
import { copyData, writeArchive } from './archive.js';
import { LEVEL_0, listing, loggedPayloads, NO_CHECKPOINT, type Level0Facts } from './level-0.js';

const RELEASED = requireReleased('4495295b');
const COMMANDS_PER_FAMILY = 600;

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
  const prng = createPrng(1);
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
    ['PUT', '/kv/http?ttl_ms=3000000000000', { value: '1' }],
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

const scratch = mkdtempSync(join(tmpdir(), 'kvorum-pinned-'));
const out = join(scratch, 'out');
const cluster = await TestCluster.create(scratch, LEVEL_0);
await cluster.startAll({ cli: releasedCli(RELEASED) });
const writer = await RawClient.open(cluster.replica('n1').redisPort);
await writeCommands(writer);
await writeScripts(writer);
writer.close();
const statuses = await writeOperations(cluster.url('n1'));
assert(Math.max(...statuses) < 300, 'the release has taken every operation');
const items = await listing(cluster.url('n1'));
await cluster.close();
mkdirSync(out);
copyData(cluster.dataDir, join(out, 'data'));

const kv = (await import(join(RELEASED, 'dist/src/kv/index.js'))) as { KvStateMachine: typeof KvStateMachine };
const { CALLS } = (await import(join(RELEASED, 'dist/src/kv/calls/table.js'))) as { CALLS: Map<string, unknown> };
const unused = new Set(CALLS.keys());
const machine = kv.KvStateMachine.open(NO_CHECKPOINT, null);
const digests = (await loggedPayloads(join(cluster.dataDir, 'n1'))).map((payload) => {
  for (const { name } of (commandsOf(payload, false) ?? []).flatMap(({ calls }) => calls?.list ?? []))
    unused.delete(name);
  machine.applyBatch(payload, null);
  return machine.digest();
});
assert(unused.size === 0, `the log holds every call of the release, also ${[...unused].join()}`);
const facts: Level0Facts = { items, digests };
writeFileSync(join(out, 'facts.json'), JSON.stringify(facts));
process.stdout.write(`${writeArchive('clusters/4495295b-level-0', out)}: ${digests.length} entries\n`);
rmSync(scratch, { recursive: true });
