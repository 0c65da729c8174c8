import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import { QUIET_STATUS } from '../fixtures/status.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { run, Server, writeTopology } from './program.js';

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
  const server = createServer((_, response) => response.end(JSON.stringify(status)));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const { exit, stderr } = await run(['status', '--node', `127.0.0.1:${(server.address() as AddressInfo).port}`]);
  t.equal(exit, 5);
  t.equal(stderr, 'replica n4 is not ready: n1 knows n4 with another data directory\n');
});
