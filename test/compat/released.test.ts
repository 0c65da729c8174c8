/** The programs, topologies and clusters of the last release go on working with this version. */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t, { type Test } from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import { LIMITS } from '../../src/base/limits.js';
import { OPTIONS } from '../../src/config/options.js';
import * as kvorum from '../../src/index.js';
import { METRICS } from '../../src/observe/catalogue.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { retryUntil } from '../fixtures/until.js';
import { digestsOf } from './digests.js';
import { buildReleased, CURRENT_CLI, LAST_RELEASE, releasedCli } from './build.js';
import { checkpointFiles, EVERY_ENGINE, KEYSPACES, PATIENCE_MS, restart, SETTINGS } from './hosts.js';
import { holdsAll, Load } from './load.js';

interface Released {
  readonly folder: string;
  readonly cli: string;
}

t.setTimeout(1_200_000);

function testRelease(name: string, test: (t: Test, from: Released) => Promise<void>): void {
  t.test(name, async (t) => {
    const folder = buildReleased(LAST_RELEASE);
    if (folder === null) return t.plan(0, `the history of this repository does not hold ${LAST_RELEASE}`);
    await test(t, { folder, cli: releasedCli(folder) });
  });
}

async function load(from: Released, module: string): Promise<Record<string, unknown>> {
  return (await import(join(from.folder, 'dist/src', module))) as Record<string, unknown>;
}

testRelease('what programs import is still exported', async (t, from) => {
  for (const name of Object.keys(await load(from, 'index.js'))) t.ok(name in kvorum, name);
});

testRelease('error codes mean what they meant', async (t, from) => {
  const { ERRORS } = (await load(from, 'index.js')) as Pick<typeof kvorum, 'ERRORS'>;
  for (const [code, before] of Object.entries(ERRORS)) {
    const now = kvorum.ERRORS[code as kvorum.ErrorCode];
    const { exit, http, resp, retry } = before;
    // The changelog has this break: clients repeat a whole pipeline after -LOADING.
    t.hasStrict(now, { exit, http, resp: code === 'rewinding' ? 'REWINDING' : resp, retry }, code);
  }
});

testRelease('metrics keep their names, types and labels', async (t, from) => {
  const before = (await load(from, 'observe/catalogue.js'))['METRICS'] as typeof METRICS;
  for (const [name, { labels, type }] of Object.entries(before)) {
    t.hasStrict(METRICS[name as keyof typeof METRICS], { type, labels }, name);
  }
});

testRelease('options keep their names, units and defaults', async (t, from) => {
  const before = (await load(from, 'config/options.js'))['OPTIONS'] as typeof OPTIONS;
  for (const option of before) {
    const now = OPTIONS.find(({ path, scope }) => path === option.path && scope === option.scope);
    const { kind, unit } = option as { kind?: string; unit?: string };
    t.hasStrict(now, { ...(kind && { kind }), ...(unit && { unit }), default: option.default }, option.path);
  }
});

testRelease('topology files are read as before', async (t, from) => {
  const before = (await load(from, 'index.js')) as Pick<typeof kvorum, 'loadTopology'>;
  const configs = join(from.folder, 'configs');
  const files = ['.', 'hosts'].flatMap((dir) =>
    readdirSync(join(configs, dir)).map((name) => join(configs, dir, name)),
  );
  for (const file of files.filter((path) => path.endsWith('.yaml') && existsSync(path))) {
    const { topology } = before.loadTopology({ file });
    t.hasStrict(kvorum.loadTopology({ file }).topology, topology, file.slice(configs.length));
  }
});

/** Every flag of each command. */
function flagsOf(cli: string): ReadonlyMap<string, readonly string[]> {
  const program = fileURLToPath(new URL('flags.js', import.meta.url));
  const flags = execFileSync(process.execPath, [program, join(dirname(cli), 'main.js')], { encoding: 'utf8' });
  return new Map(JSON.parse(flags) as [string, string[]][]);
}

testRelease('commands keep their flags', async (t, from) => {
  const now = flagsOf(CURRENT_CLI);
  const before = flagsOf(from.cli);
  t.ok(before.size > 20, `${before.size} commands`);
  for (const [command, flags] of before) {
    const missing = flags.filter((flag) => now.get(command)?.includes(flag) !== true);
    t.strictSame(missing, [], `kvorum ${command}`);
  }
});

type Paths = Readonly<Record<string, Readonly<Record<string, unknown>>>>;

/** The routes whose removal is in the changelog. */
const REMOVED_ROUTES: Readonly<Record<string, readonly string[]>> = { '/admin/backup/collections': ['get'] };

async function pathsOf(url: string): Promise<Paths> {
  const { paths } = (await (await fetch(`${url}/openapi.json`)).json()) as { paths: Paths };
  return paths;
}

async function untilCheckpoints(cluster: TestCluster): Promise<void> {
  for (const id of cluster.ids) {
    await retryUntil(
      `${id} has a checkpoint of each keyspace`,
      () => KEYSPACES.every((name) => checkpointFiles(cluster, id).includes(`${name}%2F0/MANIFEST`)),
      { timeoutMs: PATIENCE_MS },
    );
  }
}

/** Enough for a checkpoint of each keyspace. */
const WRITES = 100;

async function startReleased(t: Test, from: Released): Promise<{ cluster: TestCluster; load: Load }> {
  const cluster = await TestCluster.of(t, { settings: { ...SETTINGS, keyspaces: EVERY_ENGINE } });
  await cluster.startAll({ cli: from.cli });
  const load = new Load(cluster);
  t.teardown(() => load.stop());
  await load.until(WRITES);
  await untilCheckpoints(cluster);
  return { cluster, load };
}

testRelease('data directories of the released version open whole, after kill -9', async (t, from) => {
  const { cluster, load } = await startReleased(t, from);
  const paths = await pathsOf(cluster.url('n1'));
  await cluster.stopAll('kill');
  await load.stop();
  await cluster.startAll();
  await holdsAll(t, cluster, load);
  const now = await pathsOf(cluster.url('n1'));
  for (const [path, methods] of Object.entries(paths)) {
    t.strictSame(
      Object.keys(methods).filter((method) => !(method in (now[path] ?? {}))),
      REMOVED_ROUTES[path] ?? [],
      `routes of ${path}`,
    );
  }
});

async function createUser(url: string): Promise<{ readonly status: number; readonly code?: string }> {
  const answer = await fetch(`${url}/admin/users`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name: 'ann', password: 'correct horse' }),
  });
  return { ...((await answer.json()) as object), status: answer.status };
}

/** Writes a key in each keyspace at one replica, and returns the session token of each write. */
async function sessionsAt(url: string): Promise<ReadonlyMap<string, string>> {
  const tokens = new Map<string, string>();
  for (const keyspace of KEYSPACES) {
    const token = await retryUntil(
      `a write to ${keyspace}`,
      async () => {
        const answer = await fetch(`${url}/keyspaces/${keyspace}/kv/session`, { method: 'PUT', body: 'seen' });
        return answer.ok ? assertDefined(answer.headers.get('x-kvorum-session'), 'a write has a token') : undefined;
      },
      { timeoutMs: PATIENCE_MS },
    );
    tokens.set(keyspace, token);
  }
  return tokens;
}

/** Every replica takes the tokens, whichever version gave them out. 503 only says that it is behind. */
async function honoursSessions(t: Test, cluster: TestCluster, tokens: ReadonlyMap<string, string>): Promise<void> {
  for (const id of cluster.ids) {
    for (const [keyspace, token] of tokens) {
      const status = await retryUntil(
        `${id} has the session`,
        async () => {
          const answer = await fetch(`${cluster.url(id)}/keyspaces/${keyspace}/kv/session`, {
            headers: { 'x-kvorum-session': token },
          });
          await answer.arrayBuffer();
          return answer.status === 503 ? undefined : answer.status;
        },
        { timeoutMs: PATIENCE_MS },
      );
      t.equal(status, 200, `a session of ${keyspace} at ${id}`);
    }
  }
}

const LONG_KEY = 'k'.repeat(LIMITS.shortKeyBytes + 1);

function putLongKey(url: string, keyspace: string): Promise<Response> {
  return fetch(`${url}/keyspaces/${keyspace}/kv/${LONG_KEY}`, { method: 'PUT', body: 'long' });
}

/** Upgrades n1, lets it write checkpoints, and starts it with the released version again. */
async function goesBack(from: Released, cluster: TestCluster, load: Load): Promise<void> {
  for (const cli of [CURRENT_CLI, from.cli]) {
    await restart(cluster, 'n1', cli);
    await cluster.ready();
    if (cli === CURRENT_CLI) await load.until(load.least + WRITES);
  }
}

testRelease('a cluster is upgraded replica by replica while it takes writes', async (t, from) => {
  const { cluster, load } = await startReleased(t, from);
  const sessions = await sessionsAt(cluster.url('n1'));
  await goesBack(from, cluster, load);
  for (const id of cluster.ids) {
    await restart(cluster, id, CURRENT_CLI);
    await cluster.ready();
    await load.until(load.least + WRITES / 10);
    await honoursSessions(t, cluster, sessions);
    await honoursSessions(t, cluster, await sessionsAt(cluster.url(id)));
  }
  await load.stop();
  for (const keyspace of KEYSPACES) {
    await retryUntil(`a long key in ${keyspace}`, async () => (await putLongKey(cluster.url('n1'), keyspace)).ok, {
      timeoutMs: PATIENCE_MS,
    });
    load.acknowledged.get(keyspace)?.set(LONG_KEY, 'long');
  }
  await holdsAll(t, cluster, load);
  t.matchStrict(await createUser(cluster.url('n1')), { status: 201 });
  for (const id of cluster.ids) {
    await retryUntil(`${id} asks for a user`, async () => (await fetch(`${cluster.url(id)}/kv/n1-0`)).status === 401, {
      timeoutMs: PATIENCE_MS,
    });
  }
  await cluster.stopAll('drain');
  const digests = await digestsOf(cluster);
  for (const keyspace of ['default', 'feed'])
    t.equal(digests.get(`${keyspace}/0`)?.size, 1, `${keyspace} has one digest`);
});
