import t from 'tap';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import type { FakeKeyspace } from '../../../../fixtures/fake-router-resp.js';
import { openRespSession } from '../../../../fixtures/resp-session.js';
import { accessWith, PASSWORD, USERS } from '../../../../fixtures/users.js';

const OK = '+OK\r\n';

t.test('MOVE and COPY reach another keyspace, by its number or name', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['SET a 1 EX 100', OK],
    ['MOVE a 1', ':1\r\n'],
    ['EXISTS a', ':0\r\n'],
    ['MOVE a 1', ':0\r\n'],
    ['SET a 2', OK],
    ['MOVE a other', ':0\r\n'],
    ['GET a', '$1\r\n2\r\n'],
    ['COPY a a DB 1', ':0\r\n'],
    ['COPY a b DB 1', ':1\r\n'],
    ['COPY a a DB 1 REPLACE', ':1\r\n'],
    ['COPY a c DB 0', ':1\r\n'],
    ['COPY none b DB 1 REPLACE', ':0\r\n'],
    ['MOVE a 0', '-ERR source and destination objects are the same\r\n'],
    ['MOVE a 9', '-ERR DB index is out of range\r\n'],
    ['MOVE a nowhere', '-ERR value is not an integer or out of range\r\n'],
    ['SELECT 1', OK],
    ['MGET a b', '*2\r\n$1\r\n2\r\n$1\r\n2\r\n'],
    ['MULTI', OK],
    ['MOVE a 0', '-ERR Command not allowed inside a transaction\r\n'],
    ['EXEC', /^-EXECABORT/],
  ]);
});

t.test('MOVE keeps the expiry, and does not lose a change that is made meanwhile', async (t) => {
  const { client, expect, router } = await openRespSession(t);
  await expect([
    ['SET a 1 PXAT 33177117420000', OK],
    ['MOVE a 1', ':1\r\n'],
    ['SELECT 1', OK],
    ['PEXPIRETIME a', ':33177117420000\r\n'],
    ['SELECT 0', OK],
    ['SET b 1', OK],
  ]);
  // The other keyspace has the value, and the key changes before it is deleted here.
  const other = router.keyspace('other');
  if (other === undefined) throw new Error('there are two');
  const submit = other.submit.bind(other);
  let changed = false;
  other.submit = (command, waiter, token, options) => {
    if (!changed)
      router.defaultKeyspace.store.apply({ operations: [{ op: 'put', key: 'b', value: Buffer.from('2') }] });
    changed = true;
    submit(command, waiter, token, options);
  };
  t.equal(await client.ask('MOVE', 'b', '1'), ':1\r\n');
  await expect([
    ['EXISTS b', ':0\r\n'],
    ['SELECT 1', OK],
    ['GET b', '$1\r\n2\r\n'],
  ]);
});

t.test('FLUSHALL that fails after its first keyspace does not say that nothing happened', async (t) => {
  const { client, router } = await openRespSession(t);
  (router.keyspace('other') as FakeKeyspace).fault = () => new KvorumError('no_leader');
  t.matchStrict(await client.ask('FLUSHALL'), /^-UNKNOWN FLUSHALL has emptied 1 of 2 keyspaces/);
  router.defaultKeyspace.fault = () => new KvorumError('no_leader');
  t.matchStrict(await client.ask('FLUSHALL'), /^-CLUSTERDOWN/);
});

t.test('FLUSHALL empties all keyspaces that the client can select, or none', async (t) => {
  const { expect, router } = await openRespSession(t, { leaderless: true });
  const fill = [
    ['SELECT 1', OK],
    ['SET b 1', OK],
    ['SELECT 0', OK],
    ['SET a 1', OK],
  ] as const;
  await expect([
    ...fill,
    ['FLUSHDB', OK],
    ['SELECT 1', OK],
    ['DBSIZE', ':1\r\n'],
    ...fill,
    ['FLUSHALL nope', '-ERR syntax error\r\n'],
    ['FLUSHALL ASYNC', OK],
    ['DBSIZE', ':0\r\n'],
    ['SELECT 1', OK],
    ['DBSIZE', ':0\r\n'],
    ...fill,
    ['SELECT likes', OK],
    ['SET c 1', OK],
    ['SELECT 0', OK],
    ['FLUSHALL', /^-ERR FLUSHALL cannot empty all keyspaces: the keyspace likes has keys and no leader/],
    ['DBSIZE', ':1\r\n'],
  ]);
  t.equal(router.defaultKeyspace.store.size, 1);
});

t.test('FLUSHALL in a transaction empties the other keyspaces too, or says that it has not', async (t) => {
  const { expect, router } = await openRespSession(t, { leaderless: true });
  const fill = [
    ['SELECT 1', OK],
    ['SET b 1', OK],
    ['SELECT 0', OK],
    ['SET a 1', OK],
  ] as const;
  const sizes = (own: number, other: number) =>
    [
      ['DBSIZE', `:${own}\r\n`],
      ['SELECT 1', OK],
      ['DBSIZE', `:${other}\r\n`],
      ['SELECT 0', OK],
    ] as const;
  const queue = [
    ['MULTI', OK],
    ['FLUSHALL', '+QUEUED\r\n'],
    ['SET after 1', '+QUEUED\r\n'],
  ] as const;
  await expect([
    ...fill,
    ['WATCH a', OK],
    ['SET a 2', OK],
    ...queue,
    ['EXEC', '*-1\r\n'],
    ...sizes(1, 1),
    ...queue,
    ['EXEC', `*2\r\n${OK}${OK}`],
    ...sizes(1, 0),
    ['SELECT likes', OK],
    ['SET c 1', OK],
    ...fill,
    ...queue,
    ['EXEC', /^-EXECABORT .*the keyspace likes has keys and no leader/],
    ...sizes(2, 1),
    ['SELECT likes', OK],
    ['DEL c', ':1\r\n'],
    ['SELECT 0', OK],
  ]);
  (router.keyspace('other') as FakeKeyspace).fault = () => new KvorumError('no_leader');
  await expect([...queue, ['EXEC', /^-UNKNOWN The request is committed, and has emptied default: /]]);
});

t.test('a keyspace that a user may not write stays as it is', async (t) => {
  const { client } = await openRespSession(t, { access: accessWith({ users: USERS }) });
  t.equal(await client.ask('AUTH', 'part', PASSWORD), OK);
  t.equal(await client.ask('SET', 'part-a', '1'), OK);
  t.matchStrict(await client.ask('MOVE', 'part-a', '1'), /^-NOPERM/);
  t.matchStrict(await client.ask('COPY', 'part-a', 'part-b', 'DB', '1'), /^-NOPERM/);
  t.matchStrict(await client.ask('FLUSHALL'), /^-NOPERM/);
  t.equal(await client.ask('GET', 'part-a'), '$1\r\n1\r\n');
});
