// Kvorum, and Redis with Sentinel, with proxies in the links between the primary and all other servers.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { freePorts } from '../../../src/host/cluster.js';
import { retryUntil } from '../../../test/fixtures/until.js';
import { EXECUTABLE, kvorumLeader, processesOf, reachable, redisReplicated, spawnRedis } from './systems.js';

const HOST = '127.0.0.1';
/** The longest wait for a system to form, or to recover from a partition. */
const PATIENCE_MS = 120_000;

/** A running system whose primary can be cut off from the other servers, but not from clients. */
export interface CuttableSystem {
  /** The options with which ioredis finds the primary. */
  readonly discovery: {
    readonly sentinels: { readonly host: string; readonly port: number }[];
    readonly natMap?: Record<string, { host: string; port: number }>;
  };
  cut(): void;
  /** Restores the links, and resolves when the old primary follows the new one. */
  heal(): Promise<void>;
  stop(): Promise<void>;
}

/** A TCP proxy. While it is cut, connections stay open and carry nothing, as in a partition that drops packets. */
class Link {
  readonly #server = createServer((socket) => this.#onConnection(socket));
  readonly #sockets = new Set<Socket>();
  readonly #target: number;
  #isCut = false;

  private constructor(target: number) {
    this.#target = target;
  }

  static async between(port: number, target: number): Promise<Link> {
    const link = new Link(target);
    await once(link.#server.listen(port, HOST), 'listening');
    return link;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  #onConnection(near: Socket): void {
    const far = connect(this.#target, HOST);
    for (const [from, to] of [[near, far] as const, [far, near] as const]) {
      this.#sockets.add(from.setNoDelay());
      from.on('data', (bytes) => this.#isCut || to.write(bytes));
      from.on('error', () => undefined).on('close', () => this.#sockets.delete(from) && (this.#isCut || to.end()));
    }
  }

  cut(): void {
    this.#isCut = true;
  }

  /** Ends the connections of the partition, whose streams have gaps. */
  heal(): void {
    this.#isCut = false;
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.heal();
    this.#server.close();
  }
}

async function ask(port: number, command: string, ...args: string[]): Promise<string> {
  const client = new Redis({ host: HOST, port, enableReadyCheck: false, retryStrategy: null });
  client.on('error', () => undefined);
  try {
    return JSON.stringify(await client.call(command, ...args));
  } finally {
    client.disconnect();
  }
}

function addresses(ports: readonly number[]): CuttableSystem['discovery']['sentinels'] {
  return ports.map((port) => ({ host: HOST, port }));
}

/** Three replicas with default options. Each has a topology in which its peers have the addresses of proxies. */
export async function cuttableKvorum(folder: string): Promise<CuttableSystem> {
  const ports = await freePorts(15);
  const portsOf = (at: number): readonly number[] => ports.slice(3 * at, 3 * at + 3);
  const all = [0, 1, 2];
  const pairs = all.flatMap((from) => all.flatMap((to) => (from === to ? [] : [{ from, to }])));
  const links = await Promise.all(
    pairs.map(async (pair, at) => ({ ...pair, link: await Link.between(ports[9 + at] ?? 0, ports[3 * pair.to] ?? 0) })),
  );
  const children = all.map((self) => {
    const replicas = all.map((at) => {
      const [peer, http, redis] = portsOf(at).map((port) => `${HOST}:${port}`);
      const proxy = links.find(({ from, to }) => from === self && to === at)?.link;
      return { id: `n${at + 1}`, peer: proxy === undefined ? peer : `${HOST}:${proxy.port}`, http, redis };
    });
    const file = join(folder, `n${self + 1}.yaml`);
    const topology = { cluster: 'bench', dataDir: join(folder, 'data'), local: [`n${self + 1}`], replicas };
    writeFileSync(file, JSON.stringify({ ...topology, keyspaces: { default: { engine: 'raft' } } }));
    return spawn(process.execPath, [EXECUTABLE, 'start', file], { stdio: 'ignore' });
  });
  const isReady = async (at: number): Promise<boolean> => (await fetch(`http://${HOST}:${portsOf(at)[1]}/readyz`)).ok;
  for (const at of all) await retryUntil('readiness', () => isReady(at), { timeoutMs: PATIENCE_MS });
  const leader = await kvorumLeader(ports);
  const ofLeader = links.filter(({ from, to }) => from === leader || to === leader);
  return {
    discovery: { sentinels: addresses(all.map((at) => portsOf(at)[2] ?? 0)) },
    cut: () => {
      for (const { link } of ofLeader) link.cut();
    },
    heal: async () => {
      for (const { link } of ofLeader) link.heal();
      await retryUntil('the return of the old leader', () => isReady(leader), { timeoutMs: PATIENCE_MS });
    },
    stop: async () => {
      await processesOf(children).stop();
      for (const { link } of links) link.close();
    },
  };
}

export interface SentinelSetup {
  /** `redis-server` or `valkey-server`. */
  readonly program: string;
  readonly serverOptions: readonly string[];
  /** Lines for the sentinels' configuration. */
  readonly sentinelOptions: readonly string[];
}

/** A primary, two replicas and three sentinels. Replicas and sentinels reach the primary through one proxy. */
export async function cuttableRedis(folder: string, setup: SentinelSetup): Promise<CuttableSystem> {
  const { program, sentinelOptions, serverOptions } = setup;
  const [primary = 0, proxy = 0, ...others] = await freePorts(7);
  const [replicas, sentinels] = [others.slice(0, 2), others.slice(2)];
  const link = await Link.between(proxy, primary);
  const children = [spawnRedis(program, folder, primary, null, serverOptions)];
  await reachable(primary);
  children.push(...replicas.map((port) => spawnRedis(program, folder, port, link.port, serverOptions)));
  await redisReplicated(primary);
  for (const port of sentinels) {
    const file = join(folder, `sentinel-${port}.conf`);
    const lines = [`port ${port}`, `bind ${HOST}`, `sentinel monitor mymaster ${HOST} ${link.port} 2`];
    writeFileSync(file, `${[...lines, ...sentinelOptions].join('\n')}\n`);
    children.push(spawn(program, [file, '--sentinel'], { stdio: 'ignore', cwd: folder }));
  }
  const knowsAll = /"num-slaves","2","num-other-sentinels","2"/;
  for (const port of sentinels) {
    await retryUntil('the discovery of sentinels', async () => knowsAll.test(await ask(port, 'SENTINEL', 'MASTERS')), {
      timeoutMs: PATIENCE_MS,
    });
  }
  return {
    discovery: {
      sentinels: addresses(sentinels),
      natMap: { [`${HOST}:${link.port}`]: { host: HOST, port: primary } },
    },
    cut: () => link.cut(),
    heal: async () => {
      link.heal();
      const follows = /^\["slave",.*"connected"/;
      await retryUntil('the demotion of the old primary', async () => follows.test(await ask(primary, 'ROLE')), {
        timeoutMs: PATIENCE_MS,
      });
    },
    stop: async () => {
      // Redis ignores SIGTERM while it writes the append-only file after a full sync.
      const stopped = processesOf(children).stop();
      for (const child of children) child.kill('SIGKILL');
      await stopped;
      link.close();
    },
  };
}
