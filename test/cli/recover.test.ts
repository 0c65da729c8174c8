import { cpSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { CALM_LINE } from '../fixtures/calm.js';
import { exactly } from '../fixtures/patterns.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { run, Server, type Outcome } from './program.js';

const IDS = ['n1', 'n2', 'n3', 'n4'];

interface Host {
  readonly dataDir: string;
  /** A topology file of these replicas. */
  readonly file: (...ids: readonly string[]) => string;
  readonly http: (id: string) => string;
  readonly peer: (id: string) => string;
  /** What `kvorum <words> --node <id>` says. */
  readonly ask: (id: string, ...words: readonly string[]) => Promise<Outcome>;
  readonly start: (file: string, ...flags: readonly string[]) => Promise<Server>;
}

async function host(t: Test, keyspace = 'other: { engine: raft }'): Promise<Host> {
  const folder = testDirectory(t);
  const ports = await portsBelowEphemeral(2 * IDS.length);
  const dataDir = join(folder, 'data');
  const peer = (id: string): string => `127.0.0.1:${ports[2 * IDS.indexOf(id)]}`;
  const http = (id: string): string => `127.0.0.1:${ports[2 * IDS.indexOf(id) + 1]}`;
  const servers: Server[] = [];
  t.teardown(() => Promise.all(servers.map((server) => server.kill())));
  return {
    dataDir,
    http,
    peer,
    file: (...ids) => {
      const path = join(folder, `${ids.join('-')}.yaml`);
      const replicas = ids.map((id) => `  - { id: ${id}, peer: '${peer(id)}', http: '${http(id)}' }`);
      const keyspaces = `keyspaces: { default: { engine: raft }, likes: { engine: lww }, ${keyspace} }`;
      writeFileSync(
        path,
        ['cluster: test', `dataDir: ${dataDir}`, 'replicas:', ...replicas, keyspaces, CALM_LINE, ''].join('\n'),
      );
      return path;
    },
    ask: (id, ...words) => run([...words, '--node', http(id)]),
    start: async (file, ...flags) => {
      const server = new Server([file, ...flags]);
      servers.push(server);
      return server.ready();
    },
  };
}

t.test('a majority is lost for good: one survivor goes on, and new replicas join it', async (t) => {
  const { ask, dataDir, file, http, peer, start } = await host(t, 'feed: { engine: semisync }');
  const three = file('n1', 'n2', 'n3');
  const all = await start(three);
  t.matchStrict(await run(['put', 'kept', 'yes', '--node', http('n1')]), { exit: 0 });
  t.matchStrict(await ask('n2', 'put', 'liked', '1', '--keyspace', 'likes'), { exit: 0 });
  await retryUntil('feed is written', async () => {
    const outcomes = await Promise.all(
      ['n1', 'n2', 'n3'].map((id) => ask(id, 'put', 'post', 'x', '--keyspace', 'feed')),
    );
    return outcomes.some(({ exit }) => exit === 0);
  });
  const { position } = (await (await fetch(`http://${http('n1')}/kv`)).json()) as { position: string };
  const [n1, n2, n3] = ['n1', 'n2', 'n3'].map((id) => join(dataDir, id)) as [string, string, string];
  t.matchStrict(await run(['recover', n2]), { exit: 1, stderr: /held by process/ }, 'not while it runs');
  await all.kill();

  const plan = JSON.parse((await run(['recover', '--plan', n1, n2, n3, '-o', 'json'])).stdout) as {
    most_complete: string;
  };
  t.hasStrict(plan, { majority: true, survivors: [{ replica: 'n1' }, {}, {}] });
  t.matchStrict(await run(['recover', '--plan', n1]), { exit: 0, stderr: /only one directory was compared/ });
  const best = plan.most_complete;
  const id = best.slice(-2);
  const old = IDS.find((other) => other !== id && other !== 'n4') ?? '';
  for (const dir of [n1, n2, n3]) if (dir !== best && !dir.endsWith(old)) rmSync(dir, { recursive: true });

  // A crash between its two steps: the file IDENTITY is new, the log is not.
  cpSync(join(best, 'log'), join(dataDir, 'log-before'), { recursive: true });
  t.matchStrict(await run(['recover', best]), { exit: 0 });
  rmSync(join(best, 'log'), { recursive: true });
  renameSync(join(dataDir, 'log-before'), join(best, 'log'));
  const recovered = await run(['recover', best]);
  t.matchStrict(recovered, {
    exit: 0,
    stdout: /is the only voter now/,
    stderr: /^Lost: every write that was acknowledged after/,
  });

  await start(three, '--replica', id);
  t.hasStrict(await ask(id, 'get', 'kept'), { exit: 0, stdout: 'yes\n' });
  const watch = await fetch(`http://${http(id)}/watch?prefix=`, { headers: { 'last-event-id': position } });
  t.equal(watch.status, 410, 'it begins a new history');
  await watch.body?.cancel();
  t.hasStrict(await ask(id, 'get', 'liked', '--keyspace', 'likes'), { exit: 0, stdout: '1\n' });
  t.hasStrict(await ask(id, 'get', 'post', '--keyspace', 'feed'), { exit: 0, stdout: 'x\n' });
  t.matchStrict(
    await ask(id, 'put', 'post', 'y', '--keyspace', 'feed'),
    { exit: 0 },
    'alone, semisync has nobody to wait for',
  );

  await start(file(id, 'n4'), '--replica', 'n4');
  const added = await ask(id, 'member', 'add', 'n4', '--peer', peer('n4'), '--http', http('n4'), '--promote');
  t.hasStrict(
    added,
    { exit: 0, stdout: 'n4 added and promoted (keyspace default)\nn4 added (keyspace feed)\n' },
    added.stderr,
  );
  t.hasStrict(await ask('n4', 'get', 'kept'), { exit: 0, stdout: 'yes\n' });

  await start(three, '--replica', old);
  await retryUntil('a member of before is refused with the reason', async () => {
    const text = await (await fetch(`http://${http(old)}/readyz`)).text();
    return /admission failed: replica n\d goes on without n\d since `kvorum recover`/.test(text);
  });
  t.matchStrict(await ask(old, 'get', 'nothing', '--consistency', 'stale'), {
    exit: 5,
    stderr: /^error: The peers refuse n\d: replica n\d goes on without n\d since `kvorum recover`/,
  });
  t.matchStrict(await ask(id, 'put', 'kept', 'still'), { exit: 0 }, 'which disturbs nobody');
});

t.test('what a stopped replica holds is written out, and put into another cluster', async (t) => {
  const { ask, dataDir, file, http, start } = await host(t);
  const first = await start(file('n1'), '--replica', 'n1');
  const bytes = Buffer.from([0xff, 0, 0x0a]);
  const put = await fetch(`http://${http('n1')}/kv/%FF%00`, { method: 'PUT', body: bytes });
  t.equal(put.status, 201);
  t.matchStrict(await ask('n1', 'put', 'a', 'x "quoted"\n'), { exit: 0 });
  t.matchStrict(await ask('n1', 'put', 'gone', '1'), { exit: 0 });
  t.matchStrict(await ask('n1', 'del', 'gone'), { exit: 0 });
  t.matchStrict(await ask('n1', 'put', 'short', '1', '--keyspace', 'likes', '--ttl', '3600000'), { exit: 0 });
  await first.kill();
  const dir = join(dataDir, 'n1');

  const exported = await run(['export', dir]);
  t.equal(exported.exit, 0, exported.stderr);
  const lines = exported.stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>);
  t.matchStrict(lines, [
    { keyspace: exactly('default'), key: exactly('a'), value: exactly('x "quoted"\n') },
    { keyspace: exactly('default'), key_base64: exactly('/wA='), value_base64: exactly('/wAK') },
    { keyspace: exactly('likes'), key: exactly('short'), value: exactly('1'), expires_at_ms: Number },
  ]);
  t.equal(lines.length, 3);
  t.matchStrict(await run(['export', dir, '--keyspace', 'likes']), {
    exit: 0,
    stdout: /^\{"keyspace":"likes"[^\n]*\n$/,
  });
  t.matchStrict(await run(['export', dir, '--keyspace', 'none']), { exit: 7, stderr: /it has: default, likes, other/ });

  const dump = await run(['wal', 'dump', dir, '--limit', '0']);
  t.matchStrict(dump.stdout, /put "a"="x \\"quoted\\"\\n"$/m);
  t.matchStrict(dump.stdout, /put base64:\/wA==base64:\/wAK$/m);
  t.matchStrict(dump.stdout, /delete "gone"$/m);
  const records = await run(['wal', 'dump', dir, '--limit', '0', '-o', 'json']);
  t.matchStrict(
    records.stdout,
    /"commands":\[\{"operations":\[\{"op":"put","key_base64":"\/wA=","value_base64":"\/wAK"\}\]\}\]/,
  );

  const ndjson = join(dataDir, 'all.ndjson');
  writeFileSync(ndjson, exported.stdout);
  await start(file('n2'), '--replica', 'n2');
  t.hasStrict(await ask('n2', 'import', ndjson), { exit: 0, stdout: '3 keys imported, 0 had expired\n' });
  t.hasStrict(await ask('n2', 'get', 'a'), { exit: 0, stdout: 'x "quoted"\n\n' });
  const copied = await fetch(`http://${http('n2')}/kv/%FF%00`, { headers: { accept: 'application/octet-stream' } });
  t.strictSame(Buffer.from(await copied.arrayBuffer()), bytes);
  t.matchStrict(await ask('n2', 'get', 'short', '--keyspace', 'likes', '-o', 'json'), { exit: 0, stdout: /expires/ });
  writeFileSync(ndjson, '{"key":"b","value":"1"}\nnonsense\n');
  t.matchStrict(await ask('n2', 'import', ndjson), { exit: 2, stderr: /all.ndjson:2 is not JSON/ });
});
