/** The commands and options that are newer than 0.3, where Valkey is no reference: Redis' forms, levels, rights and engines. */
import t from 'tap';
import { openRespSession } from '../../../../fixtures/resp-session.js';
import { encodeRequest, RawClient } from '../../../../fixtures/resp-wire.js';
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

t.test('below feature level 3 the options get the replies of 0.3, and INFO reports its version', async (t) => {
  const { expect } = await openRespSession(t, { featureLevel: 2 });
  await expect([
    ['SET k a', OK],
    ['SET k b IFEQ a', '-ERR syntax error\r\n'],
    ['DELIFEQ k a', /^-ERR DELIFEQ needs feature level 3/],
    ['GEOADD g 1 1 m', /^-ERR GEOADD needs feature level 3/],
    ['GEOPOS g m', /^-ERR GEOPOS needs feature level 3/],
    ['MULTI', OK],
    ['SET k b IFEQ a', '+QUEUED\r\n'],
    ['ZRANK z m WITHSCORE', '+QUEUED\r\n'],
    ['XREAD STREAMS s +', '+QUEUED\r\n'],
    ['EXEC', /^\*3\r\n-ERR syntax error\r\n-ERR wrong number [^\r]*\r\n-ERR Invalid stream ID/],
    ['GET k', '$1\r\na\r\n'],
    ['INFO server', /redis_version:7\.0\.15\r\n/],
  ]);
});

t.test('SET with a comparison waits until the feature level of a starting replica has settled', async (t) => {
  const { client, expect, router } = await openRespSession(t, { featureLevel: 0 });
  const level = { current: 0, waitsFor: [], settling: null as Promise<void> | null };
  let settle = (): void => undefined;
  level.settling = new Promise((resolve) => (settle = resolve));
  Object.assign(router, { featureLevel: level });
  await expect([['SET k a NX EX 100', OK]]);
  const waited = new Promise<void>((resolve) => {
    const { settling } = level;
    Object.defineProperty(level, 'settling', { get: () => (resolve(), level.current === 0 ? settling : null) });
  });
  const reply = client.ask('SET', 'k', 'b', 'IFEQ', 'a');
  await waited;
  level.current = router.defaultKeyspace.featureLevel = 3;
  settle();
  t.equal(await reply, OK);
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

t.test('the destination of GEORADIUS needs the right to write it', async (t) => {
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
  while (!(await client.ask('INFO', 'clients')).includes('blocked_clients:1'));
  await client.ask('XADD', 's', '1-1', 'f', 'v');
  t.match(await reader.reply(), /\r\n1-1\r\n/);
  await client.ask('XADD', 's', '2-1', 'f', 'v');
  t.match(
    await reader.ask('XREAD', 'BLOCK', '0', 'STREAMS', 's', '+'),
    /^\*1\r\n\*2\r\n\$1\r\ns\r\n\*1\r\n\*2\r\n\$3\r\n2-1/,
  );
});

t.test('XREAD with + returns the last entry that exists, as in Redis, where Valkey 9.1 returns none', async (t) => {
  const { client } = await openRespSession(t);
  for (const id of ['1-1', '2-1']) await client.ask('XADD', 's', id, 'f', 'v');
  await client.ask('XDEL', 's', '2-1');
  t.match(await client.ask('XREAD', 'STREAMS', 's', '+'), /\r\n1-1\r\n/);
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
