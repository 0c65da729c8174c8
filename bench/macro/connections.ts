import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect as connectPlain, type Socket } from 'node:net';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectSecure, createSecureContext } from 'node:tls';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { systemClock } from '../../src/base/clock.js';
import type { connect } from '../../src/client/client.js';
import { freePorts } from '../../src/host/cluster.js';
import { spawnTopology, type SpawnedCluster } from '../../src/lab/report/cluster.js';
import { createAuthority, issue } from '../../src/tls/issue.js';
import { argument, checkUsage } from '../arguments.js';
import { writeCheckpoints } from './checkpoints.js';
import { median, print, type Row } from './output.js';
import { alternate, looped, ROUND_OPTIONS, ROUNDS, warm } from './rounds.js';
import { cpuCell, formatSpread, marksCell, rateCell, spreadIn } from './series.js';

/**
 * Two measurements on one replica. First, the time for one request on each of 200 new connections against 200 open
 * ones, while Redis clients keep the replica's turns long; new connections to the idle replica show what the handshakes alone cost. Second, the rate, processor time and connections of the
 * TypeScript client with 256 calls in flight. `--build` names another checkout, whose replica and client are measured.
 */
checkUsage(`[--build <checkout>] ${ROUND_OPTIONS}`);

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const BUILD = resolve(argument('build') ?? ROOT);
const CONNECTIONS = 200;
const BUSY_CLIENTS = 48;
const BUSY_PIPELINE = 2000;
const CALLS_IN_FLIGHT = 256;
const KEYS = 10_000;
/** The pause between two bursts, so that neither begins in step with the replica's turns. */
const PAUSE_MS = 150;
const DAY_MS = 24 * 3_600_000;
const REQUESTS = { HTTP: 'GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n', Redis: 'PING\r\n' } as const;

type Dial = (port: number) => Socket;

/** Writes a certificate, and returns the topology's `tls` section and the authority to trust. */
function writeCertificate(folder: string): { readonly section: object; readonly ca: string } {
  const nowMs = systemClock.wallMs();
  const validity = { from: new Date(nowMs - DAY_MS), until: new Date(nowMs + DAY_MS) };
  const authority = createAuthority('benchmark', validity);
  const { cert, key } = issue(authority, { name: 'n1', purpose: 'replica', hosts: ['127.0.0.1'], ...validity });
  const files = Object.entries({ cert, key, ca: authority.cert });
  for (const [name, text] of files) writeFileSync(join(folder, name), text, { mode: 0o600 });
  return { section: Object.fromEntries(files.map(([name]) => [name, join(folder, name)])), ca: authority.cert };
}

/** Keeps a pipeline of reads in flight on each of many connections. */
function keepBusy(dial: Dial, port: number): readonly Socket[] {
  const batch = Buffer.from('*2\r\n$3\r\nGET\r\n$1\r\nx\r\n'.repeat(BUSY_PIPELINE));
  const replyBytes = '$-1\r\n'.length * BUSY_PIPELINE;
  return Array.from({ length: BUSY_CLIENTS }, () => {
    let received = 0;
    const socket = dial(port).on('data', ({ length }: Buffer) => {
      for (received += length; received >= replyBytes; received -= replyBytes) socket.write(batch);
    });
    socket.write(batch);
    return socket;
  });
}

/** The milliseconds until each of the sockets that `open` returns has answered one request. */
async function timeRequests(request: string, open: () => readonly Socket[]): Promise<number> {
  const startMs = performance.now();
  await Promise.all(open().map((socket) => (socket.write(request), once(socket, 'data'))));
  return performance.now() - startMs;
}

/** The median milliseconds for one request on each of many new connections, and then on the same, open ones. */
async function timeConnections(dial: Dial, port: number, request: string): Promise<{ fresh: number; open: number }> {
  const [fresh, open]: [number[], number[]] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    let sockets: readonly Socket[] = [];
    const dialAll = (): readonly Socket[] => (sockets = Array.from({ length: CONNECTIONS }, () => dial(port)));
    fresh.push(await timeRequests(request, dialAll));
    await sleep(PAUSE_MS);
    open.push(await timeRequests(request, () => sockets));
    for (const socket of sockets) socket.destroy();
    await sleep(PAUSE_MS);
  }
  return { fresh: median(fresh), open: median(open) };
}

async function compareConnections(
  name: string,
  dial: Dial,
  ports: Record<keyof typeof REQUESTS, number>,
): Promise<Row[]> {
  const rows: Row[] = [];
  for (const protocol of ['HTTP', 'Redis'] as const) {
    const idle = await timeConnections(dial, ports[protocol], REQUESTS[protocol]);
    const busy = keepBusy(dial, ports.Redis);
    await sleep(2 * PAUSE_MS);
    const { fresh, open } = await timeConnections(dial, ports[protocol], REQUESTS[protocol]);
    for (const socket of busy) socket.destroy();
    rows.push({
      port: `${protocol}, ${name}`,
      'idle: new, ms': Math.round(idle.fresh),
      'busy: open, ms': Math.round(open),
      'busy: new, ms': Math.round(fresh),
      'new / open': (fresh / open).toFixed(1),
    });
  }
  return rows;
}

/** The established connections to a local port. */
function connectionsTo(port: number): number {
  const suffix = port.toString(16).toUpperCase().padStart(4, '0');
  return readFileSync('/proc/net/tcp', 'utf8').split(` 0100007F:${suffix} 01 `).length - 1;
}

async function measureClient({ nodes: [node = ''], pid }: SpawnedCluster): Promise<Row[]> {
  const module = (await import(pathToFileURL(join(BUILD, 'dist/src/client/client.js')).href)) as {
    connect: typeof connect;
  };
  using client = module.connect(node);
  const calls = { put: (key: string) => client.put(key, 'value'), get: (key: string) => client.get(key) };
  const rows: Row[] = [];
  for (const [name, call] of Object.entries(calls)) {
    let next = 0;
    const servers = { pids: [pid], checkpoint: () => writeCheckpoints([node]) };
    const contender = looped(name, servers, { lanes: CALLS_IN_FLIGHT }, () => call(`key${next++ % KEYS}`));
    const [series] = await alternate([contender], await warm([contender]));
    if (series === undefined) continue;
    rows.push({
      call: name,
      'per second': rateCell(series),
      'client, µs': formatSpread(spreadIn(series, ({ cost }) => cost.generatorUs)),
      'replica, µs': cpuCell(series),
      connections: connectionsTo(Number(new URL(node).port)),
      marks: marksCell(series),
    });
  }
  return rows;
}

mkdirSync(join(ROOT, '.out'), { recursive: true });
const parent = mkdtempSync(join(ROOT, '.out', 'connections-'));
try {
  const { ca, section } = writeCertificate(parent);
  const secureContext = createSecureContext({ ca });
  const dials: Record<string, Dial> = {
    plain: (port) => connectPlain(port, '127.0.0.1'),
    TLS: (port) => connectSecure({ port, host: '127.0.0.1', secureContext }),
  };
  const rows: Row[] = [];
  for (const [name, dial] of Object.entries(dials)) {
    const isSecure = name === 'TLS';
    const topology = { cluster: 'connections', replicas: [{ id: 'n1' }], ...(isSecure && { tls: section }) };
    let ports: readonly number[] = [];
    await using cluster = await spawnTopology(JSON.stringify(topology), {
      delays: false,
      parent,
      executable: join(BUILD, 'dist/src/cli/kvorum.cjs'),
      choosePorts: async (count) => (ports = await freePorts(count)),
      ...(isSecure && { tls: { ca } }),
    });
    if (!isSecure) print(await measureClient(cluster), { inFlight: CALLS_IN_FLIGHT });
    const [, HTTP = 0, Redis = 0] = ports;
    rows.push(...(await compareConnections(name, dial, { HTTP, Redis })));
  }
  print(rows, { rounds: ROUNDS, connections: CONNECTIONS });
} finally {
  rmSync(parent, { recursive: true, force: true });
}
