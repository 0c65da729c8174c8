/**
 * Records the files and messages of a release with its own build: `node dist/test/compat/pinned/record-files.js <release>`.
 * The archive holds the WAL of a leader of three replicas, the data directory of a single replica, a backup of it with
 * an increment, the busy cluster, the samples of messages.ts, and what the release reads from each of them.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assertDefined } from '../../../src/base/assert.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { releasedCli, RELEASES, requireReleased } from '../build.js';
import { copyData, writeArchive } from './archive.js';
import { contentOf, SETTINGS, writeRound } from './content.js';
import { batchesOf, factsOf } from './leader-log.js';
import { SAMPLES } from './messages.js';
import { loadModules } from './modules.js';
import { recordBusyCluster } from './record-busy.js';

const ROUNDS = 6;
/** Wall clocks that run 20 % fast make the leaders' time, which slews by at most 10 %, lag behind the cluster time. */
const FAST_CLOCK = `--import=data:text/javascript,{const{now}=Date;Date.now=()=>Math.floor(now()*1.2-${Date.now()}*0.2)}`;

const release = assertDefined(
  RELEASES.find((commit) => commit === process.argv[2]),
  'the argument is a release',
);
const cli = releasedCli(requireReleased(release));
const build = await loadModules(requireReleased(release));
const scratch = mkdtempSync(join(tmpdir(), 'kvorum-pinned-'));
const out = join(scratch, 'out');

function save(name: string, value: unknown): void {
  writeFileSync(join(out, name), JSON.stringify(value));
}

async function recordLeader(): Promise<void> {
  const cluster = await TestCluster.create(join(scratch, 'three'), { settings: SETTINGS });
  await cluster.startAll({ cli, env: { NODE_OPTIONS: FAST_CLOCK } });
  // The writes at followers have receipts.
  for (let round = 0; round < ROUNDS; round++) await writeRound(cluster, `n${1 + (round % 3)}`, round);
  const leader = await cluster.agreedLeader();
  await cluster.close();
  const log = join(out, 'leader-log');
  cpSync(join(cluster.dataDir, leader, 'log'), log, { recursive: true });
  const groups = ['default/0', 'feed/0'];
  save('leader-log.json', Object.fromEntries(groups.map((id) => [id, factsOf(build, batchesOf(build, log, id))])));
}

async function recordDirectory(): Promise<void> {
  const cluster = await TestCluster.create(join(scratch, 'one'), { replicas: 1, settings: SETTINGS });
  const backup = (...args: string[]): unknown =>
    execFileSync(process.execPath, [cli, 'backup', ...args, '--node', cluster.url('n1')], { cwd: out });
  await cluster.startAll({ cli });
  for (let round = 0; round < ROUNDS; round++) {
    if (round === ROUNDS - 1) backup('full.backup');
    await writeRound(cluster, 'n1', round);
  }
  backup('increment.backup', '--since', 'full.backup');
  save('content.json', await contentOf(cluster));
  await cluster.close(); // A kill, so that the WAL has entries beyond the checkpoints.
  copyData(join(cluster.dataDir, 'n1'), join(out, 'data/n1'));
}

mkdirSync(out);
save(
  'messages.json',
  Object.fromEntries(SAMPLES.map((it) => [it.name, Buffer.from(it.encode(build)).toString('hex')])),
);
await recordBusyCluster(requireReleased(release), scratch, join(out, 'busy'));
await recordLeader();
await recordDirectory();
process.stdout.write(`${writeArchive(release, out)}\n`);
rmSync(scratch, { recursive: true });
