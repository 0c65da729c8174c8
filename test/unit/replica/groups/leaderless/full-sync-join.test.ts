import t, { type Test } from 'tap';
import { TINY_SYNC_TUNING } from '../../../../../src/replica/sync-tuning.js';
import {
  LIKES,
  startLeaderless,
  type LeaderlessCluster,
  type LeaderlessNode,
} from '../../../../fixtures/replica/engine-clusters.js';
import { del, put, read } from '../../../../fixtures/replica/leaderless-caller.js';

const KEYS = 30;
const VALUE_BYTES = 1000;
const ONE = { level: 'one' } as const;

async function fill({ keyspace, member }: LeaderlessNode, prefix: string): Promise<void> {
  for (let at = 0; at < KEYS; at++) await put(keyspace, `${prefix}${at}`, 'v'.padEnd(VALUE_BYTES), ONE);
  await member.checkpointNow();
}

function start(t: Test, replicas: number, hasDisks = false): Promise<LeaderlessCluster> {
  return startLeaderless(t, {
    replicas,
    hasDisks,
    storage: { retainBytes: 0 },
    setup: () => ({ syncTuning: TINY_SYNC_TUNING }),
  });
}

/** Holds the flushes of the node's joins, from the second one on. */
function holdJoin({ storage }: LeaderlessNode) {
  const store = storage.checkpoint(LIKES, 'none');
  const open = store.openBranch.bind(store);
  const held = { flushes: 0, release: (): void => undefined };
  const released = new Promise<void>((resolve) => (held.release = resolve));
  store.openBranch = () => {
    const branch = open();
    const write = branch.write.bind(branch);
    branch.write = (...args) => (++held.flushes < 2 ? write(...args) : released.then(() => write(...args)));
    return branch;
  };
  return held;
}

t.test('a majority that joins a full sync serves quorums, shows nothing of it, and keeps its own writes', async (t) => {
  const cluster = await start(t, 3);
  const [n1, n2, n3] = [cluster.node('n1'), cluster.node('n2'), cluster.node('n3')];
  await put(n1.keyspace, 'old', 'x', { level: 'all' });
  cluster.isolate('n3');
  await fill(n3, 'k');
  await put(n1.keyspace, 'during', '0', { level: 'quorum' });
  const holds = [holdJoin(n1), holdJoin(n2)];
  const release = (): void => holds.forEach((held) => held.release());
  t.teardown(release);
  cluster.isolate('n3', false);
  await cluster.until('both joins', () => holds.every(({ flushes }) => flushes >= 2));
  cluster.isolate('n3');

  t.hasStrict(await put(n1.keyspace, 'during', '1', { level: 'quorum' }), { ok: true });
  t.hasStrict(await del(n2.keyspace, 'old', { level: 'quorum' }), { ok: true });
  t.hasStrict(await read(n2.keyspace, 'during', 'quorum'), { value: '1' });
  await n1.member.checkpointNow();
  for (const { member } of [n1, n2]) t.strictSame([member.reader.size, member.isServing], [1, true]);

  release();
  for (const node of [n1, n2]) {
    const { member } = node;
    await cluster.until('the end', () => node.replica.failure ?? member.stats.fullSyncsReceived === 1);
    t.strictSame([member.reader.size, member.reader.has('during'), member.reader.has('old')], [KEYS + 1, true, false]);
  }
});

t.test('a write that becomes durable during the promotion is kept', async (t) => {
  const cluster = await start(t, 2);
  const [n1, n2] = [cluster.node('n1'), cluster.node('n2')];
  cluster.isolate('n2');
  await fill(n1, 'k');
  const { log } = n2.storage;
  const append = log.append.bind(log);
  const held: (() => void)[] = [];
  log.append = (records, sync, done) => append(records, sync, () => held.push(done));
  const written = put(n2.keyspace, 'late', 'x', ONE);
  const store = n2.storage.checkpoint(LIKES, 'none');
  const open = store.openBranch.bind(store);
  store.openBranch = () => {
    const branch = open();
    const promote = branch.promote.bind(branch);
    branch.promote = async () => {
      log.append = append;
      for (const done of held) done();
      await cluster.until('the write', () => n2.member.reader.has('late'));
      await promote();
    };
    return branch;
  };
  cluster.isolate('n2', false);
  await written;
  await cluster.until('the end', () => n2.replica.failure ?? n2.member.stats.fullSyncsReceived === 1);
  t.strictSame([n2.member.reader.size, n2.member.reader.has('late')], [KEYS + 1, true]);
});

t.test('a restarted member fetches only what it has missed', async (t) => {
  const cluster = await start(t, 2, true);
  const [n1, n2] = [cluster.node('n1'), cluster.node('n2')];
  await fill(n2, 'old');
  await put(n2.keyspace, 'last', 'x', { level: 'all' });
  await cluster.until('the collection', () => n1.member.kv.collectedTo === n2.member.kv.counter);
  await cluster.stop('n2');
  await fill(n1, 'new');
  const { member } = await cluster.start('n2');
  await cluster.until('the sync', () => member.stats.fullSyncsReceived === 1);
  t.equal(member.reader.size, 2 * KEYS + 1);
  t.equal(Math.floor(member.stats.transferBytesReceived / (KEYS * VALUE_BYTES)), 1);
});
