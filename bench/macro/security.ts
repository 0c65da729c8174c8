import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../../src/base/clock.js';
import { connect, type TlsOptions } from '../../src/client/client.js';
import { spawnCluster, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import { setCredentialsOfRun } from '../../src/lab/workload/credentials.js';
import type { MeteredRun } from '../../src/lab/workload/meter.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import { hasFlushed } from '../../src/lab/workload/servers.js';
import type { WorkloadSettings } from '../../src/lab/workload/settings.js';
import { resolveTarget } from '../../src/lab/workload/targets.js';
import { createAuthority, issue } from '../../src/tls/issue.js';
import { argument, checkUsage } from '../arguments.js';
import { OUTPUT, settingsOf, SHAPES } from './engine-load.js';
import { print, type Rates, type Row } from './output.js';
import { alternate, generated, ROUND_OPTIONS, ROUNDS, SECONDS, warm, type Contender } from './rounds.js';
import { CPU, cpuCell, marksCell, RATE, ratioCell, spreadIn } from './series.js';

/**
 * The cost of TLS and users: CPU time of all three replicas for each operation, without them, with TLS, and with TLS, client certificates and
 * a user whose rights are limited. The three take turns.
 */
checkUsage(`[--driver resp] ${ROUND_OPTIONS}`);

const DRIVERS = (['resp', 'http'] as const).filter((driver) => driver === (argument('driver') ?? driver));
const VARIANTS = ['plain', 'TLS', 'TLS and a user'] as const;
type Variant = (typeof VARIANTS)[number];
const PASSWORD = 'of the benchmark';
const DAY_MS = 24 * 3_600_000;

const folder = mkdtempSync(join(OUTPUT, 'security-'));
const tls = writeTopologies();

/** One topology for each variant; returns what a client connects with. */
function writeTopologies(): TlsOptions {
  const nowMs = systemClock.wallMs();
  const validity = { from: new Date(nowMs - DAY_MS), until: new Date(nowMs + DAY_MS) };
  const authority = createAuthority('benchmark', validity);
  const hosts = ['127.0.0.1'];
  const replica = issue(authority, { name: 'kvorum', purpose: 'replica', hosts, ...validity });
  const files = { cert: replica.cert, key: replica.key, ca: authority.cert };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text, { mode: 0o600 });
  const paths = Object.fromEntries(Object.keys(files).map((name) => [name, join(folder, name)]));
  for (const variant of VARIANTS) {
    const topology = {
      cluster: 'security',
      replicas: ['n1', 'n2', 'n3'].map((id) => ({ id })),
      ...(variant !== 'plain' && { tls: { ...paths, clients: 'required' } }),
      ...(variant === 'TLS and a user' && { auth: { user: 'root', password: PASSWORD, openMetrics: true } }),
    };
    writeFileSync(join(folder, `${variant}.yaml`), JSON.stringify(topology));
  }
  const client = issue(authority, { name: 'client', purpose: 'client', hosts: [], ...validity });
  return { ca: authority.cert, cert: client.cert, key: client.key };
}

/** The user's rights end with a keyspace, so that each request is authorized. */
async function createUser(nodes: readonly string[]): Promise<void> {
  using client = connect({ nodes, tls, user: 'root', password: PASSWORD });
  await client.createUser({ name: 'limited', password: PASSWORD, role: 'write', keyspace: 'default' });
}

/** Sets the credentials of this thread's requests, and of the generators that start from now on. */
function signIn(user: string | null): void {
  for (const name of ['KVORUM_USER', 'KVORUM_PASSWORD', 'KVORUM_TOKEN']) delete process.env[name];
  if (user !== null) setCredentialsOfRun({ user, password: PASSWORD });
}

interface Started extends AsyncDisposable {
  contender(settings: WorkloadSettings, protocol: 'resp' | 'http'): Contender<MeteredRun>;
}

async function start(variant: Variant): Promise<Started> {
  const user = variant === 'TLS and a user' ? 'limited' : null;
  const secure = variant === 'plain' ? null : tls;
  signIn(user && 'root');
  const options = { delays: false, parent: folder, ...(secure !== null && { tls: secure }) };
  const cluster: SpawnedCluster = await spawnCluster(join(folder, `${variant}.yaml`), options);
  const { nodes, pid } = cluster;
  if (user !== null) await createUser(nodes);
  signIn(user);
  const generator = new LoadGenerator(1);
  const servers = { pids: [pid], hasFlushed: () => (signIn(null), hasFlushed(nodes, secure, 'default')) };
  return {
    contender: (settings, protocol) =>
      generated(variant, generator, servers, { ...settings, driver: protocol }, async () => {
        signIn(user);
        return (
          await resolveTarget({ nodes, tls: secure, topology: null, protocol, keyspace: 'default', leaderOnly: true })
        ).endpoints;
      }),
    [Symbol.asyncDispose]: async () => {
      await generator.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

async function measure(started: readonly Started[]): Promise<void> {
  const rows: Row[] = [];
  const rates: Rates = {};
  for (const driver of DRIVERS) {
    const shapes = SHAPES.filter(({ pipeline }) => driver === 'resp' || pipeline === 1);
    for (const work of ['write', 'read'] as const) {
      const contendersOf = (shape: (typeof SHAPES)[number]): Contender<MeteredRun>[] =>
        started.map((each) => each.contender(settingsOf('default', shape, work === 'read' ? 1 : 0, SECONDS), driver));
      const cold = await warm(contendersOf(shapes.at(-1) ?? SHAPES[0]));
      for (const shape of shapes) {
        const [plain, encrypted, both] = await alternate(contendersOf(shape), cold);
        if (plain === undefined || encrypted === undefined || both === undefined) continue;
        if (driver === 'resp') rates[`${work}, ${shape.name}`] = spreadIn(plain, RATE);
        rows.push({
          'protocol, work, shape': `${driver === 'resp' ? 'Redis' : 'HTTP'}, ${work}, ${shape.name}`,
          'plain, µs': cpuCell(plain),
          'TLS, µs': cpuCell(encrypted),
          'TLS and a user, µs': cpuCell(both),
          'TLS ÷ plain': ratioCell(encrypted, plain, CPU),
          'both ÷ plain': ratioCell(both, plain, CPU),
          marks: marksCell(plain, encrypted, both),
        });
      }
    }
  }
  print(rows, { rounds: ROUNDS, seconds: SECONDS, rates });
}

try {
  await using plain = await start('plain');
  await using encrypted = await start('TLS');
  await using both = await start('TLS and a user');
  await measure([plain, encrypted, both]);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
