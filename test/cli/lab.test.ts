import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { createPrng } from '../../src/base/prng.js';
import { ENGINES, type Engine, type LabDocument, type SavedTimeline } from '../../src/lab/live/documents.js';
import { FIRST_SEED, IS_LONG } from '../fixtures/effort.js';
import { RunningLab, threeReplicas } from '../fixtures/lab.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { run, type Outcome } from './program.js';

const PATIENCE_MS = 120_000;

function control(lab: RunningLab, ...args: readonly string[]): Promise<Outcome> {
  return run(['lab', ...args], { env: { KVORUM_LAB_PORT: String(lab.port) } });
}

async function ask(url: string, method: string, headers: OutgoingHttpHeaders, body?: string): Promise<object> {
  const [response] = (await once(request(url, { method, headers, agent: false }).end(body), 'response')) as [
    IncomingMessage,
  ];
  return { ...((await json(response)) as object), status: response.statusCode };
}

function accepts(url: string): Promise<boolean> {
  const socket = connect(Number(new URL(url).port), '127.0.0.1');
  return once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

/** Resolves when the load's latest write at a replica has succeeded, or with `false`, when it has not. */
async function untilWritable(lab: RunningLab, engine: Engine, at: string, isWritable = true): Promise<void> {
  await lab.until('engines', (engines) => {
    const client = engines[ENGINES.indexOf(engine)]?.clients.find(({ replica }) => replica === at);
    return (client?.write.state === 'ok') === isWritable;
  });
}

async function untilConverged(lab: RunningLab): Promise<void> {
  for (const at of ENGINES.keys())
    await lab.until('engines', (engines) => engines[at]?.verdicts.converged.status === 'holds');
}

async function refusesOtherSites(t: Test, lab: RunningLab): Promise<void> {
  const own = { 'content-type': 'application/json' };
  const post = (headers: OutgoingHttpHeaders, body = '{"fault":"kill all"}'): Promise<object> =>
    ask(`${lab.url}/lab/faults`, 'POST', headers, body);
  t.hasStrict(await post({ ...own, origin: 'http://other.test' }), { status: 403, code: 'forbidden_origin' });
  t.hasStrict(await post({ ...own, origin: 'http://127.0.0.1:1' }), { status: 403, code: 'forbidden_origin' });
  t.hasStrict(await post({ ...own, 'sec-fetch-site': 'cross-site' }), { status: 403, code: 'forbidden_origin' });
  t.hasStrict(await post({ ...own, host: 'other.test', origin: 'http://other.test' }), { code: 'forbidden_host' });
  t.matchStrict(await post({ 'content-type': 'text/plain' }), { status: 415 });
  t.matchStrict(await post({}), { status: 415 });
  t.matchStrict(await ask(`${lab.url}/lab/faults?fault=kill+all`, 'GET', {}), { status: 405 });
  t.hasStrict(await ask(`${lab.url}/lab/state`, 'GET', { host: 'localhost.other.test' }), { code: 'forbidden_host' });
  t.hasStrict(await ask(`${lab.url}/lab/events`, 'GET', { 'sec-fetch-site': 'cross-site' }), {
    code: 'forbidden_origin',
  });
  t.hasStrict(await post(own, '{"fault":'), { code: 'malformed_json' });
  t.hasStrict(await post(own, 'null'), { code: 'bad_request' });
  t.hasStrict(await post(own, '{"fault":"wipe ../real"}'), { code: 'unknown_replica' });
  t.matchStrict(await post(own, `"${'x'.repeat(600_000)}"`), { status: 413 });
  const { cluster, timeline } = await lab.remote.request<LabDocument>('state');
  t.notOk(cluster.has_faults || timeline.some(({ kind }) => kind === 'fault'), 'no refused request had an effect');
  const replica = cluster.replicas[0]?.http ?? '';
  t.matchStrict(
    await ask(`${replica}/lab/faults`, 'POST', own, '{}'),
    { status: 404 },
    'a replica has no fault controls',
  );
  t.hasStrict(await ask(`${lab.url}/kv/x`, 'PUT', { origin: 'http://other.test' }, '1'), { code: 'forbidden_origin' });
}

t.test('a lab on a real topology, controlled from a second terminal', async (t) => {
  const directory = testDirectory(t);
  const real = join(directory, 'real');
  mkdirSync(join(real, 'n2'), { recursive: true });
  writeFileSync(join(real, 'n2', 'precious'), 'data');

  await t.test('with three replicas', async (t) => {
    const lab = await RunningLab.start(t, threeReplicas(real));
    const { replicas } = await lab.untilHealthy();
    const [, second = ''] = replicas.map(({ http }) => http);
    await refusesOtherSites(t, lab);
    t.matchStrict(await run(['lab', '--port', String(lab.port)]), {
      exit: 1,
      stderr: /in use, perhaps by another lab/,
    });

    t.matchStrict(await control(lab, 'kil', 'n1'), { exit: 2, stderr: /did you mean kill\?/ });
    t.matchStrict(await control(lab, 'delay', 'n1'), { exit: 2, stderr: /Write: delay <replicas>[^]*, usage\n/ });
    t.hasStrict(await control(lab, 'clock', 'us', '-3600'), { exit: 0, stdout: 'clock n2 -3600s\n' });
    const status = (await ask(`${second}/status`, 'GET', {})) as { time_ms: number };
    t.ok(Math.abs(Date.now() - 3_600_000 - status.time_ms) < 600_000, 'the replica reads the shifted clock');

    await untilWritable(lab, 'lww', 'n2');
    await lab.apply('pause n2');
    await untilWritable(lab, 'lww', 'n2', false);
    await lab.apply('partition n2');
    await lab.apply('resume n2');
    await untilWritable(lab, 'lww', 'n2');
    await untilWritable(lab, 'raft', 'n1');
    await untilWritable(lab, 'raft', 'n2', false);
    await lab.until('engines', (engines) => engines[3]?.verdicts.linearizable.status === 'violated');
    t.matchStrict((await control(lab, 'status')).stdout, /n1 - n2 +cut[^]*lww is not linearizable: [^]*\[2\] /);

    await retryUntil(
      'a write',
      async () => {
        const put = await ask(`${lab.url}/kv/kept`, 'PUT', {}, 'yes');
        if (!('revision' in put)) throw new Error(JSON.stringify(put));
        return true;
      },
      { timeoutMs: PATIENCE_MS },
    );
    await lab.apply('wipe n2');
    t.strictSame(readdirSync(join(lab.temporary, readdirSync(lab.temporary)[0] ?? '')).sort(), ['n1', 'n3']);
    await lab.apply('repair');
    t.hasStrict((await lab.untilHealthy()).replicas[1], { name: 'n2', id: 'n2', http: second, clock_offset_ms: 0 });
    for (const engine of ENGINES) await untilWritable(lab, engine, 'n2');
    t.hasStrict(
      await retryUntil(
        'a read',
        async () => {
          const read = await ask(`${second}/kv/kept`, 'GET', {});
          return 'value' in read ? read : Promise.reject(new Error(JSON.stringify(read)));
        },
        { timeoutMs: PATIENCE_MS },
      ),
      { value: 'yes' },
      'the rebuilt replica has the data',
    );
    t.strictSame(
      (await lab.brokenPromises()).filter(({ engine }) => engine === 'raft'),
      [],
      'raft raises no alarm',
    );

    const file = join(directory, 'timeline.json');
    t.matchStrict(await control(lab, 'save', file), { exit: 0 });
    const saved = JSON.parse(readFileSync(file, 'utf8')) as SavedTimeline;
    const faults = ['clock n2 -3600s', 'pause n2', 'partition n2', 'resume n2', 'wipe n2', 'repair'];
    t.strictSame(
      saved.faults.map(({ fault }) => fault),
      faults,
    );
    writeFileSync(file, JSON.stringify({ ...saved, faults: saved.faults.slice(0, 2) }));
    t.matchStrict(await control(lab, 'replay', file), { exit: 0, stdout: /\$ clock n2 -3600s\n +\$ pause n2\n$/ });
    await lab.until('cluster', (cluster) => cluster.replicas[1]?.state === 'paused');

    lab.child.kill('SIGINT');
    t.equal(await lab.ended, 0);
    t.strictSame(readdirSync(lab.temporary), [], 'Ctrl-C leaves no files');
    t.strictSame(await Promise.all(replicas.map(({ http }) => accepts(http))), [false, false, false], 'and no process');
    t.matchStrict(await control(lab, 'kill', 'n1'), { exit: 4, stderr: /No lab answers/ });
  });

  t.strictSame(
    readdirSync(real, { recursive: true, encoding: 'utf8' }).sort(),
    ['n2', 'n2/precious'],
    "the topology's own data is untouched",
  );
});

if (IS_LONG) {
  t.test('a reset follows the loss of a majority, and a killed lab leaves nothing behind', async (t) => {
    const lab = await RunningLab.start(t, threeReplicas());
    await lab.untilHealthy();
    await untilWritable(lab, 'raft', 'n3');
    await lab.apply('wipe n1,n2');
    await lab.apply('restart n1,n2');
    await lab.until('cluster', ({ replicas }) => replicas[0]?.state === 'joining' && replicas[0].detail !== null);
    t.matchStrict(await control(lab, 'reset'), { exit: 0 });
    const { replicas } = await lab.untilHealthy();
    t.strictSame(
      replicas.map(({ id }) => id),
      ['n1', 'n2', 'n3'],
    );
    for (const engine of ENGINES) await untilWritable(lab, engine, 'n3');
    t.strictSame(await lab.brokenPromises(), []);

    await lab.apply('pause n3');
    lab.child.kill('SIGKILL');
    await retryUntil(
      'the end of the replicas and their files',
      async () => {
        const alive = await Promise.all(replicas.map(({ http }) => accepts(http)));
        return !alive.includes(true) && readdirSync(lab.temporary).length === 0;
      },
      { timeoutMs: PATIENCE_MS },
    );
  });

  t.test(`random faults break no promise, seed ${FIRST_SEED}`, async (t) => {
    const lab = await RunningLab.start(t, threeReplicas());
    const prng = createPrng(FIRST_SEED);
    const faults = [
      'restart @',
      'kill @',
      'pause @',
      'partition @',
      'delay @ 150',
      'drop @ 30',
      'clock @ -90',
      'repair',
    ];
    const recorded = (engines: LabDocument['engines']): number => engines[3]?.operations ?? 0;
    await lab.untilHealthy();
    for (let count = 0; count < 25; count++) {
      const fault = faults[prng.between(0, faults.length - 1)]?.replace('@', `n${prng.between(1, 3)}`) ?? '';
      const { cluster, engines } = await lab.remote.request<LabDocument>('state');
      const isOneDown = cluster.replicas.filter(({ state }) => state === 'running').length < 3;
      await lab.apply(isOneDown && /^(kill|pause)/.test(fault) ? 'repair' : fault);
      await lab.until('engines', (later) => recorded(later) >= recorded(engines) + 20);
    }
    await lab.apply('repair');
    await lab.untilHealthy();
    await untilConverged(lab);
    t.strictSame(await lab.brokenPromises(), []);
  });

  t.test('a wiped replica that holds placed partitions is rebuilt', async (t) => {
    const topology = JSON.parse(threeReplicas()) as object;
    const keyspaces = { default: { engine: 'raft', partitions: 2, replicasPerRegion: 1 } };
    const lab = await RunningLab.start(t, JSON.stringify({ ...topology, keyspaces }));
    await lab.untilHealthy();
    for (let round = 1; round <= 4; round++) {
      await lab.apply('wipe n1');
      await lab.apply('restart n1');
      await lab.until('cluster', ({ replicas }) => replicas[0]?.state !== 'running');
      t.hasStrict((await lab.untilHealthy()).replicas[0], { id: 'n1', detail: null }, `loss ${round} is not held`);
    }
  });
}
