import t, { type Test } from 'tap';
import { LIMITS } from '../../../../../src/base/limits.js';
import type { EngineMessage } from '../../../../../src/engines/messages.js';
import { startLeaderless } from '../../../../fixtures/replica/engine-clusters.js';
import { del, put, read, submit } from '../../../../fixtures/replica/leaderless-caller.js';

/** A cluster in which n3 lacks the key `k`, which a quorum has acknowledged, and gets no batch until `deliver`. */
async function lagging(t: Test, conflicts: string, reads = 'quorum') {
  const engine = conflicts === 'lww' ? 'lww' : 'causal';
  const cluster = await startLeaderless(t, { keyspace: { engine, conflicts, reads, writes: 'quorum' } });
  await cluster.until('the start', () =>
    cluster.running.every(({ member }) => member.caughtUp && member.merges === (conflicts === 'merge')),
  );
  const { keyspace, member } = cluster.node('n3');
  const onMessage = member.onMessage.bind(member);
  const held: EngineMessage[] = [];
  member.onMessage = (message) => (message.type === 'gossipDelta' ? void held.push(message) : onMessage(message));
  await put(cluster.node('n1').keyspace, 'k', '5');
  const deliver = async (): Promise<void> => {
    await cluster.until('the fetch', () => member.stats.readRepairs > 0 || member.writes.fetching.isEmpty);
    member.onMessage = onMessage;
    for (const message of held) onMessage(message);
  };
  return { cluster, deliver, keyspace, member };
}

for (const conflicts of ['lww', 'siblings', 'merge']) {
  t.test(`${conflicts}: a delete sees a quorum write, and nothing overtakes it`, async (t) => {
    const { deliver, keyspace, member } = await lagging(t, conflicts);
    const writes = [del(keyspace, 'k'), del(keyspace, 'other'), put(keyspace, 'other', 'last')];
    t.strictSame([member.writes.pendingWrites, member.writes.pendingBatches], [1, 1], 'moves and splits wait');
    t.notOk(keyspace.readInOrder('one', { onReadable() {}, onError() {} }, 0));
    await deliver();
    const [deleted] = await Promise.all(writes);
    t.equal(deleted?.result?.operations[0]?.status, 'deleted');
    t.equal((await read(keyspace, 'k', 'all')).value, null);
    t.equal((await read(keyspace, 'other', 'all')).value, 'last');
  });
}

t.test('a call fetches more keys than one probe holds', async (t) => {
  const { deliver, keyspace } = await lagging(t, 'merge');
  const args = [...Array.from({ length: LIMITS.probeKeys }, (_, at) => `absent${at}`), 'k'].map((key) =>
    Buffer.from(key),
  );
  const deleted = submit(keyspace, { operations: [], calls: { ...keyspace.limits, list: [{ name: 'del', args }] } });
  await deliver();
  t.strictSame((await deleted).result?.replies, [1]);
});

t.test('a failed fetch refuses a quorum write, but not one at level one', async (t) => {
  const { cluster, keyspace } = await lagging(t, 'merge');
  const writes = [del(keyspace, 'k'), put(keyspace, 'k', '6', { level: 'one' })];
  cluster.isolate('n3');
  t.strictSame(
    (await Promise.all(writes)).map(({ code }) => code),
    ['read_timeout', null],
  );
  t.equal((await del(keyspace, 'k', { level: 'one' })).code, null);
});

t.test('with too few members for `reads: all`, a write fetches at its own level', async (t) => {
  const { cluster, deliver, keyspace, member } = await lagging(t, 'lww', 'all');
  await cluster.stop('n2');
  await cluster.until('the failure detector', () => !member.canMeet('all', 'read'));
  const deleted = del(keyspace, 'k');
  await deliver();
  t.equal((await deleted).result?.operations[0]?.status, 'deleted');
});

t.test('a member that stops answers its waiting writes', async (t) => {
  const { cluster, keyspace } = await lagging(t, 'lww');
  const deleted = del(keyspace, 'k');
  await cluster.stop('n3');
  t.equal((await deleted).code, 'draining');
});
