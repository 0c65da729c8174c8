import { appendFileSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { ERRORS } from '../../src/base/errors/catalogue.js';
import { QUIET_STATUS } from '../fixtures/status.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { run, Server, writeTopology } from './program.js';

/** Starts a server that gives one answer to all requests, and resolves to its address. */
async function serve(t: Test, status: number, document: object): Promise<string> {
  const server = createServer((_, response) => response.writeHead(status).end(JSON.stringify(document)));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

t.test('status names whom a cluster waits for at first', async (t) => {
  const topology = await writeTopology(testDirectory(t));
  const server = new Server([topology.file, '--replica', 'n1']);
  t.teardown(() => server.kill());
  const [node = ''] = topology.http;
  await server.ready();
  t.matchStrict(await run(['status', '--node', node]), {
    exit: 5,
    stdout: /^replica n1 .* cluster test .* not ready [^]*(?<!detail)\n$/,
    stderr: /^replica n1 is not ready: waiting for n2, n3\n$/,
  });
  const { exit, stdout } = await run(['status', '--node', topology.http.join(','), '-o', 'json']);
  t.equal(exit, 5, 'the one of several that answers');
  t.hasStrict(JSON.parse(stdout), { id: 'n1', ready: false });
  const others = new Server([topology.file, '--replica', 'n2', '--replica', 'n3']);
  t.teardown(() => others.kill());
  await server.until('stdout', /^ready after /m);
  t.matchStrict(await run(['status', '--node', node]), { exit: 0, stdout: / cluster test \S+ ready /, stderr: '' });
});

t.test('a replica that the others refuse is reported with their reason', async (t) => {
  const status = {
    ...QUIET_STATUS,
    id: 'n4',
    ready: false,
    not_ready: [
      { name: 'admission', detail: 'n1 knows n4 with another data directory' },
      { name: 'group default/0', detail: 'waits to be added' },
    ],
    keyspaces: [{ keyspace: 'default', engine: 'raft', leader: null, member: null }],
  };
  const { exit, stderr } = await run(['status', '--node', await serve(t, 200, status)]);
  t.equal(exit, 5);
  t.equal(stderr, 'replica n4 is not ready: n1 knows n4 with another data directory\n');
});

t.test('the status of the example cluster fits one screen', async (t) => {
  const folder = testDirectory(t);
  const { file, http } = await writeTopology(folder);
  const [keyspaces] = /^keyspaces:\n(?: .*\n)+/m.exec(readFileSync('configs/local.yaml', 'utf8')) ?? [];
  appendFileSync(file, String(keyspaces));
  const server = await new Server([file, '--data-dir', join(folder, 'data')]).ready();
  t.teardown(() => server.kill());
  const { exit, stdout } = await run(['status', '--node', http[0] ?? '']);
  const lines = stdout.split('\n');
  t.strictSame([exit, lines.length <= 24, lines.filter(({ length }) => length > 80)], [0, true, []], stdout);
  t.matchStrict(
    stdout,
    /^default +raft +n\d +0 +voters n1 n2 n3\ncarts .*\nlikes .*\nfeed +semisync +n1 [^]*\nno archive is known/m,
  );
});

t.test('status says up to when the cluster can be restored, also without a majority', async (t) => {
  const archive = { target: '/srv/\u001b', restorable_to_ms: 1000, lag_ms: 61_000, is_running: false, trouble: null };
  const node = await serve(t, 200, { ...QUIET_STATUS, ready: false, archives: [archive] });
  t.matchStrict(await run(['status', '--node', node]), {
    exit: 5,
    stdout: /^archive [ -~]+\n {2}restorable up to 1970-01-01T00:00:01\.000Z \(61 s ago\)\n {2}no archiver reports/m,
  });
});

t.test('status counts the partitions of a replica, whether or not they are placed', async (t) => {
  const keyspaces = [{}, { held: 3 }].map((placed) => ({ keyspace: 'a', engine: 'raft', partitions: 4, ...placed }));
  const { stdout } = await run(['status', '--node', await serve(t, 200, { ...QUIET_STATUS, keyspaces })]);
  t.strictSame(stdout.match(/\S+ of 4 partitions/g), ['4 of 4 partitions', '3 of 4 partitions']);
});

t.test('quorum says how to learn an unknown outcome', async (t) => {
  const node = await serve(t, 504, { code: 'outcome_unknown', detail: 'Too late' });
  t.matchStrict(await run(['quorum', '2', '--node', node]), {
    exit: ERRORS.outcome_unknown.exit,
    stderr: /Too late\. The write quorum may be 2 now, or become so later: kvorum quorum shows it/,
  });
});
