/**
 * Records a continuous archive with a release's own replicas and archiver: `node dist/test/compat/pinned/record-archive.js <release>`.
 * It has every engine, a split and a flush. Beside it stands what the release exports from it at several times.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assertDefined } from '../../../src/base/assert.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { retryUntil } from '../../fixtures/until.js';
import { releasedCli, RELEASES, requireReleased } from '../build.js';
import { writeArchive } from './archive.js';
import { contentOf, converse, SETTINGS, writeRound } from './content.js';

export interface ArchiveFacts {
  /** The output of `kvorum export`, by the time of `--at`. */
  readonly exports: Readonly<Record<string, string>>;
  /** The replies of `contentOf` after the last write. */
  readonly replies: readonly string[];
}

const release = assertDefined(
  RELEASES.find((commit) => commit === process.argv[2]),
  'the argument is a release',
);
const cli = releasedCli(requireReleased(release));
const scratch = mkdtempSync(join(tmpdir(), 'kvorum-pinned-'));
const [out, target] = [join(scratch, 'out'), join(scratch, 'out/target')];
const kvorum = (...args: string[]): string =>
  execFileSync(process.execPath, [cli, ...args], { encoding: 'utf8', maxBuffer: 1 << 28, stdio: 'pipe' });

mkdirSync(out);
const cluster = await TestCluster.create(join(scratch, 'three'), { settings: SETTINGS });
await cluster.startAll({ cli });
const node = ['--node', cluster.url('n1')];
await writeRound(cluster, 'n1', 0);
const archiver = spawn(process.execPath, [cli, 'archive', 'run', target, ...node], { stdio: 'inherit' });
const exports: Record<string, string> = {};

/** Records the export of this moment, once the archive holds it. */
async function recordExport(): Promise<void> {
  const at = new Date().toISOString();
  exports[at] = await retryUntil('the export', async () => kvorum('export', target, '--at', at));
}

await retryUntil('the first snapshots', async () => kvorum('export', target) !== '');
await writeRound(cluster, 'n2', 1);
await recordExport();
kvorum('keyspace', 'split', 'default.9', ...node);
await writeRound(cluster, 'n3', 2);
await recordExport();
await converse(cluster, 'n1', [['SELECT', '1'], ['FLUSHDB']]);
await writeRound(cluster, 'n1', 3);
await recordExport();
const facts: ArchiveFacts = { exports, replies: (await contentOf(cluster)).replies };
archiver.kill('SIGTERM');
await once(archiver, 'close');
await cluster.close();
writeFileSync(join(out, 'facts.json'), JSON.stringify(facts));
process.stdout.write(`${writeArchive(`archives/${release}`, out)}\n`);
rmSync(scratch, { recursive: true });
