import { randomInt } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Queue, Worker } from 'bullmq';
import t, { type Test } from 'tap';
import { parse, stringify } from 'yaml';
import { connect } from '../../../src/client/client.js';
import { run, Server } from '../../cli/program.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { PATIENCE_MS, retryUntil, until } from '../../fixtures/until.js';

const IDS = ['n1', 'n2', 'n3'];
const [USER, PASSWORD] = ['ann', 'a password of some length'];
const KEYSPACES = {
  default: { engine: 'raft' },
  feed: { engine: 'semisync', writeQuorum: 1 },
  likes: { engine: 'lww', reads: 'quorum', writes: 'quorum' },
  carts: { engine: 'causal', reads: 'quorum', writes: 'quorum' },
};
/** The writes of each kind that are acknowledged before a disk is lost. */
const WRITES = 30;

/** The hosts that `kvorum init` writes, with TLS, a user and a keyspace of each engine. */
async function initHosts(t: Test) {
  const network = `127.${randomInt(30, 250)}.${randomInt(0, 250)}`;
  const hosts = IDS.map((_, at) => `${network}.${at + 1}`);
  const root = join(testDirectory(t), 'shop');
  await run(['init', '--hosts', hosts.join(), '--cluster', 'shop', '--out', root]);
  for (const id of IDS) {
    const file = join(root, id, 'kvorum.yaml');
    const more = { dataDir: join(root, id, 'data'), keyspaces: KEYSPACES, auth: { user: USER, password: PASSWORD } };
    const timing = { electionTimeoutMs: [1000, 2000] };
    writeFileSync(file, stringify({ ...parse(readFileSync(file, 'utf8')), ...more, timing }));
  }
  const read = (name: string): string => readFileSync(join(root, 'clients', name), 'utf8');
  return { hosts, root, tls: { ca: read('ca.crt'), cert: read('operator.crt'), key: read('operator.key') } };
}

/** Repeats `attempt` with new numbers until `signal` aborts, and collects those for which it succeeded. */
function keepTrying(signal: AbortSignal, attempt: (number: number) => Promise<unknown>) {
  const acknowledged: number[] = [];
  const ended = (async () => {
    for (let number = 0; !signal.aborted; number++) {
      await attempt(number).then(
        () => acknowledged.push(number),
        () => undefined,
      );
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  })();
  return { acknowledged, ended };
}

t.test('with TLS, users and BullMQ, each replica in turn loses its disk, and no command is typed', async (t) => {
  const { hosts, root, tls } = await initHosts(t);
  const start = (id: string): Server => new Server([join(root, id, 'kvorum.yaml')]);
  const ready = (host: string | undefined): Promise<boolean> =>
    retryUntil(
      `the readiness of ${host}`,
      () => {
        return new Promise<boolean>((resolve, reject) => {
          get(`https://${host}:8101/readyz`, { ...tls, agent: false }, (response) => {
            text(response).then(
              (body) => (response.statusCode === 200 ? resolve(true) : reject(new Error(body))),
              reject,
            );
          }).on('error', reject);
        });
      },
      { timeoutMs: 2 * PATIENCE_MS },
    );
  const servers = IDS.map(start);
  t.teardown(() => Promise.all(servers.map((server) => server.kill())));
  for (const host of hosts) await ready(host);

  const stopping = new AbortController();
  t.teardown(() => stopping.abort());
  const nodes = hosts.map((host) => `https://${host}:8101`);
  const writers = Object.keys(KEYSPACES).map((keyspace) => {
    const client = connect({ nodes, keyspace, tls, user: USER, password: PASSWORD });
    t.teardown(() => client.close());
    return { keyspace, client, ...keepTrying(stopping.signal, (number) => client.put(`k${number}`, 'value')) };
  });
  let isClosed = false;
  const retryStrategy = (): number | null => (isClosed ? null : 100);
  const [producing, consuming] = [0, 1].map((at) => ({
    connection: { host: hosts[at], port: 6101, tls, username: USER, password: PASSWORD, retryStrategy },
  }));
  const done = new Set<number>();
  const queue = new Queue<number>('jobs', producing).on('error', () => undefined);
  const recovery = { lockDuration: 2000, stalledInterval: 500, maxStalledCount: 100, runRetryDelay: 100 };
  const worker = new Worker<number>('jobs', async ({ data }) => void done.add(data), { ...consuming!, ...recovery });
  worker.on('error', () => undefined);
  t.teardown(async () => {
    isClosed = true;
    await Promise.allSettled([worker.close(true), queue.close()]);
  });
  const jobs = keepTrying(stopping.signal, (number) => queue.add('job', number));

  const writesGoOn = async (): Promise<void> => {
    for (const { acknowledged } of [...writers, jobs]) {
      const wanted = acknowledged.length + WRITES;
      await until('further writes', () => acknowledged.length >= wanted);
    }
  };
  await writesGoOn();
  for (const [at, id] of IDS.entries()) {
    await servers[at]?.kill();
    rmSync(join(root, id, 'data'), { recursive: true });
    servers[at] = start(id);
    await ready(hosts[at]);
  }
  await writesGoOn();
  stopping.abort();
  await Promise.all([...writers, jobs].map(({ ended }) => ended));

  for (const { acknowledged, client, keyspace } of writers) {
    const lost: number[] = [];
    for (const number of acknowledged) if ((await client.get(`k${number}`)) === null) lost.push(number);
    t.strictSame(lost, [], `${keyspace} has its ${acknowledged.length} acknowledged writes`);
  }
  await until('every job', () => jobs.acknowledged.every((job) => done.has(job)));
  t.pass(`all ${jobs.acknowledged.length} acknowledged jobs were run`);
  const env = { KVORUM_USER: USER, KVORUM_PASSWORD: PASSWORD };
  // Requests that waited for an election count as slow for a minute.
  const { stdout } = await retryUntil(
    'a clean bill of health',
    async () => {
      const outcome = await run(['doctor'], { cwd: root, env });
      if (outcome.exit !== 0) throw new Error(outcome.stdout + outcome.stderr);
      return outcome;
    },
    { timeoutMs: 3 * PATIENCE_MS },
  );
  t.pass(stdout.trim());
});
