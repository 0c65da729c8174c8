import { join } from 'node:path';
import t, { type Test } from 'tap';
import { SimulatedFileSystem, type Fault } from '../../../../../src/storage/memory/simulated-file-system.js';
import { EMPTY, exactly } from '../../../../fixtures/patterns.js';
import {
  converged,
  led,
  prepareSemisync,
  semisyncOf,
  type SemisyncCluster,
} from '../../../../fixtures/replica/engine-clusters.js';
import { get, put } from '../../../../fixtures/replica/semisync-caller.js';

/** Records the changes of n1's lost-writes files, and refuses them like a full disk while `refuses` is true. */
function refusing(state: { refuses: boolean; readonly order: string[] }): SimulatedFileSystem {
  const fault = (operation: string, path: string): Fault | null => {
    if (!path.includes('/lost-writes')) return null;
    if (!state.refuses) state.order.push(operation);
    return state.refuses ? 'ENOSPC' : null;
  };
  return new SimulatedFileSystem({
    hooks: { fault, later: (complete) => queueMicrotask(() => complete()()), onDurable: () => undefined },
  });
}

/** n1 has one write that no other member has, and n2 leads. */
async function deposed(t: Test, disk = new SimulatedFileSystem()): Promise<SemisyncCluster> {
  const cluster = prepareSemisync(t, {
    keyspace: { writeQuorum: 1, maxLagMs: 5000, promotion: 'manual' },
    timing: { requestTimeoutMs: 100 },
    mayFail: true,
  });
  cluster.disks.set('n1', disk);
  await cluster.startAll();
  await led(cluster, 'n1');
  const { keyspace } = cluster.node('n1');
  t.hasStrict(await put(keyspace, 'a', '1'), { ok: true });
  await converged(cluster);
  for (const id of ['n2', 'n3']) cluster.network.pause(id, true);
  t.hasStrict(await put(keyspace, 'a', 'lost'), { ok: false, code: 'outcome_unknown' });
  cluster.isolate('n1');
  for (const id of ['n2', 'n3']) cluster.network.pause(id, false);
  await semisyncOf(cluster.node('n2').keyspace).promote(false);
  await led(cluster, 'n2', 1);
  return cluster;
}

t.test('without a file nothing leaves the log: the replica stops, and reports it when the disk has room', async (t) => {
  const state = { refuses: true, order: [] as string[] };
  const cluster = await deposed(t, refusing(state));
  const n1 = cluster.node('n1');
  const last = n1.member.core?.lastIndex;
  cluster.isolate('n1', false);
  await cluster.until('that n1 stops', () => n1.replica.failure);
  t.matchStrict(n1.replica.failure, {
    code: exactly('storage_failed'),
    message: /lost writes cannot be recorded.*ENOSPC/,
  });
  await cluster.stop('n1');
  cluster.isolate('n1');
  await cluster.start('n1');
  t.equal(cluster.node('n1').member.core?.lastIndex, last, 'it is all there');
  await cluster.stop('n1');
  state.refuses = false;
  cluster.isolate('n1', false);
  await cluster.start('n1');
  await led(cluster, 'n2', 2);
  await converged(cluster);
  t.matchStrict((await semisyncOf(cluster.node('n1').keyspace).failovers())[0]?.discarded, { entries: 1, writes: 1 });
  t.ok(
    state.order.includes('rename') && state.order.indexOf('rename') < state.order.lastIndexOf('syncDir'),
    'the name is durable as well',
  );
});

t.test('a damaged file is reported, and disturbs nothing else', async (t) => {
  const cluster = await deposed(t);
  cluster.isolate('n1', false);
  await led(cluster, 'n2', 2);
  await converged(cluster);
  const semisync = semisyncOf(cluster.node('n1').keyspace);
  const [before] = await semisync.failovers();
  const file = before?.discarded?.file ?? '';
  cluster.diskOf('n1').replace(join(cluster.dirOf('n1'), 'lost-writes', file), Buffer.from('rotten'));
  const [after] = await semisync.failovers();
  t.matchStrict(after, {
    epoch: before?.epoch,
    discarded: { file: exactly(file), entries: 0, damage: /not a lost-writes file/ },
  });
  t.matchStrict(await semisync.lostWrites(file), {
    commands: EMPTY,
    truncated: true,
    damage: /not a lost-writes file/,
  });
  t.hasStrict(await get(cluster.node('n1').keyspace, 'a', 'follower'), { value: '1' });
});
