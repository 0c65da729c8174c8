import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { DottedKv } from '../../../../../src/kv/dotted/machine.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';
import { storageError } from '../../../../../src/storage/runs/errors.js';
import { startLeaderless } from '../../../../fixtures/replica/engine-clusters.js';
import { put, read } from '../../../../fixtures/replica/leaderless-caller.js';

t.test('a full sync that is merged while the disk is busy with a batch that it contains (rules G5, R9)', async (t) => {
  const storage = { checkpointBytes: 256 * 1024, retainBytes: 0 };
  const cluster = await startLeaderless(t, { replicas: 2, hasDisks: true, storage });
  const [n1, n2] = [cluster.node('n1'), cluster.node('n2')];
  const { log } = n2.storage;
  const append = log.append.bind(log);
  const held: (() => void)[] = [];
  const release = (): void => {
    log.append = append;
    for (const done of held.splice(0)) done();
  };
  t.teardown(release); // A replica does not close while an append is pending.
  let hasBatch = false;
  log.append = (records, sync, done) => {
    hasBatch ||= records.some(({ kind }) => kind === 'entry');
    append(records, sync, hasBatch ? () => (log.append === append ? done() : held.push(done)) : done);
  };
  await put(n1.keyspace, 'first', '1');
  await cluster.until('that n2 writes the batch', () => held[0]);

  cluster.isolate('n2');
  // The log is compacted in steps of many bytes. Without the second batch, n2 needs a full sync.
  for (let at = 0; at < 20; at++) await put(n1.keyspace, 'second', `${at}`.padEnd(50_000));
  await n1.member.checkpointNow();
  cluster.isolate('n2', false);
  await cluster.until('the merge', () => n2.member.reader.size === 2);

  const request = { type: 'fullSyncRequest', from: replicaId('n1'), to: n2.id, id: 1, have: [] } as const;
  const opened = t.capture(DottedKv, 'open', DottedKv.open.bind(DottedKv));
  n2.member.onMessage(request);
  t.equal(opened.calls.length, 0, 'the merged state is not passed on before it is durable');

  release();
  await cluster.until('its end', () => n2.replica.failure ?? n2.member.stats.fullSyncsReceived === 1);
  t.equal(n2.replica.failure, null, 'the batch is not applied a second time');
  t.hasStrict(await read(n2.keyspace, 'first'), { value: '1' });
});

for (const end of ['space returns', 'the replica stops']) {
  t.test(`a full sync is repeated on a full disk until ${end}`, async (t) => {
    const timing = { tickMs: 50, gossipMs: 500 };
    const cluster = await startLeaderless(t, { replicas: 2, storage: { retainBytes: 0 }, timing });
    const [n1, n2] = [cluster.node('n1'), cluster.node('n2')];
    cluster.isolate('n2');
    for (let at = 0; at < 20; at++) await put(n1.keyspace, 'key', `${at}`.padEnd(50_000));
    await n1.member.checkpointNow();
    const full = storageError('1.run', Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }));
    const write = t.capture(MemoryCheckpoint.prototype, 'write', () => Promise.reject(full));
    cluster.isolate('n2', false);
    const { stats } = n2.member;
    await cluster.until('two attempts', () => n2.replica.failure ?? stats.fullSyncsFailed >= 2, { timeoutMs: 120_000 });
    t.strictSame([n2.replica.failure, stats.fullSyncsReceived], [null, 0]);
    t.equal(n2.member.reader.size, 0, 'a failed join shows nothing');
    t.matchStrict(await put(n2.keyspace, 'own', 'x', { level: 'one' }), { ok: true });
    if (end === 'the replica stops') await cluster.stop('n2');
    else {
      write.restore();
      await cluster.until('the end of the sync', () => n2.replica.failure ?? stats.fullSyncsReceived === 1, {
        timeoutMs: 120_000,
      });
      t.matchStrict(await put(n2.keyspace, 'next', 'x', { level: 'all' }), { ok: true });
    }
  });
}

t.test('a member whose copy was outvoted passes no state on', async (t) => {
  const cluster = await startLeaderless(t, { replicas: 2 });
  const { id, keyspace, member } = cluster.node('n2');
  await put(keyspace, 'key', 'value');
  const opened = t.capture(DottedKv, 'open', DottedKv.open.bind(DottedKv));
  for (const withholds of [true, false]) {
    member.withholdsState = withholds;
    member.onMessage({ type: 'fullSyncRequest', from: replicaId('n1'), to: id, id: 1, have: [] });
    t.equal(opened.calls.length, Number(!withholds));
  }
});
