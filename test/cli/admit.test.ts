import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { CALM_LINE } from '../fixtures/calm.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { paste, run, Server, type Outcome } from './program.js';

/** The advice is asked for, and pasted, at the replica with the index `asked`. */
async function admitsElsewhere(t: Test, asked: number): Promise<void> {
  const folder = testDirectory(t);
  const addresses = (await portsBelowEphemeral(7)).map((port) => `127.0.0.1:${port}`);
  const places = ['n1', 'n2', 'n3'].map((id, at) => ({ id, peer: addresses[2 * at], http: addresses[2 * at + 1] }));
  const start = (id: string, replicas: readonly object[]): Server => {
    const file = join(folder, `${id}.yaml`);
    const lines = [`dataDir: ${join(folder, 'data')}`, `replicas: ${JSON.stringify(replicas)}`, CALM_LINE];
    writeFileSync(file, ['cluster: test', 'repair: { auto: true }', 'keyspaces: { default: {} }', ...lines].join('\n'));
    const server = new Server([file, '--replica', id]);
    t.teardown(() => server.kill());
    return server;
  };
  const servers = places.map(({ id }) => start(id, places));
  for (const server of servers) await server.ready();
  const kvorum = (line: string, at = 0): Promise<Outcome> => run([...line.split(' '), '--node', `${places[at]?.http}`]);
  await retryUntil('a write', async () => (await kvorum('put k v')).exit === 0);
  const stray = `member admit n3 ${'0'.repeat(32)}`;
  t.matchStrict(await kvorum(stray), {
    exit: 0,
    stdout: /^No replica has seen .* n3 is connected, .*\nThe admission is recorded/,
  });

  await servers[2]?.kill();
  rmSync(join(folder, 'data', 'n3'), { recursive: true });
  start('n3', [places[0] ?? {}, { ...places[2], peer: addresses[6], joining: true }]);
  const [, advised = '', command = ''] = await retryUntil(
    'the advice',
    async () =>
      /peer_not_admitted .* (kvorum (member admit n3 \w+).*)/.exec((await kvorum('doctor', asked)).stdout) ?? undefined,
  );
  // Without the address, the pasted line would go to whichever cluster has the default one.
  if (!t.equal(advised, `kvorum ${command} --node ${places[asked]?.http}`)) return;
  t.matchStrict(await kvorum('get k', 2), { exit: 5 });
  t.matchStrict(await kvorum('member admit n3 abc'), { exit: 2, stderr: /32 hexadecimal digits/ });
  t.matchStrict(await kvorum(command.replace('n3', 'n9')), { exit: 7, stderr: /There is no member n9/ });
  t.matchStrict(await kvorum(stray, 1), {
    exit: 0,
    stdout: new RegExp(`^No replica has seen .* Another one waits: kvorum ${command} --node ${places[1]?.http}\\n`),
  });
  t.matchStrict(await paste(advised), { exit: 0, stdout: /^An empty n3 with that data directory may now connect/ });
  await retryUntil('the rebuild', async () => (await kvorum('doctor')).exit === 0);
  t.matchStrict(await kvorum('get k', 2), { exit: 0, stdout: /^v\n$/ });
}

t.test('doctor names the command that admits an empty replica at another address', (t) => admitsElsewhere(t, 1));

t.test('an admission that is sent to the waiting replica is recorded by a peer', (t) => admitsElsewhere(t, 2));
