import t from 'tap';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import type { Keyspace } from '../../../../../src/replica/router.js';
import { openRespSession, type RespSession } from '../../../../fixtures/resp-session.js';
import {
  contentOf,
  differences,
  filling,
  leavesOf,
  runAll,
  sampleCollections,
} from '../../../../fixtures/sample-collections.js';

const OK = '+OK\r\n';

/** Calls `before` with the number of each write to the keyspace `other`. An error that it returns fails the write. */
function interceptWrites({ router }: RespSession, before: (write: number) => KvorumError | undefined): void {
  const other = router.keyspace('other') as Keyspace;
  const submit = other.submit.bind(other);
  let writes = 0;
  other.submit = (command, waiter, token, options) => {
    const error = before(writes++);
    if (error === undefined) submit(command, waiter, token, options);
    else waiter.onError(token, error);
  };
}

function push({ router }: RespSession, value: string): undefined {
  const list = [{ name: 'lpush', args: [Buffer.from('q'), Buffer.from(value)] }];
  router.defaultKeyspace.store.apply({ operations: [], calls: { list, keyBytes: 9, valueBytes: 9, level: 2 } });
}

function queue(): Iterable<readonly string[]> {
  return filling('RPUSH', 'q', 2500, (at) => [String(at)]);
}

t.test('MOVE and COPY carry collections of all types with their expiry', async (t) => {
  const { client, expect } = await openRespSession(t);
  await runAll(client, sampleCollections(1100));
  const wanted = await contentOf(client);
  for (const key of Object.keys(wanted)) t.strictSame(await leavesOf(client, 'MOVE', key, '1'), ['1']);
  await expect([
    ['DBSIZE', ':0\r\n'],
    ['SET list:large taken', OK],
    ['SADD hash:small taken', ':1\r\n'],
    ['SELECT 1', OK],
    ['MOVE list:large 0', ':0\r\n'],
    ['COPY hash:small hash:small DB 0', ':0\r\n'],
  ]);
  t.strictSame(differences(await contentOf(client), wanted), []);
  for (const key of Object.keys(wanted))
    t.strictSame(await leavesOf(client, 'COPY', key, key, 'DB', '0', 'REPLACE'), ['1']);
  await expect([['SELECT 0', OK]]);
  t.strictSame(differences(await contentOf(client), wanted), []);
});

t.test('a collection that changes between two chunks is copied anew', async (t) => {
  const session = await openRespSession(t);
  await runAll(session.client, queue());
  // The first change interrupts the chunks, and the second one precedes the deletion of the source.
  interceptWrites(session, (write) => (write === 1 || write === 5 ? push(session, `new${write}`) : undefined));
  await session.expect([
    ['MOVE q 1', ':1\r\n'],
    ['DBSIZE', ':0\r\n'],
    ['SELECT 1', OK],
    ['DBSIZE', ':1\r\n'],
    ['LLEN q', ':2502\r\n'],
    ['LRANGE q 0 2', '*3\r\n$4\r\nnew5\r\n$4\r\nnew1\r\n$1\r\n0\r\n'],
  ]);
});

t.test('a copy that fails leaves the source whole, and nothing at the destination', async (t) => {
  for (const isBusy of [true, false]) {
    const session = await openRespSession(t);
    await runAll(session.client, queue());
    interceptWrites(session, (write) => {
      if (isBusy) return push(session, 'x');
      return write === 1 ? new KvorumError('outcome_unknown') : undefined;
    });
    await session.expect([
      ['MOVE q 1', isBusy ? /changed each time/ : /^-UNKNOWN/],
      ['LINDEX q -2500', '$1\r\n0\r\n'],
      ['SELECT 1', OK],
      ['DBSIZE', ':0\r\n'],
    ]);
  }
});

t.test('a leaderless keyspace refuses a collection, and no client can name the internal calls', async (t) => {
  const { expect } = await openRespSession(t, { leaderless: true });
  await expect([
    ['RPUSH q a', ':1\r\n'],
    ['MOVE q likes', /^-ERR .*lww has no order/],
    ['LLEN q', ':1\r\n'],
    ['chunk.read q 0 0', /^-ERR unknown command/],
    ['chunk.load q q list 0 1 0 1 0 x', /^-ERR unknown command/],
    ["EVAL return(redis.call('chunk.read','q','0','0')) 0", /^-ERR Unknown Redis command/],
  ]);
});
