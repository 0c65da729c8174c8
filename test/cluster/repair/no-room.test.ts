import { randomBytes } from 'node:crypto';
import { closeSync, openSync, readdirSync, rmSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { Server } from '../../cli/program.js';
import { SmallDisk } from '../../fixtures/small-disk.js';
import { PATIENCE_MS, retryUntil } from '../../fixtures/until.js';
import { TestCluster } from '../test-cluster.js';

const MIB = 1024 * 1024;
const [DISK_MIB, DATA_MIB] = [64, 22];
const skip = SmallDisk.missing() ?? false;

/** Starts a cluster in which n3 has a small disk with tables of DATA_MIB. */
async function start(t: Test, engine: string): Promise<{ cluster: TestCluster; disk: SmallDisk }> {
  const cluster = await TestCluster.of(t, {
    settings: {
      keyspaces: { default: { engine } },
      repair: { auto: true, scrubRateBytes: 64 * MIB },
      storage: { checkpointBytes: 2 * MIB, retainBytes: 65_536, segmentBytes: MIB },
    },
  });
  const disk = new SmallDisk(join(cluster.dataDir, 'n3'), DISK_MIB);
  t.teardown(async () => {
    await cluster.stopAll('kill');
    disk.unmount();
  });
  await cluster.startAll();
  const client = cluster.client('n1');
  for (let at = 0; at < 4 * DATA_MIB; at++)
    await retryUntil('a write', () => client.put(`k${at}`, randomBytes(MIB / 4)));
  await retryUntil('the tables', () => {
    const bytes = tablesOf(cluster).reduce((sum, path) => sum + statSync(path).size, 0);
    return bytes > (DATA_MIB - 4) * MIB;
  });
  return { cluster, disk };
}

function tablesOf(cluster: TestCluster): readonly string[] {
  const root = join(cluster.dataDir, 'n3', 'checkpoint');
  const names = readdirSync(root, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => name.startsWith('default') && name.endsWith('.run')).map((name) => join(root, name));
}

function damage(cluster: TestCluster): void {
  for (const path of tablesOf(cluster)) {
    const file = openSync(path, 'r+');
    writeSync(file, 'damage', 100);
    closeSync(file);
  }
}

async function metric(cluster: TestCluster, name: string): Promise<number> {
  const { text } = await cluster.ask('n3', 'GET', '/metrics');
  return Number(new RegExp(`^${name}\\S* (\\S+)`, 'm').exec(text)?.[1]);
}

function rebuilt(cluster: TestCluster): Promise<boolean> {
  return retryUntil(
    'the rebuild',
    async () => {
      if ((await metric(cluster, 'kvorum_repair_rebuilt_total')) > 0) return true;
      throw new Error((await cluster.ask('n3', 'GET', '/readyz')).text);
    },
    { timeoutMs: 2 * PATIENCE_MS },
  );
}

for (const engine of ['raft', 'semisync', 'lww']) {
  t.test(`a ${engine} rebuild takes the room of the damaged files`, { skip }, async (t) => {
    const { cluster, disk } = await start(t, engine);
    disk.fill(16);
    damage(cluster);
    await rebuilt(cluster);
    await cluster.ready();
    t.equal(await metric(cluster, 'kvorum_set_aside_bytes'), 0);
  });

  t.test(
    `a ${engine} rebuild without any room says how much it needs, and goes on when that is there`,
    { skip },
    async (t) => {
      const { cluster, disk } = await start(t, engine);
      await cluster.drain('n3');
      for (const name of readdirSync(disk.path)) rmSync(join(disk.path, name), { recursive: true });
      disk.fill(DISK_MIB - DATA_MIB);
      await cluster.start('n3');
      const text = await retryUntil('the need', async () => {
        const { text: readyz } = await cluster.ask('n3', 'GET', '/readyz');
        if (!/lacks room: add at least (?!1 )/.test(readyz)) throw new Error(readyz);
        return readyz;
      });
      t.matchStrict(text, /repair failed: the rebuild of default\/0 lacks room: add at least \d+ MiB/);
      disk.makeRoom();
      await cluster.ready();
      t.matchStrict(await cluster.status('n3'), { keyspaces: [{ keys: 4 * DATA_MIB }] });
    },
  );
}

t.test('the banner does not call a replica ready during its rebuild', { skip }, async (t) => {
  const { cluster, disk } = await start(t, 'raft');
  await cluster.drain('n3');
  for (const name of readdirSync(disk.path)) rmSync(join(disk.path, name), { recursive: true });
  disk.fill(DISK_MIB - DATA_MIB);
  const server = new Server([cluster.file('n3')]);
  t.teardown(() => server.kill());
  t.matchStrict((await server.ready()).stdout, /^not serving yet/m);
});
