/** This build reads the files and messages that releases have written (record-files.ts) as the releases did. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { commandsOf } from '../../../src/cli/commands/stored-text.js';
import { run } from '../../cli/program.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { projectRoot } from '../../fixtures/project-root.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { plain } from '../../unit/wire/arbitraries.js';
import { RELEASES } from '../build.js';
import { archivedReleases, unpackArchive } from './archive.js';
import { contentOf, SETTINGS, type Content } from './content.js';
import { batchesOf, digestsFromCheckpoints, factsOf, type EntryFacts } from './leader-log.js';
import { SAMPLES } from './messages.js';
import { loadModules } from './modules.js';

t.setTimeout(120_000);

const build = await loadModules(projectRoot());

function unpacked(t: Test, release: string): string {
  const folder = testDirectory(t);
  unpackArchive(release, folder);
  return folder;
}

/** The recorded messages by name, without the one whose field `promises_lease` only 0.4 sent. */
function messagesOf(t: Test, release: string): Record<string, string> {
  const { heartbeatResponse: _, ...recorded } = readJson(unpacked(t, release), 'messages.json') as Record<
    string,
    string
  >;
  return recorded;
}

function readJson(folder: string, name: string): unknown {
  return JSON.parse(readFileSync(join(folder, name), 'utf8'));
}

/** `found` without the fields that `sample` lacks, which later versions may add. */
function fieldsLike(sample: unknown, found: unknown): unknown {
  if (typeof sample !== 'object' || typeof found !== 'object' || sample === null || found === null) return found;
  if (found instanceof Uint8Array) return found;
  if (Array.isArray(found)) return found.map((part, at) => fieldsLike((sample as unknown[])[at], part));
  const fields = Object.entries(sample).map(([name, part]) => [name, fieldsLike(part, Reflect.get(found, name))]);
  return Object.fromEntries(fields);
}

async function singleReplica(t: Test, folder: string): Promise<TestCluster> {
  const cluster = await TestCluster.create(folder, { replicas: 1, hosts: 'this thread', settings: SETTINGS });
  t.teardown(() => cluster.close());
  await cluster.startAll();
  return cluster;
}

t.test('the last release has an archive', async (t) => {
  t.ok(archivedReleases().includes(RELEASES.at(-1) ?? ''), 'record it as CONTRIBUTING.md describes');
  const recorded = Object.keys(messagesOf(t, RELEASES.at(-1) ?? ''));
  t.strictSame(recorded.sort(), SAMPLES.map(({ name }) => name).sort(), 'it holds every sample of messages.ts');
});

for (const release of archivedReleases()) {
  t.test(`${release}: each message is read and written as recorded`, async (t) => {
    const recorded = messagesOf(t, release);
    for (const [name, hex] of Object.entries(recorded)) {
      const sample = SAMPLES.find((each) => each.name === name);
      const decoded = sample?.decode(build, Buffer.from(hex, 'hex'));
      t.strictSame(plain(fieldsLike(sample?.value, decoded)), plain(sample?.value), `${name} is read`);
      t.equal(Buffer.from(sample?.encode(build) ?? []).toString('hex'), hex, `${name} is written`);
    }
  });

  t.test(`${release}: the log of a leader replays`, async (t) => {
    const folder = unpacked(t, release);
    const recorded = readJson(folder, 'leader-log.json') as Record<string, (EntryFacts & { hints?: unknown[] })[]>;
    const log = join(folder, 'leader-log');
    for (const [group, facts] of Object.entries(recorded)) {
      const batches = batchesOf(build, log, group);
      // 0.4 has also recorded the content of its lookup hints, which this build skips.
      const expected = facts.map(({ hints: _hints, ...read }) => read);
      t.strictSame(plain(factsOf(build, batches)), expected, group);
      const digests = facts.map(({ digest }) => digest);
      t.strictSame(digestsFromCheckpoints(build, batches), digests, `${group} from checkpoints`);
    }
    const facts = recorded['default/0'] ?? [];
    const commands = batchesOf(build, log, 'default/0').flatMap(({ payload }) => commandsOf(payload, false) ?? []);
    const hints = facts.flatMap((entry) => entry.hints ?? []);
    const only04 = {
      changeSets: commands.filter(({ changes }) => changes !== undefined).length,
      hintsOfAbsentKeys: hints.filter((hint) => hint === 'null').length,
      hintsWithoutExpiry: hints.filter((hint) => Array.isArray(hint) && hint[2] === 0).length,
      hintsWithExpiry: hints.filter((hint) => Array.isArray(hint) && hint[2] > 0).length,
    };
    const counts = {
      ...(release === 'c9509517' && only04),
      effects: commands.filter(({ calls }) => calls?.isEffects === true).length,
      lags: facts.filter(({ lag }) => lag > 0).length,
      receipts: facts.filter(({ receipt }) => receipt !== null).length,
    };
    for (const [name, count] of Object.entries(counts)) t.ok(count > 0, `the log has ${count} ${name}`);
  });

  t.test(`${release}: a data directory opens whole`, async (t) => {
    const folder = unpacked(t, release);
    t.strictSame(await contentOf(await singleReplica(t, folder)), readJson(folder, 'content.json'));
  });

  t.test(`${release}: a backup and its increment are restored`, async (t) => {
    const folder = unpacked(t, release);
    const cluster = await singleReplica(t, join(folder, 'empty'));
    const restore = ['restore', 'full.backup', 'increment.backup', '--node', cluster.url('n1')];
    const { exit, stderr } = await run(restore, { cwd: folder });
    t.equal(exit, 0, stderr);
    const [found, recorded] = [await contentOf(cluster), readJson(folder, 'content.json') as Content];
    t.strictSame(found.keys, recorded.keys);
    t.matchStrict(stderr, /send: CONFIG SET slowlog-max-len '77'/);
    const isData = (reply: string): boolean => !reply.includes('slowlog-max-len');
    t.strictSame(found.replies.filter(isData), recorded.replies.filter(isData));
  });
}
