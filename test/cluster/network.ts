import { assert, assertDefined } from '../../src/base/assert.js';
import type { Prng } from '../../src/base/prng.js';
import { giveBackPorts, portsBelowEphemeral } from './ports.js';
import type { PipeFaults } from './faults/fault-pipe.js';
import { TcpProxy } from './faults/tcp-proxy.js';

/** Where one replica runs and listens. */
export interface Place {
  readonly id: string;
  readonly host: string;
  readonly peerPort: number;
  readonly httpPort: number;
  readonly redisPort: number;
  /** It is not among the first replicas: every topology says so, and it waits to be added. */
  readonly joining: boolean;
  /** Goes before the command that starts the replica's host process. */
  readonly wrapper: readonly string[];
}

/** How the replicas of a cluster reach each other, and how they are kept from it. */
export interface FaultNetwork {
  readonly places: readonly Place[];
  /** Where the topology of `from` has `to`. */
  dialled(from: string, to: string): string;
  /** What `from` sends does not arrive at `to`. */
  cut(from: string, to: string): void;
  /** Everything arrives again, and all replicas listen. */
  heal(): Promise<void>;
  close(): Promise<void>;
}

/** The addresses of a place, as a topology and `addMember` take them. */
export function addressesOf({
  host,
  httpPort,
  id,
  peerPort,
  redisPort,
}: Place): Record<'id' | 'peer' | 'http' | 'redis', string> {
  return { id, peer: `${host}:${peerPort}`, http: `${host}:${httpPort}`, redis: `${host}:${redisPort}` };
}

async function loopbackPlace(id: string, joining: boolean): Promise<Place> {
  const [peerPort = 0, httpPort = 0, redisPort = 0] = await portsBelowEphemeral(3);
  return { id, host: '127.0.0.1', peerPort, httpPort, redisPort, joining, wrapper: [] };
}

/** The loopback interface, on which replicas dial each other directly. */
export async function directNetwork(replicas: readonly { id: string; joining?: boolean }[]): Promise<FaultNetwork> {
  const places: Place[] = [];
  for (const { id, joining = false } of replicas) places.push(await loopbackPlace(id, joining));
  return {
    places,
    dialled: (_, to) => `127.0.0.1:${places.find(({ id }) => id === to)?.peerPort}`,
    cut: () => assert(false, 'only a network with proxies or namespaces can cut a link'),
    heal: async () => undefined,
    close: async () => undefined,
  };
}

/** Names for n replicas. */
export function replicaIds(count: number, from = 1): string[] {
  return Array.from({ length: count }, (_, at) => `n${from + at}`);
}

function pairKey(from: string, to: string): string {
  return `${from}>${to}`;
}

/** The loopback interface, with a proxy on each directed link: `a` dials `b` through a proxy that only `a` knows. */
export class ProxyNetwork implements FaultNetwork {
  readonly #proxies = new Map<string, TcpProxy>();
  readonly #prng: Prng;
  #places: readonly Place[] = [];
  #named = 0;

  private constructor(prng: Prng) {
    this.#prng = prng;
  }

  /** Places for `first` replicas, and `spare` ones for those that come later. */
  static async create(first: number, prng: Prng, spare = 0): Promise<ProxyNetwork> {
    const network = new ProxyNetwork(prng);
    await network.#add(first, false);
    await network.extend(spare);
    return network;
  }

  get places(): readonly Place[] {
    return this.#places;
  }

  /** Runs the first start of a cluster, which waits until each spare replica's address answers or refuses connections. */
  async withoutSpares<T>(start: () => Promise<T>): Promise<T> {
    const spares = this.#places.filter(({ joining }) => joining);
    for (const from of this.#places) for (const to of spares) if (from !== to) await this.link(from.id, to.id).refuse();
    const started = await start();
    await this.heal();
    return started;
  }

  /** Adds places for replicas that join. */
  async extend(count: number): Promise<void> {
    await this.#add(count, true);
  }

  /** Frees places that no replica will use again. */
  async abandon(ids: ReadonlySet<string>): Promise<void> {
    const abandoned = this.#places.filter(({ id }) => ids.has(id));
    this.#places = this.#places.filter(({ id }) => !ids.has(id));
    giveBackPorts(abandoned.flatMap(({ httpPort, peerPort, redisPort }) => [httpPort, peerPort, redisPort]));
    for (const [key, proxy] of this.#proxies) {
      const [from = '', to = ''] = key.split('>');
      if (!ids.has(from) && !ids.has(to)) continue;
      this.#proxies.delete(key);
      await proxy.close();
      giveBackPorts([proxy.port]);
    }
  }

  async #add(count: number, joining: boolean): Promise<void> {
    for (const id of replicaIds(count, this.#named + 1))
      this.#places = [...this.#places, await loopbackPlace(id, joining)];
    this.#named += count;
    for (const from of this.#places) {
      for (const to of this.#places) {
        const key = pairKey(from.id, to.id);
        if (from === to || this.#proxies.has(key)) continue;
        const target = { host: to.host, port: to.peerPort };
        const [port = 0] = await portsBelowEphemeral(1);
        this.#proxies.set(key, await TcpProxy.listen({ port, target, prng: this.#prng.fork(key) }));
      }
    }
  }

  /** The proxy through which `from` dials `to`. */
  link(from: string, to: string): TcpProxy {
    return assertDefined(this.#proxies.get(pairKey(from, to)), 'both are replicas');
  }

  get links(): readonly TcpProxy[] {
    return [...this.#proxies.values()];
  }

  dialled(from: string, to: string): string {
    return `127.0.0.1:${this.link(from, to).port}`;
  }

  /** What `from` sends to `to`: messages on the connection that it dialled, acknowledgements on the other one. */
  affect(from: string, to: string, faults: Partial<PipeFaults>): void {
    this.link(from, to).set('forward', faults);
    this.link(to, from).set('backward', faults);
  }

  cut(from: string, to: string): void {
    this.affect(from, to, { cut: true });
  }

  async heal(): Promise<void> {
    await Promise.all(this.links.map((link) => link.heal()));
  }

  async close(): Promise<void> {
    await Promise.all(this.links.map((link) => link.close()));
  }
}
