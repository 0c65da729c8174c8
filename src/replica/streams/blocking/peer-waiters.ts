/**
 * Redis serves blocked clients before any later command, and here they may wait at any replica. So the replicas
 * announce the keys that their clients wait for, and serve those clients when a pusher's replica asks (DESIGN.md).
 */
import { crc32 } from 'node:zlib';
import type { ReplicaId } from '../../../base/brand.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { KeyString } from '../../../kv/types.js';
import type { Push, WaiterOrder } from '../../client-orders.js';
import type { Keyspace } from '../../router.js';
import type { BlockedCalls } from './blocked-calls.js';

/** The interval at which the awaited keys are announced again. */
const PERIOD_MS = 2000;
/** The periods for which an announcement counts, which lets the next one be late or lost. */
const LINGER_PERIODS = 3;
/** The keys that a replica announces per period: one for each of its connections. Beyond that it announces `ANY_KEY`. */
export const ANNOUNCED_MAX = 10_000;
const ANY_KEY = -1;
/** The longest time for which the reply to a push waits for blocked clients, so that a stalled replica stops no producer. */
const SERVE_MS = 2000;

export interface PeerWaitersOptions {
  readonly calls: Pick<BlockedCalls, 'awaitedKeys' | 'hasIdleCalls' | 'servePushed'>;
  readonly scheduler: Pick<Scheduler, 'after' | 'every' | 'nextTurn'>;
  readonly orders: {
    readonly peerIds: readonly ReplicaId[];
    /** Resolves once the peer has obeyed, or has failed to. */
    ask(to: ReplicaId, order: WaiterOrder): Promise<unknown>;
  };
  keyspace(name: string): Keyspace | undefined;
}

/** A collision costs only a needless wait, and a hash has a fixed size. */
function hashOf(keyspace: string, key: KeyString): number {
  return crc32(key, crc32(keyspace));
}

export class PeerWaiters {
  readonly #options: PeerWaitersOptions;
  /** The hashes that this replica has announced in this period, and the changes that leave in the next turn. */
  readonly #announced = new Set<number>();
  readonly #unsent = new Set<number>();
  /** The hashes that each peer has announced, with the period of the last time. */
  readonly #heard = new Map<ReplicaId, Map<number, number>>();
  #period = 0;
  #stopTimer: (() => void) | null = null;
  #isClosed = false;

  constructor(options: PeerWaitersOptions) {
    this.#options = options;
  }

  /** False if no client of a peer has waited lately. */
  get exist(): boolean {
    return this.#heard.size > 0;
  }

  /** The peers at which a client may wait for the key. */
  of(keyspace: string, key: KeyString): readonly ReplicaId[] {
    const hash = hashOf(keyspace, key);
    return [...this.#heard].flatMap(([peer, hashes]) => (hashes.has(hash) || hashes.has(ANY_KEY) ? [peer] : []));
  }

  /** Tells the peers that a client of this replica waits for the key. */
  announce(keyspace: string, key: KeyString): void {
    const hash = this.#announced.size < ANNOUNCED_MAX ? hashOf(keyspace, key) : ANY_KEY;
    if (this.#isClosed || this.#announced.has(hash)) return;
    this.#announced.add(hash);
    this.#sendSoon(hash);
    this.#startTimer();
  }

  #sendSoon(hash: number): void {
    if (this.#unsent.size === 0) this.#options.scheduler.nextTurn(() => this.#send());
    this.#unsent.add(hash);
  }

  #send(): void {
    const { orders } = this.#options;
    const hashes = [...this.#unsent].filter((hash) => this.#announced.has(hash));
    const ended = [...this.#unsent].filter((hash) => !this.#announced.has(hash));
    const order = { kind: 'await', hashes, ended } as const;
    this.#unsent.clear();
    for (const peer of orders.peerIds) void orders.ask(peer, order);
  }

  /** Resolves once this replica and the reachable peers have served their clients that wait for the pushes. */
  serve(pushes: readonly Push[]): Promise<void> {
    const { calls, orders, scheduler } = this.#options;
    const peers = new Set(pushes.flatMap(({ key, keyspace }) => this.of(keyspace, key)));
    const served = [
      ...[...peers].map((peer) => orders.ask(peer, { kind: 'serve', pushes }).then(() => peers.delete(peer))),
      ...pushes.flatMap(({ key, keyspace: name, supply }) => {
        const keyspace = this.#options.keyspace(name);
        return keyspace === undefined ? [] : calls.servePushed(keyspace, key, supply);
      }),
    ];
    return new Promise((resolve) => {
      const stopTimer = scheduler.after(SERVE_MS, () => {
        for (const late of peers) this.#heard.delete(late);
        resolve();
      });
      void Promise.allSettled(served).then(stopTimer).then(resolve);
    });
  }

  async obey(from: ReplicaId, order: WaiterOrder): Promise<void> {
    if (this.#isClosed) return;
    if (order.kind === 'serve') {
      await Promise.all(order.pushes.map((push) => this.#serveAndWithdraw(push)));
      return;
    }
    const hashes = this.#heard.get(from) ?? new Map<number, number>();
    for (const hash of order.hashes) hashes.set(hash, this.#period);
    for (const hash of order.ended ?? []) hashes.delete(hash);
    if (hashes.size > 0) this.#heard.set(from, hashes);
    else this.#heard.delete(from);
    this.#startTimer();
  }

  async #serveAndWithdraw({ key, keyspace: name, supply }: Push): Promise<void> {
    const keyspace = this.#options.keyspace(name);
    if (keyspace === undefined) return;
    const { calls } = this.#options;
    await calls.servePushed(keyspace, key, supply);
    // Pushes need not wait for workers that are all busy.
    if (calls.hasIdleCalls(keyspace, key)) return;
    const hash = hashOf(name, key);
    this.#announced.delete(hash);
    this.#sendSoon(hash);
  }

  #startTimer(): void {
    this.#stopTimer ??= this.#options.scheduler.every(PERIOD_MS, () => this.#beginPeriod());
  }

  #beginPeriod(): void {
    this.#period++;
    for (const [peer, hashes] of this.#heard) {
      for (const [hash, period] of hashes) if (this.#period - period > LINGER_PERIODS) hashes.delete(hash);
      if (hashes.size === 0) this.#heard.delete(peer);
    }
    this.#announced.clear();
    for (const [{ name }, key] of this.#options.calls.awaitedKeys()) {
      this.announce(name, key);
      if (this.#announced.has(ANY_KEY)) break;
    }
    if (this.#announced.size === 0 && !this.exist) this.#stop();
  }

  #stop(): void {
    this.#stopTimer?.();
    this.#stopTimer = null;
  }

  close(): void {
    this.#isClosed = true;
    this.#heard.clear();
    this.#stop();
  }
}
