import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import t from 'tap';
import { containing } from '../fixtures/patterns.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { run, Server, writeTopology } from './program.js';

/** Starts real clusters: about twenty seconds. */

async function redis(port: number, command: string): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  socket.write(command);
  const [answer] = (await once(socket, 'data')) as [Buffer];
  socket.destroy();
  return answer.toString();
}

t.test('start prints endpoints that work; restart keeps the data', async (t) => {
  const topology = await writeTopology(testDirectory(t));
  const server = await new Server([topology.file]).ready();
  t.teardown(() => server.kill());
  t.matchStrict(server.stderr, /^starting n1, n2, n3 of cluster test, data in .* \(new\)$/m);
  const [header, empty, columns, ...rows] = server.stdout.split('\n');
  t.matchStrict(header, /^kvorum \d+\.\d+\.\d+ · cluster test · 3 replicas · default: raft · data in /);
  t.ok(header?.endsWith(`· data in ${topology.dataDir} (new)`));
  t.equal(empty, '');
  t.matchStrict(columns, /^replica +role +peer +http +redis$/);
  const roles = rows.slice(0, 3).map((row) => row.split(/ {2,}/)[1]);
  t.strictSame(
    roles.sort((a, b) => String(a).localeCompare(String(b))),
    ['follower', 'follower', 'leader'],
  );

  const url = /curl (http\S+\/kv\/greeting)\n/.exec(server.stdout)?.[1] ?? '';
  const body = /-d '(.*)'/.exec(server.stdout)?.[1] ?? '';
  const put = await fetch(url, { method: 'PUT', headers: { 'Content-Type': 'application/json' }, body });
  t.equal(put.status, 201);
  t.hasStrict(await (await fetch(url)).json(), { value: 'hello' });
  const port = Number(/redis-cli -p (\d+) GET greeting/.exec(server.stdout)?.[1]);
  t.equal(await redis(port, 'PING\r\n'), '+PONG\r\n');
  t.equal(await redis(port, 'GET greeting\r\n'), '$5\r\nhello\r\n');

  await t.test('a second start on the same folder is refused and names the process', async (t) => {
    const elsewhere = await writeTopology(testDirectory(t));
    const { exit, stderr, stdout } = await run(['start', elsewhere.file, '--data-dir', topology.dataDir]);
    t.equal(exit, 1);
    t.equal(stdout, '');
    t.matchStrict(stderr, new RegExp(`^error: .*process ${server.pid}`, 'm'));
    t.matchStrict(stderr, /docs\/errors\.md, data_dir_locked/);
  });

  await t.test('a second start on the same ports is refused', async (t) => {
    const { exit, stderr } = await run(['start', topology.file, '--memory']);
    t.equal(exit, 1);
    t.matchStrict(stderr, /^error: .*127\.0\.0\.1:\d+.* in use/m);
  });

  server.signal('SIGTERM');
  t.equal(await server.ended(), 0);
  t.matchStrict(server.stderr, /^SIGTERM: draining; again to stop at once$/m);

  const again = await new Server([topology.file]).ready();
  t.teardown(() => again.kill());
  t.hasStrict(await (await fetch(url)).json(), { value: 'hello' });
  t.equal(again.stdout.split('\n')[0], header?.replace(' (new)', ''));
  again.signal('SIGINT');
  t.equal(await again.ended(), 0);
});

t.test('without a file, start takes kvorum.yaml of the working directory, or else the example', async (t) => {
  const unknown = ['start', '--replica', 'n9'];
  const own = testDirectory(t, { 'kvorum.yaml': 'replicas: [{ id: mine, peer: 7101, http: 8101 }]\n' });
  const found = await run(unknown, { cwd: own });
  t.equal(found.exit, 3);
  t.matchStrict(found.stderr, /mine/);
  t.notMatch(found.stderr, /example/);
  const none = await run(unknown, { cwd: testDirectory(t, { empty: {} }) });
  t.equal(none.exit, 3);
  t.matchStrict(none.stderr, /^no kvorum\.yaml in this directory: starting the example .*configs\/local\.yaml$/m);
  t.matchStrict(none.stderr, /n1, n2, n3/);
});

t.test('--memory keeps nothing; flags reach the topology; -o json', async (t) => {
  const topology = await writeTopology(testDirectory(t));
  const server = new Server([topology.file, '--memory', '-o', 'json', '--limits-value-bytes', '4']);
  t.teardown(() => server.kill());
  await server.until('stdout', /^\}\n/m);
  const document = JSON.parse(server.stdout) as { replicas: { http: string }[] };
  t.hasStrict(document, { cluster: 'test', data_dir: null, replicas: [{ id: 'n1' }, { id: 'n2' }, { id: 'n3' }] });
  t.strictSame(
    document.replicas.map(({ http }) => http),
    topology.http,
  );
  const node = topology.http[1] ?? '';
  t.matchStrict(await run(['put', 'x', '12345', '--node', node]), { exit: 2, stderr: /limit is 4/ });
  t.matchStrict(await run(['put', 'x', '1', '--node', node]), { exit: 0 });
  t.notOk(existsSync(topology.dataDir), 'no folder is made');
  server.signal('SIGTERM');
  t.equal(await server.ended(), 0);
});

t.test('a second signal ends at once', async (t) => {
  const topology = await writeTopology(testDirectory(t));
  const server = await new Server([topology.file, '--memory']).ready();
  t.teardown(() => server.kill());
  // A request that never becomes whole holds the drain up.
  const [url = ''] = topology.http;
  const socket = connect(Number(new URL(url).port), '127.0.0.1');
  t.teardown(() => socket.destroy());
  socket.on('error', () => undefined);
  socket.write('PUT /kv/x HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 10\r\n\r\n');
  await once(socket, 'data');
  server.signal('SIGTERM');
  await server.until('stderr', /draining/);
  server.signal('SIGTERM');
  t.equal(await server.ended(), 143);
  t.matchStrict(server.stderr, /^stopped at once$/m);
});

t.test('one replica of three waits for the others', async (t) => {
  const topology = await writeTopology(testDirectory(t));
  const server = await new Server([
    topology.file,
    '--memory',
    '--replica=n2',
    '--timing-request-timeout-ms=1500',
  ]).ready();
  t.teardown(() => server.kill());
  t.matchStrict(server.stdout, /· 1 replica ·/);
  t.matchStrict(server.stdout, /^n2 +no leader yet /m);
  t.matchStrict(
    server.stdout,
    /^not serving yet, after .* s: no leader is known: no connection to n1 at .*, n3 at .*$/m,
  );
  t.notMatch(server.stdout, /curl|^ready/m);
  const node = topology.http[1] ?? '';
  t.matchStrict(await run(['status', '--node', node]), {
    exit: 5,
    stdout: /not ready/,
    stderr: /no leader for default/,
  });
  t.matchStrict(await run(['put', 'x', '1', '--node', node]), { exit: 5, stdout: '' });
  t.matchStrict(await run(['get', 'x', '--node', node]), { exit: 5 });
  t.matchStrict(await run(['get', 'x', '--consistency', 'stale', '--node', node]), { exit: 7 });

  const others = await new Server([topology.file, '--memory', '--replica=n1', '--replica=n3']).ready();
  t.teardown(() => others.kill());
  await server.until('stdout', /^ready after .* s\ntry {3}curl .*\n.*curl .*\n.*redis-cli .*\n/m);
  t.matchStrict(await run(['put', 'x', '1', '--node', node]), { exit: 0 });
  others.signal('SIGTERM');
  t.equal(await others.ended(), 0);
  server.signal('SIGTERM');
  t.equal(await server.ended(), 0);
});

t.test('configuration errors are exit code 3', async (t) => {
  const { exit, stderr, stdout } = await run(['start', 'configs/broken/many.yaml']);
  t.equal(exit, 3);
  t.equal(stdout, '');
  t.matchStrict(stderr, /did you mean "memory"/);
  t.matchStrict(await run(['start', 'absent.yaml']), { exit: 3, stderr: /absent\.yaml/ });
  t.matchStrict(await run(['start', 'configs/local.yaml', '--timing-heartbeat-ms', 'x']), { exit: 3 });
});

t.test('--join waits to be added, and forms nothing', async (t) => {
  const topology = await writeTopology(testDirectory(t));
  const server = await new Server([topology.file, '--replica', 'n1', '--join']).ready();
  t.teardown(() => server.kill());
  const ready = await fetch(`${topology.http[0]}/readyz?verbose`);
  t.equal(ready.status, 503);
  const text = await ready.text();
  t.matchStrict(text, /\[-\]formation failed: .*n1 waits for a member to connect/);
  t.matchStrict(text, /\[-\]group default\/0 failed: waits to be added/);
  server.signal('SIGTERM');
  t.equal(await server.ended(), 0);
  t.notMatch(server.stdout, /curl|^ready/m, 'it never served');
});

t.test('it serves when nobody reads what it prints', async (t) => {
  const topology = await writeTopology(testDirectory(t));
  const server = new Server([topology.file, '--memory', '--log-level', 'info']);
  t.teardown(() => server.kill());
  server.closeOutput();
  await server.until('stderr', /"event":"role_changed".*"group":"default\/0","role":"leader"/);
  t.matchStrict(await run(['put', 'k', 'v', '--node', topology.http.join(',')]), { exit: 0 });
  server.signal('SIGTERM');
  t.equal(await server.ended(), 0);
});

t.test('more clients than files: they are refused, and the replicas go on', async (t) => {
  const topology = await writeTopology(testDirectory(t));
  const server = await new Server([topology.file], undefined, 250).ready();
  t.teardown(() => server.kill());
  t.matchStrict(server.stderr, /^starting n1, n2, n3 /, 'first of all it says what it does');
  t.matchStrict(server.stderr, /^warning: this process may open 250 files, so each listener takes \d+ connections/m);
  const [port = 0] = topology.redisPorts;
  const answer = await redis(port, 'CONFIG GET maxclients\r\n');
  const [, max = ''] = /each listener takes (\d+)/.exec(server.stderr) ?? [];
  t.matchStrict(answer, containing(`\r\n${max}\r\n`));
  const clients = topology.redisPorts.flatMap((each) => Array.from({ length: 200 }, () => connect(each, '127.0.0.1')));
  t.teardown(() => clients.forEach((client) => client.destroy()));
  for (const client of clients) client.on('error', () => undefined);
  await Promise.all(clients.map((client) => once(client, 'connect')));
  for (let at = 0; at < 20; at++) {
    const body = JSON.stringify({ value: 'x'.repeat(10_000) });
    const headers = { 'Content-Type': 'application/json' };
    const put = await fetch(`${topology.http[at % 3]}/kv/k${at}`, { method: 'PUT', headers, body });
    t.equal(put.status, 201);
  }
  t.notMatch(server.stderr, /replica_exited|EMFILE/);
  server.signal('SIGTERM');
  t.equal(await server.ended(), 0);
});
