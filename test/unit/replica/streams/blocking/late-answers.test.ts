/** Blocked calls whose requests are refused or answered late, or whose replica lags, and calls with very large arguments. */
import { Buffer } from 'node:buffer';
import t from 'tap';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { callNamed } from '../../../../../src/commands/table.js';
import type { Keyspace, ReadWaiter } from '../../../../../src/replica/router.js';
import { runReadCall } from '../../../../../src/replica/routing/read-call.js';
import { begin, block, CUT_OFF_MS, start, write } from './support.js';

const MIB = 1024 * 1024;

t.test('calls at a follower', async (t) => {
  const [cluster, [leader, follower]] = await start(t);
  const { keyspace } = follower;

  t.test('a refusal long after another one is retried', async (t) => {
    const submit = keyspace.submit.bind(keyspace);
    let refusals = 0;
    t.capture(keyspace, 'submit', ((command, waiter, token) => {
      if (refusals-- > 0) waiter.onError(token, new KvorumError('lost_leadership'));
      else submit(command, waiter, token);
    }) satisfies Keyspace['submit']);
    const [winner, loser] = [await block(leader, 'BLPOP k 0'), await block(follower, 'BLPOP k 0')];
    refusals = 1;
    await write(leader, 'RPUSH k a');
    t.equal(await winner.ended, 'k a');
    await cluster.sleep(CUT_OFF_MS + 1000);
    t.equal(refusals, 0, 'the loser has been refused');
    refusals = 1;
    await write(leader, 'RPUSH k b');
    t.equal(await loser.ended, 'k b');
  });

  t.test('XREAD gets the entry that follows its $ while the answer to its check is on the way', async (t) => {
    await write(leader, 'XADD s 1 f v');
    const read = keyspace.read.bind(keyspace);
    const checked = new Promise<() => void>((resolve) => {
      // The check of a replica that is about to get the partition, or its leadership, runs at another replica.
      t.capture(keyspace, 'read', ((consistency, waiter, token, options) => {
        const call = options?.call;
        if (call?.name !== 'supply') return read(consistency, waiter, token, options);
        const onReadable: ReadWaiter['onReadable'] = (_token, reader) => {
          const reply = runReadCall(reader, call, keyspace.limits);
          resolve(() => waiter.onReadable(token, reader, reply));
        };
        read(consistency, { ...waiter, onReadable }, token, options);
      }) satisfies Keyspace['read']);
    });
    const waiter = begin(follower, 'XREAD BLOCK 500 STREAMS s $');
    const answer = await checked;
    await write(follower, 'XADD s 2 f v');
    answer();
    t.equal(await waiter.ended, 's 2-0 f v');
  });

  t.test('short arguments count with the memory of their objects', async (t) => {
    const options = 'COUNT 1 '.repeat(19_000);
    t.equal(await begin(follower, `XREAD ${options}BLOCK 1 STREAMS s $`).ended, 'error request_too_large');
  });
});

t.test('a snapshot wakes the calls whose keys it has changed, and the others go on waiting', async (t) => {
  const [cluster, [leader, follower]] = await start(t, { engine: 'raft' }, { retainBytes: 0 });
  await write(leader, 'XGROUP CREATE s g $ MKSTREAM');
  const lines = ['BLPOP k 0', 'XREAD BLOCK 0 STREAMS s $', 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >'];
  const woken = await Promise.all(lines.map((line) => block(follower, line)));
  const waiting = await block(follower, 'BLPOP later 0');
  cluster.isolate(follower.id);
  await write(leader, 'RPUSH k a', 'XADD s 1 f v');
  for (const key of ['x', 'y']) await write(leader, `SET ${key} ${'v'.repeat(MIB / 2)}`);
  await leader.replica.raftMembers[0]?.checkpointNow();
  cluster.isolate(follower.id, false);
  t.strictSame(await Promise.all(woken.map(({ ended }) => ended)), ['k a', 's 1-0 f v', 's 1-0 f v']);
  t.equal(follower.replica.raftMembers[0]?.stats.snapshotsReceived, 1);
  await write(leader, 'RPUSH later b');
  t.equal(await waiting.ended, 'later b');
});

t.test('the name of a group is not copied for each stream', async (t) => {
  const streams = [...Array<string>(100).fill('s'), ...Array<string>(100).fill('>')];
  const words = ['GROUP', 'g'.repeat(2 * MIB), 'c', 'BLOCK', '0', 'STREAMS', ...streams];
  const args = words.map((word) => Buffer.from(word));
  const usedBytes = (): number => process.memoryUsage().heapUsed + process.memoryUsage().external;
  const before = usedBytes();
  const wait = callNamed('xreadgroup').blocks?.(args);
  t.ok(usedBytes() - before < 20 * MIB);
  t.equal(wait?.sources.length, 100);
});
