// Locks, watches and registrations beside etcd. Each measurement has a new cluster of three, and ten clients at its leader.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { argument, checkUsage, numberArgument } from '../../arguments.js';
import { median, print, type Row } from '../output.js';
import { anonymousMiB, serversUs } from '../processes.js';
import { kvorumCoordinator, type Coordinator } from './coordinator.js';
import { EtcdCoordinator } from './etcd-coordinator.js';
import { etcd, kvorum, type SystemSpec } from './systems.js';

checkUsage(
  '[--waiters 1000] [--watches 10000] [--registrations 10000] [--seconds 2] [--only locks,watches,registrations]',
);

const WAITERS = [10, numberArgument('waiters', 1000)];
const WATCHES = numberArgument('watches', 10_000);
const REGISTRATIONS = numberArgument('registrations', 10_000);
/** The length of a round. Every other duration is a multiple of it. */
const ROUND_MS = 1000 * numberArgument('seconds', 2);
const ROUNDS = 3;
const CLIENTS = 10;
/** The watches or registrations that are being opened at a time. */
const IN_FLIGHT = 250;
const TTL_MS = 10_000;
const WARM_UP_WRITES = 3000;
const WRITES_MIN = 5;
const ADDRESS = '10.0.0.1:8080';

interface Setup {
  readonly pids: readonly number[];
  clientOf(this: void, index: number): Coordinator;
}

/** Figures by the name of their row. */
type Figures = Record<string, string | number>;

const count = (number: number): string => Math.round(number).toLocaleString('en-US');

async function measure(
  spec: SystemSpec,
  work: (setup: Setup) => Promise<Figures>,
  sharesLease = false,
): Promise<Figures> {
  const folder = mkdtempSync(join(tmpdir(), 'kvorum-coordination-'));
  const system = await spec.start(folder);
  const nodes = [`http://127.0.0.1:${system.httpPort}`, ...(system.nodes ?? [])];
  const clients = Array.from({ length: CLIENTS }, () =>
    spec === etcd ? new EtcdCoordinator(system.port, sharesLease) : kvorumCoordinator(nodes),
  );
  try {
    const clientOf = (index: number): Coordinator => clients[index % CLIENTS] as Coordinator;
    await timeEach(WARM_UP_WRITES, (at) => clientOf(at).put('warm-up', ADDRESS));
    return await work({ pids: system.pids, clientOf });
  } finally {
    for (const client of clients) client.close();
    await system.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Runs `work` for each index, IN_FLIGHT at a time, and returns the milliseconds that all took. */
async function timeEach(total: number, work: (index: number) => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < total) await work(next++);
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, loop));
  return performance.now() - startMs;
}

/** Each holder releases the lock at once and joins its queue again, so the queue keeps its length. */
async function handoversPerSecond({ clientOf }: Setup, waiters: number): Promise<number> {
  const contenders = await Promise.all(
    Array.from({ length: waiters }, (_, at) => clientOf(at).contender(`q${waiters}`)),
  );
  const state = { handovers: 0, isOver: false };
  const contending = contenders.map(async (acquire) => {
    while (!state.isOver) {
      const release = await acquire();
      state.handovers++;
      await release();
    }
  });
  const rates: number[] = [];
  const sample = async (): Promise<void> => {
    await sleep(4 * ROUND_MS); // The queue fills, and the servers warm up.
    while (rates.length < ROUNDS) {
      const [before, startMs] = [state.handovers, performance.now()];
      await sleep(ROUND_MS);
      rates.push((1000 * (state.handovers - before)) / (performance.now() - startMs));
    }
    state.isOver = true;
  };
  await Promise.all([sample(), ...contending]);
  return median(rates);
}

async function locks(setup: Setup): Promise<Figures> {
  const figures: Figures = {};
  for (const waiters of WAITERS) {
    figures[`handovers per second, ${count(waiters)} waiters`] = count(await handoversPerSecond(setup, waiters));
  }
  return figures;
}

/** `keys` is the number of watched keys. A write has arrived when all watches of its key have reported it. */
async function watches({ clientOf, pids }: Setup, keys: number): Promise<Figures> {
  const memoryMiB = (): number => pids.reduce((sum, pid) => sum + anonymousMiB(pid), 0);
  const arrival = { left: 0, done: (): void => undefined };
  const onEvent = (): void => (--arrival.left === 0 ? arrival.done() : undefined);
  const delaysMs = async (forMs: number): Promise<number[]> => {
    const delays: number[] = [];
    for (const endMs = performance.now() + forMs; performance.now() < endMs || delays.length < WRITES_MIN;) {
      const startMs = performance.now();
      arrival.left = WATCHES / keys;
      const arrived = new Promise<void>((resolve) => (arrival.done = resolve));
      const written = clientOf(0).put(`key:${delays.length % keys}`, ADDRESS);
      await Promise.all([written, arrived.then(() => delays.push(performance.now() - startMs))]);
    }
    return delays;
  };
  await sleep(ROUND_MS);
  const beforeMiB = memoryMiB();
  const openMs = await timeEach(WATCHES, (at) => clientOf(at).watch(`key:${at % keys}`, onEvent));
  await sleep(ROUND_MS);
  const grownMiB = memoryMiB() - beforeMiB;
  await delaysMs(ROUND_MS);
  const delay = median(await delaysMs(2 * ROUND_MS)).toFixed(1);
  if (keys > 1) return { [`ms from a write to its one watch among ${count(WATCHES)}`]: delay };
  return {
    [`ms to open ${count(WATCHES)} watches`]: count(openMs),
    [`MiB of the servers for ${count(WATCHES)} watches`]: count(grownMiB),
    [`ms from a write to the last of ${count(WATCHES)} watches`]: delay,
  };
}

async function registrations({ clientOf, pids }: Setup): Promise<Figures> {
  let lost = 0;
  const ms = await timeEach(REGISTRATIONS, (at) =>
    clientOf(at).register(`service:${at}`, ADDRESS, TTL_MS, () => lost++),
  );
  await sleep(ROUND_MS);
  const [beforeUs, startMs] = [serversUs(pids), performance.now()];
  await sleep(5 * ROUND_MS);
  const percent = (serversUs(pids) - beforeUs) / (performance.now() - startMs) / 10;
  return {
    [`ms to register ${count(REGISTRATIONS)} keys`]: count(ms),
    [`% of a core for the servers while they are renewed, at ${TTL_MS / 1000} s to live`]: percent.toFixed(1),
    'registrations lost': lost,
  };
}

function rowsOf(ours: Figures, theirs: Figures, note = ''): Row[] {
  return Object.entries(ours).map(([name, figure]) => ({
    measure: name + note,
    kvorum: figure,
    etcd: theirs[name] ?? '',
  }));
}

async function compare(work: (setup: Setup) => Promise<Figures>): Promise<Row[]> {
  return rowsOf(await measure(kvorum(1), work), await measure(etcd, work));
}

const PARTS: Readonly<Record<string, () => Promise<Row[]>>> = {
  locks: () => compare(locks),
  watches: async () => [
    ...(await compare((setup) => watches(setup, 1))),
    ...(await compare((setup) => watches(setup, WATCHES))),
  ],
  registrations: async () => {
    const ours = await measure(kvorum(1), registrations);
    return [
      ...rowsOf(ours, await measure(etcd, registrations), '; etcd: a lease per key'),
      ...rowsOf(ours, await measure(etcd, registrations, true), '; etcd: a lease per client'),
    ];
  },
};

const version = etcd.version();
if (version === null) throw new Error('etcd is not installed');
const parts = (argument('only')?.split(',') ?? Object.keys(PARTS)).map((name) => {
  const part = Object.hasOwn(PARTS, name) ? PARTS[name] : undefined;
  if (part === undefined) throw new Error(`--only takes ${Object.keys(PARTS).join(', ')}, not ${name}`);
  return part;
});
const rows: Row[] = [];
for (const part of parts) rows.push(...(await part()));
print(rows, { etcd: version, clients: CLIENTS, roundMs: ROUND_MS });
