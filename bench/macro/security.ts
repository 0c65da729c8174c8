import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../src/base/clock.js';
import { connect, type TlsOptions } from '../../src/client/client.js';
import { spawnCluster, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import { setCredentialsOfRun } from '../../src/lab/workload/credentials.js';
import type { MergedSecond } from '../../src/lab/workload/merge.js';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import { resolveTarget } from '../../src/lab/workload/targets.js';
import { createAuthority, issue } from '../../src/tls/issue.js';
import { argument, settingsOf, SHAPES } from './engine-load.js';
import { median, print, type Row } from './output.js';
import { processorUs } from './processes.js';

/**
 * The cost of TLS and users: processor time of all three replicas for each operation, without them, with TLS, and with TLS, client certificates and
 * a user whose rights are limited. The three take turns. `node dist/bench/macro/security.js [--rounds 5] [--seconds 2] [--driver resp]`
 */
const ROUNDS = Number(argument('rounds') ?? 5);
const SECONDS = Number(argument('seconds') ?? 2);
const DRIVERS = (['resp', 'http'] as const).filter((driver) => driver === (argument('driver') ?? driver));
const VARIANTS = ['plain', 'TLS', 'TLS and a user'] as const;
type Variant = (typeof VARIANTS)[number];
const PASSWORD = 'of the benchmark';
const DAY_MS = 24 * 3_600_000;

const parent = join(fileURLToPath(new URL('../../..', import.meta.url)), '.out');
mkdirSync(parent, { recursive: true });
const folder = mkdtempSync(join(parent, 'security-'));
const tls = writeTopologies();
const found = new Map<string, Record<Variant, number[]>>();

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
      ...(variant === 'TLS and a user' && { auth: { user: 'root', password: PASSWORD } }),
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

async function measure(variant: Variant, { nodes, pid }: SpawnedCluster): Promise<void> {
  const generator = new LoadGenerator(1);
  try {
    for (const driver of DRIVERS) {
      const secure = variant === 'plain' ? null : tls;
      const request = { nodes, tls: secure, topology: null, protocol: driver, keyspace: 'default', leaderOnly: true };
      const { endpoints } = await resolveTarget(request);
      for (const work of ['write', 'read'] as const) {
        for (const shape of SHAPES.filter(({ pipeline }) => driver === 'resp' || pipeline === 1)) {
          const settings = { ...settingsOf('default', shape, work === 'read' ? 1 : 0, SECONDS + 1), driver };
          // From the end of one second to that of a later one: the handshakes are over then.
          const seconds: { readonly us: number; readonly operations: number }[] = [];
          const onSecond = ({ operations }: MergedSecond): void =>
            void seconds.push({ us: processorUs(pid), operations });
          await generator.run(settings, endpoints, { onSecond });
          const [first, ...others] = seconds;
          const operations = others.reduce((sum, second) => sum + second.operations, 0);
          const us = ((others.at(-1)?.us ?? Number.NaN) - (first?.us ?? 0)) / operations;
          const row = `${driver === 'resp' ? 'Redis' : 'HTTP'}, ${work}, ${shape.name}`;
          const runs = found.get(row) ?? { plain: [], TLS: [], 'TLS and a user': [] };
          runs[variant].push(us);
          found.set(row, runs);
        }
      }
    }
  } finally {
    await generator.close();
  }
}

try {
  for (let round = 0; round < ROUNDS; round++) {
    for (const at of VARIANTS.keys()) {
      const variant = VARIANTS[(at + round) % VARIANTS.length] ?? 'plain';
      for (const name of ['KVORUM_USER', 'KVORUM_PASSWORD', 'KVORUM_TOKEN']) delete process.env[name];
      const hasUser = variant === 'TLS and a user';
      if (hasUser) setCredentialsOfRun({ user: 'root', password: PASSWORD });
      const options = { delays: false, parent: folder, ...(variant !== 'plain' && { tls }) };
      await using cluster = await spawnCluster(join(folder, `${variant}.yaml`), options);
      if (hasUser) {
        await createUser(cluster.nodes);
        setCredentialsOfRun({ user: 'limited', password: PASSWORD });
      }
      await measure(variant, cluster);
      process.stderr.write(`round ${round + 1} of ${ROUNDS}: ${variant}\n`);
    }
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}

const rows = [...found].map(([name, runs]): Row => {
  const [plain, encrypted, both] = VARIANTS.map((variant) => median(runs[variant]));
  const us = (value = Number.NaN): string => value.toFixed(1);
  const ratio = (value = Number.NaN): string => (value / (plain ?? Number.NaN)).toFixed(2);
  return {
    'protocol, work, shape': name,
    'plain, µs': us(plain),
    'TLS, µs': us(encrypted),
    'TLS and a user, µs': us(both),
    'TLS / plain': ratio(encrypted),
    'both / plain': ratio(both),
  };
});
print(rows, { rounds: ROUNDS, seconds: SECONDS });
