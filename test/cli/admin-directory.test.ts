import { randomInt } from 'node:crypto';
import { appendFileSync, chmodSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { loadTopology } from '../../src/config/load.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { run, Server, type Outcome } from './program.js';

t.setTimeout(600_000);

const NETWORK = `127.${randomInt(30, 250)}.${randomInt(0, 250)}`;
const TIMING = 'timing: { tickMs: 50, heartbeatMs: 250, electionTimeoutMs: [1500, 3000] }\n';

function commandsIn(cwd: string): (line: string) => Promise<Outcome> {
  return (line) => run(line.replaceAll(/\bdb(?=\d)/g, `${NETWORK}.`).split(' '), { cwd });
}

function adminDirectory(t: Test) {
  const servers: Server[] = [];
  t.teardown(() => Promise.all(servers.map((server) => server.kill())));
  const cwd = testDirectory(t);
  const kvorum = commandsIn(cwd);
  const fileOf = (folder: string): string => join(cwd, folder, 'kvorum.yaml');
  const listedIn = (folder: string): string =>
    loadTopology({ file: fileOf(folder) })
      .topology.replicas.map(({ id }) => id)
      .join(' ');
  const start = (folder: string): Server => {
    const server = new Server([fileOf(folder), '--data-dir', join(cwd, 'data')]);
    servers.push(server);
    return server;
  };
  const settle = async (): Promise<void> => {
    const { exit, stderr } = await kvorum('member list --wait --timeout 120000');
    if (exit !== 0) throw new Error(stderr);
  };
  return { cwd, fileOf, kvorum, listedIn, servers, settle, start };
}

t.test('an invalid topology stops the commands that would take their addresses from it', async (t) => {
  const cwd = testDirectory(t);
  const kvorum = commandsIn(cwd);
  await kvorum('init --hosts db1 --out .');
  const file = join(cwd, 'kvorum.yaml');
  writeFileSync(file, readFileSync(file, 'utf8').replace('\ntls:', '\ntsl:'));
  for (const line of ['backup saved', 'doctor', 'member list'])
    t.matchStrict(await kvorum(line), { exit: 3, stderr: /tsl/ }, line);
  t.hasStrict(await kvorum('status --node db1:8101'), { exit: 4 }, '--node needs no file');
  t.hasStrict(await kvorum('member --help'), { exit: 0 });
});

t.test('hosts with two replicas are added, withdrawn, replaced and removed', { timeout: 600_000 }, async (t) => {
  const { cwd, fileOf, kvorum, listedIn, servers, settle, start } = adminDirectory(t);
  t.matchStrict(await kvorum('member add --host db2 --node db1:8101'), { exit: 2, stderr: /needs the directory/ });
  await kvorum('init --hosts db1 --replicas-per-host 2 --out .');
  appendFileSync(fileOf('n1'), TIMING);
  await start('n1').ready();
  await settle();
  t.hasStrict(await kvorum('put greeting hello'), { exit: 0 });

  chmodSync(fileOf('.'), 0o600);
  const added = { exit: 0, stdout: /^n2 {2}for 127/, stderr: /scp n2\/\* kvorum@/ };
  t.matchStrict(await kvorum('member add --host db2'), added);
  rmSync(fileOf('n2'));
  t.matchStrict(await kvorum('member add --host db2'), added, 'a repetition completes the same folder');
  t.matchStrict(
    loadTopology({ file: fileOf('n1') }).topology.replicas,
    [{ joining: true }, { joining: true }],
    'a copy founds nothing',
  );
  t.equal(listedIn('n2'), 'n1-1 n1-2 n2-1 n2-2');
  t.matchStrict(await kvorum('member list --wait --timeout 2000'), {
    exit: 5,
    stderr: /n2-2 is joining: it waits for n2-2 to run/,
  });
  const doctor = await kvorum('doctor');
  const isMachineBusy = /event_loop_blocked|slow_disk|slow_requests/.test(doctor.stdout);
  t.matchStrict(doctor, { exit: isMachineBusy ? 9 : 0, stdout: /n2-1 +member_joining/ }, doctor.stdout);
  t.hasStrict(await kvorum('member cancel n2'), { exit: 0, stdout: 'n2 is not joining\n' });
  t.equal(listedIn('.'), 'n1-1 n1-2');
  t.equal(statSync(fileOf('.')).mode & 0o777, 0o600);

  t.matchStrict(await kvorum('member replace n9 --host db3'), { exit: 7 });
  t.notOk(existsSync(join(cwd, 'n3')));
  t.matchStrict(await kvorum('member replace n1 --host db3'), { exit: 0, stdout: /^n3 / });
  start('n3');
  await settle();
  t.matchStrict(await kvorum('member replace n1 --host db3'), { exit: 0, stderr: /n3 is a member already/ });
  t.equal(listedIn('.'), 'n3-1 n3-2');
  const viaRemoved = '--node db1:8101,db3:8101';
  t.matchStrict(await kvorum(`member remove n1-2 ${viaRemoved}`), { exit: 0, stdout: /was removed before/ });
  await servers[0]?.kill();

  t.matchStrict(await kvorum('member add --host db4'), { exit: 0, stdout: /^n4 / });
  start('n4');
  await settle();
  t.matchStrict(
    await kvorum('member replace n3 --host db4'),
    { exit: 6, stderr: /runs n4-1, n4-2/ },
    'a member is no successor',
  );
  t.matchStrict(await kvorum('member remove n3 --timeout 120000'), {
    exit: 0,
    stdout: /^n3 removed/,
    stderr: /stop its process/,
  });
  await servers[1]?.kill();
  t.hasStrict(await kvorum('get greeting'), { exit: 0, stdout: 'hello\n' });

  await kvorum('member replace n4 --host db7');
  t.matchStrict(await kvorum('member replace n4 --host db8'), { exit: 0, stderr: /successor n5-2 is withdrawn/ });
  for (const folder of ['.', 'n6']) t.equal(listedIn(folder), 'n4-1 n4-2 n6-1 n6-2');
  await kvorum('member cancel n6');

  const byHand = await kvorum('member replace n4-2 other --peer db5:7101 --detach');
  t.matchStrict(byHand, { exit: 0, stdout: /^n4-2 is leaving: it waits for its replacement other/m });
  await kvorum('member cancel other');
  await settle();
  t.equal(listedIn('.'), 'n4-1 n4-2');
});

t.test('after a recovery, a former host is added, replaced in place, and moved', { timeout: 600_000 }, async (t) => {
  const { cwd, fileOf, kvorum, listedIn, servers, settle, start } = adminDirectory(t);
  const peerOf = (id: string): unknown =>
    loadTopology({ file: fileOf('.') }).topology.replicas.find((replica) => replica.id === id)?.peer.advertise;
  await kvorum('init --hosts db1,db2 --out .');
  for (const folder of ['n1', 'n2']) appendFileSync(fileOf(folder), TIMING);
  await Promise.all(['n1', 'n2'].map((folder) => start(folder).ready()));
  await settle();
  t.hasStrict(await kvorum('put greeting hello'), { exit: 0 });
  await Promise.all(servers.map((server) => server.kill()));
  t.hasStrict(await kvorum(`recover ${join(cwd, 'data/n1')}`), { exit: 0 });
  await start('n1').ready();
  await settle();

  for (const host of ['db2', 'db3']) t.hasStrict(await kvorum(`member add --host ${host}`), { exit: 0 });
  const [lost, moving] = [start('n3'), start('n4')];
  await settle();
  await lost.kill();
  await settle();
  t.matchStrict(await kvorum('member replace n3 --host db2'), { exit: 0, stdout: /^n5 / });
  start('n5');
  await settle();
  t.equal(listedIn('.'), 'n1 n4 n5');
  t.strictSame(peerOf('n5'), { host: `${NETWORK}.2`, port: 7101 }, 'the host keeps its ports');

  await moving.kill();
  await kvorum('certs issue n4 --hosts db6,localhost,127.0.0.1 --out n4 --force');
  writeFileSync(fileOf('n4'), readFileSync(fileOf('n4'), 'utf8').replaceAll(`${NETWORK}.3:`, `${NETWORK}.6:`));
  await start('n4').ready();
  await retryUntil('the new address', async () => /^n4 .*\.6:7101 .* yes$/m.test((await kvorum('member list')).stdout));
  t.strictSame(peerOf('n4'), { host: `${NETWORK}.6`, port: 7101 }, 'the directory learns it');
  t.hasStrict(await kvorum('get greeting --node db6:8101'), { stdout: 'hello\n' });
});
