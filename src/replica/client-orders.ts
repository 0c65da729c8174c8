/**
 * To a Redis client the cluster is one server, so the commands about other clients, such as CLIENT KILL, become orders that every
 * replica carries out for its own connections. An order travels as an `ApiRequest` that no HTTP route sees.
 */
import { Buffer } from 'node:buffer';
import type { ReplicaId } from '../base/brand.js';
import type { Clock } from '../base/clock.js';
import { toKvorumError } from '../base/errors/error.js';
import type { Scheduler } from '../base/scheduler.js';
import type { KeyString } from '../kv/types.js';
import type { LoadMonitor } from './load/monitor.js';
import { PauseRecord, type PauseOrder, type PauseReport } from './pause-record.js';

/** The `method` of an ApiRequest whose body is an order, as JSON. The body of the response is the order's results. */
export const ORDER_METHOD = 'ORDER';
/** The interval at which a pause looks whether the writes before it have ended. */
const POLL_MS = 2;
/** The interval between attempts to learn a connected peer's pause. It is short, since clients may write meanwhile. */
const RECALL_AGAIN_MS = 20;
/** The longest wait for a peer's pause, which also bounds the delay of a start. */
const RECALL_MS_MAX = 1000;

/** The time that a peer has for its report after a sample. It is short, so that a frozen replica does not hold up a viewer. */
const REPORT_MS_MAX = 3000;

/** One condition on a Redis connection. Ids are decimal text, since a client may name any 64-bit number. */
export type ClientFilter =
  | { readonly by: 'id'; readonly ids: readonly string[] }
  | { readonly by: 'type' | 'addr' | 'laddr' | 'user'; readonly value: string }
  | { readonly by: 'maxage'; readonly seconds: number };

/** The options of HOTKEYS START. `seconds` is null for a session that lasts until STOP. */
export interface HotKeysSettings {
  readonly cpu: boolean;
  readonly net: boolean;
  readonly count: number;
  readonly seconds: number | null;
  readonly ratio: number;
  /** The selected hash slots, ascending; empty for all. */
  readonly slots: readonly number[];
}

/** A subcommand of HOTKEYS (api/resp/hot-keys.ts). */
export type HotKeysOrder =
  | {
      readonly kind: 'hotkeys';
      readonly action: 'start';
      readonly starter: number;
      /** The start by the starter's clock, which tells the reports of different sessions apart. */
      readonly startMs: number;
      readonly settings: HotKeysSettings;
    }
  /** Discards the sessions that a refused START has begun. `starter` is the id of its connection. */
  | { readonly kind: 'hotkeys'; readonly action: 'withdraw'; readonly starter: number }
  | { readonly kind: 'hotkeys'; readonly action: 'stop' | 'get' | 'reset' };

/** The results of `list` are lines of CLIENT LIST, and those of `kill` and `unblock` the ids of the affected connections. */
export type ClientOrder =
  | { readonly kind: 'list'; readonly filters: readonly ClientFilter[] }
  | {
      readonly kind: 'kill';
      readonly filters: readonly ClientFilter[];
      readonly sender: number;
      readonly skipsSender: boolean;
    }
  | { readonly kind: 'unblock'; readonly id: string; readonly withError: boolean }
  | PauseOrder
  | HotKeysOrder
  | { readonly kind: 'configure'; readonly values: readonly (readonly [name: string, value: string | null])[] };

/** The committed pushes of one connection to one key. */
export interface Push {
  readonly keyspace: string;
  readonly key: KeyString;
  /** An upper bound of the number of elements. */
  readonly supply: number;
}

/** An order about blocked clients (streams/blocking/peer-waiters.ts). */
export type WaiterOrder =
  | { readonly kind: 'await'; readonly hashes: readonly number[]; readonly ended?: readonly number[] }
  | { readonly kind: 'serve'; readonly pushes: readonly Push[] };

/** Lets a replica follow the record of a rewind at once (control/metadata/rewinds.ts), and pause its Redis clients. */
interface RewindOrder {
  readonly kind: 'rewind';
  /** The time that a replica has, if it is less than usual. */
  readonly withinMs?: number;
}

/** Counts the load for a time. The result is the replica's id with its `Report` (load/tally.ts), as JSON. */
interface SampleOrder {
  readonly kind: 'sample';
  readonly ms: number;
}

/** An order that is answered when a replica has carried it out. */
type Order = ClientOrder | RewindOrder | SampleOrder;

/** Asks a peer for its `PauseReport`. With `isMutual` the peer asks back, since only one side may have seen the link fail. */
interface Recall {
  readonly kind: 'recall';
  readonly isMutual: boolean;
}

/** The Redis port or the HTTP port of a replica. */
export interface ClientPort {
  obey(order: ClientOrder): readonly string[];
  /** True while a write has begun, and its outcome is not known yet. */
  readonly hasOpenWrites: boolean;
  /** Pauses the keyspaces of the running rewind. Returns true once no write to them is in flight. */
  pauseForRewind?(): boolean;
}

/** A replica that has not confirmed an order. */
export interface Unconfirmed {
  readonly replica: ReplicaId;
  readonly why: string;
  /** True if the replica takes no orders: it is not connected, or shuts down. */
  readonly isAbsent: boolean;
}

export interface OrderOutcome {
  readonly results: readonly string[];
  readonly unconfirmed: readonly Unconfirmed[];
}

export interface ClientOrdersOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** The time that a replica has for an order. */
  readonly timeoutMs: number;
  readonly load: Pick<LoadMonitor, 'sample'>;
  /** Obeys a RewindOrder. */
  readonly settleRewind?: () => Promise<void> | undefined;
  /** Absent without peer links. */
  readonly peers?: {
    isUp(peer: ReplicaId): boolean;
    ids(): readonly ReplicaId[];
    /** The peers that are connected, or may be so in a moment. */
    expected(): readonly ReplicaId[];
    isStopping(peer: ReplicaId): boolean;
    /** Resolves to the body of the response, or to the reason why there is none. */
    ask(to: ReplicaId, body: Uint8Array, timeoutMs: number): Promise<Uint8Array | string>;
  };
}

export class ClientOrders {
  /** Obeys the orders about blocked clients; null until the Redis service has started. */
  waiters: { obey(from: ReplicaId, order: WaiterOrder): Promise<void> } | null = null;
  readonly #options: ClientOrdersOptions;
  readonly #ports = new Set<ClientPort>();
  readonly #pause: PauseRecord;
  /** The peers whose pause this replica has learned since its start; null unless it follows their pauses. */
  #recalled: Set<ReplicaId> | null = null;
  /** The latest question to each peer that has not answered it. */
  readonly #recalls = new Map<ReplicaId, Recall>();

  constructor(options: ClientOrdersOptions) {
    this.#options = options;
    this.#pause = new PauseRecord(options.clock);
  }

  /** Passes orders to the port until the returned function is called. */
  attach(port: ClientPort): () => void {
    this.#ports.add(port);
    const { rest } = this.#pause;
    if (rest !== null) port.obey(rest);
    return () => this.#ports.delete(port);
  }

  get hasPeers(): boolean {
    return this.peerIds.length > 0;
  }

  get peerIds(): readonly ReplicaId[] {
    return this.#options.peers?.ids() ?? [];
  }

  /**
   * Begins to learn from each peer that connects whether the cluster is paused. Resolves once the reachable peers have
   * told it. Call it before accepting clients.
   */
  async followPauses(): Promise<void> {
    const { clock, peers, scheduler } = this.#options;
    const recalled = (this.#recalled = new Set<ReplicaId>());
    if (peers === undefined) return;
    for (const peer of peers.ids()) this.onPeerUp(peer);
    const isDue = (peer: ReplicaId): boolean => !recalled.has(peer);
    const untilMs = clock.monotonicMs() + RECALL_MS_MAX;
    while (peers.expected().some(isDue) && clock.monotonicMs() < untilMs)
      await new Promise<void>((resolve) => scheduler.after(POLL_MS, resolve));
  }

  onPeerUp(peer: ReplicaId): void {
    void this.#recall(peer, { kind: 'recall', isMutual: true });
  }

  close(): void {
    this.#recalled = null;
    this.#recalls.clear();
  }

  /** Asks until the peer answers, its link is down, or a later question replaces this one. */
  async #recall(peer: ReplicaId, recall: Recall): Promise<void> {
    const { clock, peers, scheduler } = this.#options;
    if (peers === undefined || this.#recalled === null) return;
    this.#recalls.set(peer, recall);
    const isLatest = (): boolean => this.#recalls.get(peer) === recall;
    while (isLatest() && peers.isUp(peer)) {
      const askedMs = clock.monotonicMs();
      const answer = await peers.ask(peer, Buffer.from(JSON.stringify(recall)), RECALL_MS_MAX);
      if (typeof answer !== 'string') {
        const report = parse(answer) as PauseReport | null;
        if (report !== null && this.#pause.adopt(report, askedMs)) this.#tellPorts(report.order);
        this.#recalled?.add(peer);
        break;
      }
      if (isLatest()) await new Promise<void>((resolve) => scheduler.after(RECALL_AGAIN_MS, resolve));
    }
    if (isLatest()) this.#recalls.delete(peer);
  }

  runHere(order: ClientOrder): readonly string[] {
    if (order.kind === 'pause' || order.kind === 'unpause') this.#pause.note(order);
    return this.#tellPorts(order);
  }

  #tellPorts(order: ClientOrder): readonly string[] {
    return [...this.#ports].flatMap((port) => port.obey(order));
  }

  /** Carries out the order at this replica, before returning, and at all others. */
  async runEverywhere(order: Order): Promise<OrderOutcome> {
    const { peers, self } = this.#options;
    const ids = [self, ...(peers?.ids() ?? [])];
    const answers = await Promise.all(ids.map((id) => (id === self ? this.#complete(order) : this.ask(id, order))));
    return {
      results: answers.flatMap((answer) => (typeof answer === 'string' ? [] : answer)),
      unconfirmed: ids.flatMap((replica, at) => {
        const why = answers[at];
        return typeof why === 'string' ? { replica, why, isAbsent: [DOWN, STOPPING].includes(why) } : [];
      }),
    };
  }

  /** Carries out a peer's order. Resolves to the body of the response, or to the reason why there is none. */
  async serve(from: ReplicaId, body: Uint8Array): Promise<Uint8Array | string> {
    try {
      const order = parse(body) as Order | Recall | WaiterOrder;
      if (order.kind === 'await' || order.kind === 'serve') {
        await this.waiters?.obey(from, order);
        return Buffer.from('[]');
      }
      if (order.kind === 'recall' && order.isMutual) void this.#recall(from, { kind: 'recall', isMutual: false });
      const answer = order.kind === 'recall' ? this.#pause.report : await this.#complete(order);
      return typeof answer === 'string' ? answer : Buffer.from(JSON.stringify(answer));
    } catch (error) {
      return toKvorumError(error).message;
    }
  }

  /** A pause is complete only when the earlier writes have ended, so that no client changes a key after its OK. */
  async #complete(order: Order): Promise<readonly string[] | string> {
    const { load, scheduler, self, timeoutMs } = this.#options;
    if (order.kind === 'sample')
      return await load.sample(order.ms).then(
        (report) => [JSON.stringify({ replica: self, ...report })],
        (error: unknown) => toKvorumError(error).message,
      );
    if (order.kind === 'rewind')
      return await this.#followRewind(order).catch((error: unknown) => toKvorumError(error).message);
    const results = this.runHere(order);
    if (order.kind !== 'pause') return results;
    // Once the pause has ended, new writes could keep this waiting.
    for (let waitedMs = 0; waitedMs < order.timeoutMs; waitedMs += POLL_MS) {
      if (![...this.#ports].some(({ hasOpenWrites }) => hasOpenWrites)) break;
      if (waitedMs >= timeoutMs) return 'earlier writes have not ended';
      await new Promise<void>((resolve) => scheduler.after(POLL_MS, resolve));
    }
    return results;
  }

  async #followRewind({ withinMs }: RewindOrder): Promise<readonly string[]> {
    const { clock, scheduler, settleRewind, timeoutMs } = this.#options;
    const untilMs = clock.monotonicMs() + (withinMs ?? timeoutMs);
    await settleRewind?.();
    while ([...this.#ports].some((port) => port.pauseForRewind?.() === false) && clock.monotonicMs() < untilMs)
      await new Promise<void>((resolve) => scheduler.after(POLL_MS, resolve));
    return [];
  }

  /** Resolves to the results of the order at one peer, or to the reason why there are none. */
  async ask(to: ReplicaId, order: Order | WaiterOrder): Promise<readonly string[] | string> {
    const { peers, timeoutMs } = this.#options;
    if (peers?.isUp(to) !== true) return DOWN;
    if (peers.isStopping(to)) return STOPPING;
    const usualMs = order.kind === 'sample' ? order.ms + REPORT_MS_MAX : 2 * timeoutMs;
    const waitMs = (order.kind === 'rewind' ? order.withinMs : undefined) ?? usualMs;
    const answer = await peers.ask(to, Buffer.from(JSON.stringify(order)), waitMs);
    if (typeof answer !== 'string') return parse(answer) as readonly string[];
    return peers.isUp(to) ? answer : DOWN;
  }
}

const DOWN = 'it is not connected';
const STOPPING = 'it is shutting down';

function parse({ buffer, byteOffset, length }: Uint8Array): unknown {
  return JSON.parse(Buffer.from(buffer, byteOffset, length).toString());
}
