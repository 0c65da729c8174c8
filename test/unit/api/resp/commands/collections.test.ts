/** The context of the collection commands: engines, rights, settings and introspection. */
import t from 'tap';
import type { Client } from '../../../../../src/api/resp/client.js';
import { availabilityOf } from '../../../../../src/api/resp/commands/availability.js';
import type { Request } from '../../../../../src/api/resp/request.js';
import { ElementStore } from '../../../../../src/kv/collections/element-store.js';
import { LOWEST_LEVEL } from '../../../../../src/kv/feature-level.js';
import { SUPPORTED_LEVEL } from '../../../../../src/state-machine/supported-level.js';
import { writes } from '../../../../../src/api/resp/metadata.js';
import { callNamed, CALLS, COLLECTIONS_LEVEL } from '../../../../../src/commands/table.js';
import { openRespSession } from '../../../../fixtures/resp-session.js';
import { accessWith, tokenOf, userWith } from '../../../../fixtures/users.js';

const OK = '+OK\r\n';
const ABORTED = /^-EXECABORT /;
const CALL = 'return(redis.pcall(unpack(ARGV)))';

/** A call with a valid arity for each command of collections. */
const EVERY_CALL = [...CALLS.values()]
  .filter(({ level }) => level === COLLECTIONS_LEVEL)
  .map(({ arity, name }) => [name, ...Array.from({ length: Math.abs(arity) - 1 }, () => '1')]);

t.test('a leaderless keyspace refuses every command of collections, and names a keyspace that can', async (t) => {
  const { client } = await openRespSession(t, { keyspaces: ['default'], leaderless: true });
  await client.ask('SELECT', 'likes');
  const refusal = /^-ERR unsupported_by_engine [A-Z]+ .* The keyspace can: default\.\r\n$/;
  for (const words of EVERY_CALL) t.matchStrict(await client.ask(...words), refusal, words.join(' '));
});

t.test('a command above the feature level is refused', async (t) => {
  const spec = { ...callNamed('lpush'), level: SUPPORTED_LEVEL };
  const { router } = await openRespSession(t, { featureLevel: LOWEST_LEVEL });
  const client = { server: { router }, keyspace: router.defaultKeyspace } as unknown as Client;
  const refusal = availabilityOf(spec).unavailable?.(client, {} as Request);
  t.matchStrict(refusal?.message, /^ERR LPUSH needs feature level 10, and the cluster is at level 9: /);
});

t.test('a script returns doubles and sets', async (t) => {
  const { client } = await openRespSession(t);
  await client.ask('HELLO', '3');
  t.equal(
    await client.ask('EVAL', 'return {{double = 1.5}, {set = {m = true}}}', '0'),
    '*2\r\n,1.5\r\n~1\r\n$1\r\nm\r\n',
  );
});

t.test('subcommands that are not offered are refused by name', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([['memory purge', /^-ERR MEMORY PURGE is not offered: /]]);
  for (const [line, name] of [
    ['MEMORY PURGE', 'MEMORY PURGE'],
    ['CLUSTER MEET 127.0.0.1 1', 'CLUSTER MEET'],
  ] as const) {
    await expect([
      ['MULTI', OK],
      ['SET k v', '+QUEUED\r\n'],
      [line, new RegExp(`^-ERR ${name} is not offered: `)],
      ['EXEC', ABORTED],
    ]);
  }
});

t.test('rights apply to keys after numkeys, STREAMS or a subcommand, and patterns need all keys', async (t) => {
  const { text, token } = tokenOf('bob');
  const bob = userWith('bob', { role: 'write', prefix: 'own' }, { role: 'read', prefix: 'shown' });
  const { client } = await openRespSession(t, { access: accessWith({ users: [bob], tokens: [token] }) });
  await client.ask('AUTH', text);
  const allowed = `LMPOP 1 own LEFT, ZUNIONSTORE own 1 own2, ZINTER 2 own shown, SINTERCARD 1 shown LIMIT 1, SORT own,
    SORT_RO shown BY nosort, XREAD COUNT 1 STREAMS own shown 0 0, XGROUP CREATE own g 0 MKSTREAM, XINFO GROUPS own,
    XREADGROUP COUNT 1 GROUP streams other STREAMS own >, XGROUP HELP, BLPOP own 0.001, PFCOUNT own2 shown`;
  const denied = `LMPOP 2 own other LEFT, LMPOP 1 shown LEFT, ZUNIONSTORE own 1 other, ZUNIONSTORE other 1 own,
    ZINTER 2 own other, SINTERCARD 2 own other, SORT own BY other*, SORT_RO own GET other*, SORT own STORE other,
    XREAD STREAMS own other 0 0, XGROUP CREATE shown g 0, XINFO STREAM other, LMOVE own other LEFT LEFT,
    XREADGROUP COUNT 1 GROUP streams own STREAMS other >, XREADGROUP GROUP g c STREAMS shown >, BLPOP own other 1`;
  for (const [lines, isDenied] of [
    [allowed, false],
    [denied, true],
  ] as const) {
    for (const line of lines.split(/,\s+/)) {
      const reply = await client.ask(...line.split(' '));
      t.equal(/^-(NOPERM|ERR)/.exec(reply)?.[1], isDenied ? 'NOPERM' : undefined, line);
    }
  }
});

t.test('OBJECT ENCODING follows CONFIG SET, except in the log', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['HSET h a 1 b 2', ':2\r\n'],
    ['OBJECT ENCODING h', '$8\r\nlistpack\r\n'],
    ['CONFIG SET hash-max-ziplist-entries 1 hash-max-listpack-value 1kb', OK],
    ['CONFIG GET hash-max-listpack-entries', '*2\r\n$25\r\nhash-max-listpack-entries\r\n$1\r\n1\r\n'],
    ['CONFIG GET hash-max-ziplist-value', '*2\r\n$22\r\nhash-max-ziplist-value\r\n$4\r\n1024\r\n'],
    ['OBJECT ENCODING h', '$9\r\nhashtable\r\n'],
    ['DEBUG OBJECT h', / encoding:hashtable serializedlength:\d+ /],
    [`EVAL ${CALL} 0 OBJECT ENCODING h`, '$8\r\nlistpack\r\n'],
  ]);
});

t.test('MEMORY USAGE grows with the elements of a large collection', async (t) => {
  const { client } = await openRespSession(t);
  const members = Array.from({ length: 500 }, (_, at) => String(at).padStart(100, 'm'));
  await client.ask('RPUSH', 'list', ...members);
  await client.ask('SADD', 'set', ...members);
  await client.ask('HSET', 'hash', ...members.flatMap((member) => [member, '1']));
  await client.ask('ZADD', 'zset', ...members.flatMap((member) => ['1', member]));
  for (const member of members) await client.ask('XADD', 'stream', '*', 'f', member);
  for (const key of ['list', 'set', 'hash', 'zset', 'stream']) {
    const bytes = Number((await client.ask('MEMORY', 'USAGE', key)).slice(1));
    t.ok(bytes > 50_000 && bytes < 200_000, `${key}: ${bytes} bytes`);
  }
});

t.test('MEMORY USAGE with SAMPLES 0 counts elements of very unequal sizes', async (t) => {
  const { client } = await openRespSession(t);
  const members = Array.from({ length: 1000 }, (_, at) => (at === 700 ? 'x'.repeat(900_000) : `m${at}`));
  await client.ask('RPUSH', 'list', ...members);
  await client.ask('SADD', 'set', ...members);
  await client.ask('HSET', 'hash', ...members.flatMap((member, at) => [`f${at}`, member]));
  await client.ask('ZADD', 'zset', ...members.flatMap((member) => ['1', member]));
  for (const member of members) await client.ask('XADD', 'stream', '*', 'f', member);
  for (const key of ['list', 'set', 'hash', 'zset', 'stream']) {
    const reply = await client.ask('MEMORY', 'USAGE', key, 'SAMPLES', '0');
    const bytes = Number(reply.slice(1));
    t.ok(bytes > 900_000 && bytes < 3_000_000, `${key}: ${bytes} bytes`);
    t.equal(await client.ask('MEMORY', 'USAGE', key, 'SAMPLES', '1000'), reply);
    t.equal(await client.ask('EVAL', 'return redis.call("MEMORY", "USAGE", KEYS[1], "SAMPLES", 0)', '1', key), reply);
  }
});

t.test('MEMORY USAGE extrapolates from as many elements as SAMPLES names', async (t) => {
  const { client } = await openRespSession(t);
  const members = Array.from({ length: 1000 }, (_, at) => `m${at}`.padEnd(at % 200 === 150 ? 200_000 : 0, 'x'));
  await client.ask('RPUSH', 'list', ...members);
  await client.ask('SADD', 'set', ...members);
  await client.ask('HSET', 'hash', ...members.flatMap((member, at) => [`f${at}`, member]));
  await client.ask('ZADD', 'zset', ...members.flatMap((member) => ['1', member]));
  for (const member of members) await client.ask('XADD', 'stream', '*', 'f', member);
  for (const key of ['list', 'set', 'hash', 'zset', 'stream']) {
    const bytes = Number((await client.ask('MEMORY', 'USAGE', key, 'SAMPLES', '990')).slice(1));
    t.ok(bytes > 750_000 && bytes < 2_200_000, `${key}: ${bytes} bytes`);
  }
});

t.test('HSCAN, SSCAN and ZSCAN begin again at a cursor that is no position', async (t) => {
  const { client } = await openRespSession(t);
  const members = Array.from({ length: 600 }, (_, at) => `m${at}`);
  await client.ask('SADD', 's', ...members);
  await client.ask('HSET', 'h', ...members.flatMap((member) => [member, '1']));
  await client.ask('ZADD', 'z', ...members.flatMap((member) => ['1', member]));
  for (const key of ['s', 'h', 'z'])
    t.equal(await client.ask(`${key}scan`, key, String(2 ** 45)), await client.ask(`${key}scan`, key, '0'), key);
});

t.test('MEMORY USAGE with SAMPLES 0 holds few large elements at a time', async (t) => {
  const { client } = await openRespSession(t);
  for (let at = 0; at < 20; at++) await client.ask('HSET', 'hash', `f${at}`, 'x'.repeat(900_000));
  const scans = t.capture(ElementStore.prototype, 'scan', Reflect.get(ElementStore.prototype, 'scan'));
  const bytes = Number((await client.ask('MEMORY', 'USAGE', 'hash', 'SAMPLES', '0')).slice(1));
  t.ok(bytes > 18_000_000 && bytes < 18_010_000, `${bytes} bytes`);
  const pages = scans().map((call) => ('returned' in call ? (call.returned as readonly unknown[]).length : 0));
  t.equal(Math.max(...pages), 5);
});

t.test('COPY of a hash has the last writes, also after repeated copies', async (t) => {
  const { client } = await openRespSession(t);
  const fields = Array.from({ length: 200 }, (_, at) => [`field-${at}`, 'v'.repeat(50)]).flat();
  await client.ask('HSET', 'hash', ...fields);
  for (const change of [
    'HSET hash field-1 new',
    'HDEL hash field-2',
    'HEXPIRE hash 100 FIELDS 1 field-3',
    'HPERSIST hash FIELDS 1 field-3',
  ]) {
    await client.ask(...change.split(' '));
    for (let copies = 0; copies < 3; copies++) {
      await client.ask('COPY', 'hash', 'copy', 'REPLACE');
      t.equal(await client.ask('HGETALL', 'copy'), await client.ask('HGETALL', 'hash'), change);
    }
  }
});

t.test('a pause of writes holds XGROUP, whose subcommands write, and not XINFO', async (t) => {
  t.strictSame(
    ['xgroup', 'xinfo'].map((name) => writes(callNamed(name))),
    [true, false],
  );
});

t.test('MULTI refuses an unknown subcommand of a data command, and answers every queued command', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['MULTI', OK],
    ['OBJECT nope k', "-ERR unknown subcommand 'nope'. Try OBJECT HELP.\r\n"],
    ['EXEC', ABORTED],
    ['MULTI', OK],
    ['MEMORY USAGE k', '+QUEUED\r\n'],
    ['PING', '+QUEUED\r\n'],
    ['EXEC', /^\*2\r\n-ERR MEMORY USAGE .*\r\n\+PONG\r\n$/],
  ]);
});
