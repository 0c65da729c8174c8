/** The commands and options that are newer than 0.3, where Valkey is no reference: Redis' forms, levels, rights and engines. */
import t from 'tap';
import { performance } from '../../../../../src/base/timers.js';
import { openRespSession } from '../../../../fixtures/resp-session.js';
import { encodeRequest, RawClient } from '../../../../fixtures/resp-wire.js';
import { until } from '../../../../fixtures/until.js';
import { accessWith, tokenOf, userWith } from '../../../../fixtures/users.js';

const [OK, NIL] = ['+OK\r\n', '$-1\r\n'];

t.test('SET … IFNE and DELEX are the conditional writes of Redis', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['SET k a IFNE a', OK],
    ['SET k b IFNE a', NIL],
    ['SET k b IFNE c GET', '$1\r\na\r\n'],
    ['SET k c IFNE a IFEQ b', '-ERR syntax error\r\n'],
    ['DELEX k IFEQ a', ':0\r\n'],
    ['DELEX k IFNE b', ':0\r\n'],
    ['DELEX k IFSO b', /^-ERR Invalid condition/],
    ['DELEX k IFEQ', /^-ERR wrong number of arguments/],
    ['DELEX k IFEQ b', ':1\r\n'],
    ['DELEX k IFNE b', ':0\r\n'],
    ['SADD s m', ':1\r\n'],
    ['DELEX s IFNE b', /^-ERR Key should be of string type/],
    ['DELEX s', ':1\r\n'],
  ]);
});

t.test('INFO counts expired fields, and the hashes that have expiring ones', async (t) => {
  const { expect, router } = await openRespSession(t);
  router.defaultKeyspace.expiredFields = 3;
  await expect([
    ['HSET plain f v', ':1\r\n'],
    ['HSETEX h EX 100 FIELDS 2 a 1 b 2', ':1\r\n'],
    ['INFO keyspace', /\ndb0:keys=2,expires=0,avg_ttl=0,keys_with_volatile_items=1\r\n/],
    ['HPERSIST h FIELDS 2 a b', '*2\r\n:1\r\n:1\r\n'],
    ['INFO keyspace', /\ndb0:keys=2,expires=0,avg_ttl=0\r\n/],
    ['INFO stats', /\nexpired_keys:0\r\nexpired_fields:3\r\nexpired_subkeys:3\r\n/],
    ['CONFIG RESETSTAT', OK],
    ['INFO stats', /\nexpired_fields:0\r\n/],
  ]);
});

t.test('with CLIENT NO-TOUCH only TOUCH resets the idle time of a key that is read', async (t) => {
  let nowMs = Math.ceil(performance.now());
  t.capture(performance, 'now', () => nowMs);
  const { expect } = await openRespSession(t);
  await expect([['MSET a 1 b 1 c 1', OK]]);
  nowMs += 5000;
  await expect([
    ['CLIENT NO-TOUCH on', OK],
    ['CLIENT INFO', / flags=T /],
    ['GET a', '$1\r\n1\r\n'],
    ['TOUCH b', ':1\r\n'],
    ['RESET', '+RESET\r\n'],
    ['GET c', '$1\r\n1\r\n'],
    ['OBJECT IDLETIME a', ':5\r\n'],
    ['OBJECT IDLETIME b', ':0\r\n'],
    ['OBJECT IDLETIME c', ':0\r\n'],
  ]);
});

t.test('sanitize-dump-payload is accepted, and the Lua debugger is refused by name', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['CONFIG SET sanitize-dump-payload yes', OK],
    ['SCRIPT DEBUG yes', /^-ERR SCRIPT DEBUG is not offered: /],
  ]);
});

t.test('a leaderless keyspace refuses a comparison', async (t) => {
  const { expect } = await openRespSession(t, { leaderless: true });
  await expect([
    ['SELECT likes', OK],
    ['SET k a', OK],
    ['SET k b IFEQ a', /^-ERR unsupported_by_engine /],
    ['DELIFEQ k a', /^-ERR unsupported_by_engine /],
    ['GET k', '$1\r\na\r\n'],
  ]);
});

t.test('the destination of GEORADIUS and each key of MSETEX need the right to write them', async (t) => {
  const { text, token } = tokenOf('maps');
  const users = [userWith('maps', { role: 'write', prefix: 'maps:' })];
  const { expect } = await openRespSession(t, { access: accessWith({ users, tokens: [token] }) });
  await expect([
    [`AUTH ${text}`, OK],
    ['GEOADD maps:a 1 1 m', ':1\r\n'],
    ['GEORADIUS maps:a 1 1 1 km STORE maps:b', ':1\r\n'],
    ['GEORADIUS maps:a 1 1 1 km STORE maps:b STOREDIST other', /^-NOPERM /],
    ['GEORADIUSBYMEMBER maps:a m 1 km STORE other', /^-NOPERM /],
    ['GEOSEARCHSTORE other maps:a FROMMEMBER m BYRADIUS 1 km', /^-NOPERM /],
    ['MSETEX 2 maps:c other maps:d other EX 100', ':1\r\n'],
    ['MSETEX 2 maps:c 1 other 2', /^-NOPERM /],
  ]);
});

t.test('COUNT finds the nearest of more members than a search holds at once', async (t) => {
  const { client } = await openRespSession(t);
  const members = Array.from({ length: 3000 }, (_, at) => [String((at - 1500) / 1000), '1', `m${at}`]);
  await client.ask('GEOADD', 'g', ...members.flat());
  const search = (...options: string[]): Promise<string> =>
    client.ask('GEOSEARCH', 'g', 'FROMLONLAT', '0.0002', '1', 'BYRADIUS', 'inf', 'km', 'COUNT', '2', ...options);
  t.equal(await search(), '*2\r\n$5\r\nm1500\r\n$5\r\nm1501\r\n');
  t.equal(await search('DESC'), '*2\r\n$2\r\nm0\r\n$2\r\nm1\r\n');
});

t.test('XREAD with + waits for the first entry of an empty stream', async (t) => {
  const { client, server } = await openRespSession(t);
  const reader = await RawClient.open(server.address.port);
  t.teardown(() => reader.close());
  reader.send(encodeRequest('XREAD', 'BLOCK', '0', 'STREAMS', 's', '+'));
  await until('a blocked client', async () => (await client.ask('INFO', 'clients')).includes('blocked_clients:1'));
  await client.ask('XADD', 's', '1-1', 'f', 'v');
  t.matchStrict(await reader.reply(), /\r\n1-1\r\n/);
  await client.ask('XADD', 's', '2-1', 'f', 'v');
  t.matchStrict(
    await reader.ask('XREAD', 'BLOCK', '0', 'STREAMS', 's', '+'),
    /^\*1\r\n\*2\r\n\$1\r\ns\r\n\*1\r\n\*2\r\n\$3\r\n2-1/,
  );
});

t.test('XREAD with + returns the last entry that exists, as in Redis, where Valkey 9.1 returns none', async (t) => {
  const { client } = await openRespSession(t);
  for (const id of ['1-1', '2-1']) await client.ask('XADD', 's', id, 'f', 'v');
  await client.ask('XDEL', 's', '2-1');
  t.matchStrict(await client.ask('XREAD', 'STREAMS', 's', '+'), /\r\n1-1\r\n/);
});

t.test('WAITAOF waits for the fsync of this replica', async (t) => {
  const { client, expect, router } = await openRespSession(t);
  let isDurable = false;
  Object.assign(router.defaultKeyspace, { isDurable: () => isDurable });
  await expect([
    ['SET k v', OK],
    ['WAITAOF 0 1 0', '*2\r\n:0\r\n:1\r\n'],
    ['WAITAOF 1 1 10', '*2\r\n:0\r\n:1\r\n'],
  ]);
  const reply = client.ask('WAITAOF', '1', '1', '0');
  setImmediate(() => (isDurable = true));
  t.equal(await reply, '*2\r\n:1\r\n:1\r\n');
});

t.test('CLIENT KILL MAXAGE spares younger connections', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['CLIENT KILL MAXAGE 1000 SKIPME no', ':0\r\n'],
    ['CLIENT KILL MAXAGE 0', '-ERR maxage should be greater than 0\r\n'],
  ]);
});
