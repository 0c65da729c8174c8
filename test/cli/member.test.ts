import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { CALM_LINE } from '../fixtures/calm.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { run, Server, type Outcome } from './program.js';

interface Shown {
  readonly keyspaces: readonly { readonly leader: string | null; readonly voters: readonly string[] }[];
}

/** Members by command, against processes: n1 alone at first, n2 and n3 come, all keyspaces at once. */
t.test('members are added, promoted, listed and removed', async (t) => {
  const folder = testDirectory(t);
  const ports = await portsBelowEphemeral(6);
  const places = ['n1', 'n2', 'n3'].map((id, at) => ({
    id,
    peer: `127.0.0.1:${ports[2 * at]}`,
    http: `127.0.0.1:${ports[2 * at + 1]}`,
  }));
  const [n1, n2, n3] = places as [(typeof places)[0], (typeof places)[0], (typeof places)[0]];
  const file = join(folder, 'topology.yaml');
  writeFileSync(
    file,
    [
      'cluster: test',
      `dataDir: ${join(folder, 'data')}`,
      'replicas:',
      ...places.map(
        ({ http, id, peer }) => `  - { id: ${id}, peer: '${peer}', http: '${http}', joining: ${id !== 'n1'} }`,
      ),
      'keyspaces: { default: { engine: raft }, other: { engine: raft } }',
      CALM_LINE,
    ].join('\n'),
  );
  const servers = new Map(places.map(({ id }) => [id, new Server([file, '--replica', id])]));
  t.teardown(() => Promise.all([...servers.values()].map((server) => server.kill())));
  for (const server of servers.values()) await server.ready();
  const kvorum = (line: string, node = n1.http): Promise<Outcome> => run([...line.split(' '), '--node', node]);
  const shown = async (node = n1.http): Promise<Shown> =>
    JSON.parse((await kvorum('member list -o json', node)).stdout) as Shown;

  t.matchStrict(await kvorum('get x', n2.http), { exit: 5, stderr: /n2 waits to be added: kvorum member add n2/ });
  t.matchStrict(await kvorum('status', n2.http), { exit: 5, stderr: /n2 waits to be added: kvorum member add n2/ });

  t.matchStrict(await kvorum('member promote n2'), { exit: 7, stderr: /There is no member n2/ });
  t.matchStrict(await kvorum(`member add n9`), { exit: 2, stderr: /"peer" is missing/ });
  t.matchStrict(await kvorum(`member add n9 --peer ${n1.peer}`), { exit: 6, stderr: /is the peer address of n1/ });

  const add = `member add n2 --peer ${n2.peer} --http ${n2.http}`;
  t.matchStrict(await kvorum(add), {
    exit: 0,
    stdout: /^n2 added \(keyspace default\)\nn2 added \(keyspace other\)\n$/,
    // An addition that takes over half a second reports its progress first.
    stderr: /^(n2 is joining: .*\n)*n2 is a learner and does not vote yet: kvorum member promote n2 --node \S+\n$/,
  });
  t.matchStrict(await kvorum(add), { exit: 0, stdout: /^n2 is a member already \(keyspace default\)\n/ });
  t.matchStrict(await kvorum(`member add n2 --peer 127.0.0.1:1`), {
    exit: 6,
    stderr: /n2 is a member already, with other/,
  });
  t.matchStrict(await kvorum('leader transfer --to n2'), { exit: 5, stderr: /n2 is a learner/ });
  t.matchStrict(await kvorum('member promote n2 --wait'), { exit: 0, stdout: /^n2 promoted \(keyspace default\)\n/ });
  const three = JSON.parse((await kvorum('member add n3 --promote -o json', n2.http)).stdout) as unknown;
  t.hasStrict(three, { id: 'n3', results: [{ done: ['added', 'promoted'] }, { keyspace: 'other', ok: true }] });

  await retryUntil('n2 leads', async () => {
    const { exit, stdout } = await kvorum('leader transfer --to n2', n3.http);
    return exit === 0 && stdout === 'n2 leads (keyspace default)\n';
  });
  await kvorum('leader transfer --to n2 --keyspace other');
  t.matchStrict(await kvorum('leader show', n3.http), { stdout: new RegExp(`^default +n2 +http://${n2.http}$`, 'm') });
  const list = await kvorum('member list', n2.http);
  t.matchStrict(list.stdout, /^id +role +keyspaces +peer +http +lag +disk +connected\n/);
  t.matchStrict(list.stdout, /^n3 +voter +default other +127\.0\.0\.1:\d+ +\S+ +\d+(?: \(\w+\))? +known +yes$/m);
  t.matchStrict(list.stdout, /^n2 +leader /m);
  t.matchStrict(
    (await kvorum('member list')).stdout,
    /^n3 +voter .* \d+(?: \(\w+\))? +known +yes$/m,
    'asked of a follower',
  );
  t.matchStrict((await kvorum('status')).stdout, /^default +raft .* voters n1 n2 n3$/m);
  t.matchStrict((await kvorum('status --details')).stdout, /^default +voter +n1 n2 n3 +-$/m);

  // SIGTERM drains: leadership is handed over before the process goes.
  await kvorum('put x 1');
  servers.get('n2')?.signal('SIGTERM');
  t.equal(await servers.get('n2')?.ended(), 0);
  t.matchStrict(await kvorum('put x 2'), { exit: 0 }, 'the next write needs no retry');
  t.matchStrict((await shown()).keyspaces, [{ leader: /n1|n3/ }, { leader: /n1|n3/ }]);

  t.matchStrict(await kvorum('member remove n2', n3.http), { exit: 0, stdout: /^n2 removed \(keyspace default\)\n/ });
  t.matchStrict(await kvorum('member remove n2'), { exit: 0, stdout: /^n2 was removed before \(keyspace default\)\n/ });
  t.matchStrict(await kvorum(add), { exit: 6, stderr: /never used again, choose another/ });
  t.hasStrict((await shown()).keyspaces, [{ voters: ['n1', 'n3'] }, { voters: ['n1', 'n3'] }]);
  t.matchStrict(await kvorum('member remove n3 --keyspace other'), { exit: 2, stderr: /unknown option '--keyspace'/ });
  const lastFollower = await kvorum('member remove n3');
  t.hasStrict(lastFollower, { exit: 0, stdout: 'n3 removed (keyspace default)\nn3 removed (keyspace other)\n' });
  t.matchStrict(lastFollower.stderr, /^keyspace other now acknowledges writes that only n1 has$/m);
  t.matchStrict(await kvorum('member remove n1'), { exit: 6, stderr: /last_voter/ });
  t.hasStrict((await shown()).keyspaces, [{ voters: ['n1'] }, { voters: ['n1'] }]);
});

t.test('a learner is never handed leadership when the only voter drains', async (t) => {
  const folder = testDirectory(t);
  const [peer1 = 0, http1 = 0, peer2 = 0, http2 = 0] = await portsBelowEphemeral(4);
  const file = join(folder, 'topology.yaml');
  writeFileSync(
    file,
    [
      'cluster: test',
      `dataDir: ${join(folder, 'data')}`,
      'replicas:',
      `  - { id: n1, peer: '127.0.0.1:${peer1}', http: '127.0.0.1:${http1}' }`,
      `  - { id: n2, peer: '127.0.0.1:${peer2}', http: '127.0.0.1:${http2}', joining: true }`,
      CALM_LINE,
    ].join('\n'),
  );
  const servers = ['n1', 'n2'].map((id) => new Server([file, '--replica', id]));
  t.teardown(() => Promise.all(servers.map((server) => server.kill())));
  for (const server of servers) await server.ready();
  t.matchStrict(await run(['member', 'add', 'n2', '--node', `127.0.0.1:${http1}`]), { exit: 0 });
  const absent = ['member', 'add', 'n3', '--peer', '127.0.0.1:1', '--http', '127.0.0.1:1', '--promote'];
  t.matchStrict(await run([...absent, '--timeout', '500', '--node', `127.0.0.1:${http1}`]), {
    exit: 6,
    stderr: /n3 has 0 of \d+ log entries.* n3 reports: nothing: no replica answers at 127.0.0.1:1/,
  });
  t.matchStrict(await run(['put', 'x', '1', '--node', `127.0.0.1:${http2}`]), { exit: 0 }, 'a learner forwards');
  await retryUntil('a stale read', async () => {
    const { stdout } = await run(['get', 'x', '--consistency', 'stale', '--node', `127.0.0.1:${http2}`]);
    return stdout === '1\n';
  });
  servers[0]?.signal('SIGTERM');
  t.equal(await servers[0]?.ended(), 0);
  const status = await retryUntil('the leader is missed', async () => {
    const outcome = await run(['status', '--node', `127.0.0.1:${http2}`]);
    return outcome.exit === 5 ? outcome : undefined;
  });
  t.matchStrict(status, { stdout: /^default +learner +n1 +n2 n3$/m, stderr: /n2 is not ready: .*group default\/0: / });
  t.hasStrict(await run(['get', 'x', '--consistency', 'stale', '--node', `127.0.0.1:${http2}`]), {
    exit: 0,
    stdout: '1\n',
  });
});
