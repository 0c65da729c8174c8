import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../../src/host/cluster.js';
import { processorUs } from './processes.js';

export const IDS = ['n1', 'n2', 'n3'] as const;
export type Id = (typeof IDS)[number];

const HOST = '127.0.0.1';
const SERVICES = ['peer', 'http', 'redis'] as const;
const WAIT_MS = 20 * 60_000;

export interface SeverableOptions {
  readonly folder: string;
  readonly heapMiB: number;
  readonly topology: object;
  /** The directory of the build that a replica runs. */
  buildOf(id: Id): string;
}

/** Three processes in three regions. The links of n3 pass through proxies, so that n3 can be cut off. */
export class SeverableCluster {
  readonly #options: SeverableOptions;
  readonly #running = new Map<Id, ChildProcess>();
  readonly #proxyPorts = new Map<Id, number>();
  readonly #sockets = new Set<Socket>();
  #ports: readonly number[] = [];
  #isCut = false;
  #endedUs = 0;

  constructor(options: SeverableOptions) {
    this.#options = options;
  }

  async open(): Promise<void> {
    for (const id of IDS) {
      const proxy = createServer((socket) => this.#forward(socket, id));
      await once(proxy.listen(0, HOST).unref(), 'listening');
      this.#proxyPorts.set(id, (proxy.address() as AddressInfo).port);
    }
    this.#ports = await freePorts(IDS.length * SERVICES.length);
    for (const id of IDS) this.start(id);
    for (const id of IDS) await this.until(`${id} is ready`, () => this.isReady(id));
  }

  #forward(near: Socket, to: Id): void {
    if (this.#isCut) return void near.destroy();
    const far = connect(this.port(to, 'peer'), HOST);
    const pipe = (from: Socket, into: Socket): void => {
      this.#sockets.add(from.setNoDelay());
      from.on('error', () => undefined).on('close', () => this.#sockets.delete(into.destroy()));
      from.pipe(into);
    };
    pipe(near, far);
    pipe(far, near);
  }

  cut(isCut: boolean): void {
    this.#isCut = isCut;
    if (isCut) for (const socket of this.#sockets) socket.destroy();
  }

  port(id: Id, service: (typeof SERVICES)[number]): number {
    return this.#ports[SERVICES.length * IDS.indexOf(id) + SERVICES.indexOf(service)] as number;
  }

  start(self: Id): void {
    const { folder, heapMiB, topology } = this.#options;
    const replicas = IDS.map((id) => {
      const [peer, http, redis] = SERVICES.map((service) => `${HOST}:${this.port(id, service)}`);
      const isProxied = (id === 'n3') !== (self === 'n3');
      return {
        id,
        region: `region-${id}`,
        peer: isProxied ? `${HOST}:${this.#proxyPorts.get(id)}` : peer,
        http,
        redis,
      };
    });
    const file = join(folder, `${self}.yaml`);
    writeFileSync(file, JSON.stringify({ cluster: 'bench', dataDir: join(folder, 'data'), replicas, ...topology }));
    const log = openSync(this.logOf(self), 'a');
    const args = [join(this.#options.buildOf(self), 'dist/src/cli/kvorum.cjs'), 'start', file, '--replica', self];
    const env = { ...process.env, NODE_OPTIONS: `--max-old-space-size=${heapMiB}` };
    this.#running.set(self, spawn(process.execPath, args, { stdio: ['ignore', log, log], env }));
    closeSync(log);
  }

  logOf(id: Id): string {
    return join(this.#options.folder, `${id}.log`);
  }

  async kill(id: Id): Promise<void> {
    const child = this.#running.get(id);
    this.#running.delete(id);
    if (child === undefined || hasEnded(child)) return;
    this.#endedUs += processorUs(child.pid ?? 0);
    child.kill('SIGKILL');
    await once(child, 'exit');
  }

  wipe(id: Id): void {
    rmSync(join(this.#options.folder, 'data', id), { recursive: true });
  }

  /** Admits the empty directory of a wiped replica at `peer`, once its readiness check asks for that. */
  async admit(id: Id, peer: Id): Promise<void> {
    const url = (at: Id, path: string): string => `http://${HOST}:${this.port(at, 'http')}${path}`;
    const attempt = async (): Promise<boolean> => {
      const checks = await (await fetch(url(id, '/readyz'))).text();
      const directory = /member admit \S+ (\w+)/.exec(checks)?.[1];
      const request = {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ directory }),
      };
      return directory !== undefined && (await fetch(url(peer, `/admin/members/${id}/admit`), request)).ok;
    };
    await this.until(`${id} is admitted`, attempt);
  }

  /** The processor time of all replicas so far. */
  get cpuSeconds(): number {
    return [...this.#running.values()].reduce((sum, { pid = 0 }) => sum + processorUs(pid), this.#endedUs) / 1e6;
  }

  async isReady(id: Id): Promise<boolean> {
    const response = await fetch(`http://${HOST}:${this.port(id, 'http')}/readyz`);
    await response.arrayBuffer();
    return response.ok;
  }

  /** The sum of the samples whose names and labels match. */
  async metric(id: Id, pattern: RegExp): Promise<number> {
    const text = await (await fetch(`http://${HOST}:${this.port(id, 'http')}/metrics`)).text();
    const lines = text.split('\n').filter((line) => pattern.test(line));
    return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' '))), 0);
  }

  /** Polls `holds`, whose errors count as false. Throws if a replica ends. */
  async until(what: string, holds: () => Promise<boolean>): Promise<void> {
    for (const endMs = performance.now() + WAIT_MS; !(await holds().catch(() => false)); await sleep(250)) {
      for (const [id, child] of this.#running)
        if (hasEnded(child)) throw new Error(`${id} has ended: ${this.logOf(id)}`);
      if (performance.now() > endMs) throw new Error(`Timed out before ${what}`);
    }
  }
}

function hasEnded({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode !== null || signalCode !== null;
}
