import { KvorumError } from '../../../base/errors/error.js';
import type { CallSpec } from '../../../commands/types.js';
import type { Source } from '../../../commands/wait.js';
import { lacksFollowers } from '../../../engines/engine.js';
import type { KeyString } from '../../../kv/types.js';
import { notLeader } from '../../groups/ordered/not-leader.js';
import type { Keyspace } from '../../router.js';
import { currentConsistency } from '../../routing/supply.js';
import { BlockedCall, type CallHost } from './blocked-call.js';
import type { Runtime } from './runtime.js';
import { WaitQueue, type Queued } from './wait-queue.js';
import { WakeUps } from './wake-ups.js';

/**
 * Bounds of the empty remote queues that are kept until the next inspection, so that a worker's next call finds the
 * estimate and the held read: their number together with all others, and the length of an id.
 */
const KEPT_QUEUES_MAX = 10_000;
const KEPT_ID_BYTES_MAX = 2048;

/** A write that names a key for which calls wait. */
export interface WakingWrite {
  readonly keys: readonly KeyString[];
  /** The number of elements that it adds; null if only its run shows that. */
  readonly supply: number | null;
  /** False once it has been applied. */
  readonly isPending: boolean;
}

/** The calls that a later write could overtake: only `readers` of a stream, or `takers` of elements too. */
export type Unserved = 'readers' | 'takers';

/** The wait queues of one keyspace. They outlive its splits, moves and changes of leader. */
export class KeyspaceQueues implements CallHost {
  readonly runtime: Runtime;
  readonly wakeUps: WakeUps;
  readonly #keyspace: Keyspace;
  readonly #onEnded: (call: BlockedCall) => void;
  readonly #queues = new Map<string, WaitQueue>();
  /** The queues of each key. */
  readonly #keys = new Map<KeyString, Set<WaitQueue>>();
  readonly #stopListening: (() => void) | undefined;

  constructor(runtime: Runtime, keyspace: Keyspace, onEnded: (call: BlockedCall) => void) {
    this.runtime = runtime;
    this.wakeUps = new WakeUps(runtime.scheduler);
    this.#keyspace = keyspace;
    this.#onEnded = onEnded;
    this.#stopListening = keyspace.lineage?.listen(() => this.#onLineage());
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  get keys(): Iterable<KeyString> {
    return this.#keys.keys();
  }

  has(key: KeyString): boolean {
    return this.#keys.has(key);
  }

  hasIdleCalls(key: KeyString): boolean {
    for (const queue of this.#keys.get(key) ?? []) if (queue.hasIdleCalls) return true;
    return false;
  }

  /** See BlockedCalls.serveBehind. */
  serveBehind({ isPending, keys, supply }: WakingWrite): Unserved | null {
    const unserved = new Set<Unserved>();
    for (const queue of keys.flatMap((key) => [...(this.#keys.get(key) ?? [])])) {
      // A local queue is served in the turn that applies the write. A remote one hears of the write later.
      if (!isPending && !queue.isRemote) continue;
      for (const call of queue.nextInLine(supply ?? 1)) {
        // An attempt on a guess could find nothing, and a later call would meanwhile take the next push.
        const isOffered = call.demand > 0 && supply !== null && !this.runtime.isPaused;
        if (isOffered) call.onOffer(queue);
        if (call.demand === 0) unserved.add('readers');
        else if (supply === null || call.hasDestination) unserved.add('takers');
      }
    }
    return unserved.has('takers') ? 'takers' : unserved.has('readers') ? 'readers' : null;
  }

  /** See BlockedCalls.servePushed. */
  async servePushed(key: KeyString, supply: number): Promise<void> {
    const [queue] = this.#keys.get(key) ?? [];
    if (queue === undefined) return;
    // Applying the push serves a local queue.
    if (!queue.isRemote) await this.#catchUp(queue.group);
    // An attempt in flight may precede the push in the log, so its call is offered the supply afterwards.
    await this.#wakeUpsEnded();
    this.serveBehind({ keys: [key], supply, isPending: false });
    await this.#wakeUpsEnded();
  }

  /** Resolves in the turn after the local member has applied all that is committed, or has failed to. */
  #catchUp(group: Keyspace): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => this.runtime.scheduler.nextTurn(resolve);
      group.read(currentConsistency(group), { onReadable: done, onError: done }, 0);
    });
  }

  #wakeUpsEnded(): Promise<void> {
    return new Promise((resolve) => {
      if (!this.wakeUps.after(resolve)) resolve();
    });
  }

  queueOf(spec: CallSpec, source: Source): WaitQueue {
    const { key } = source;
    const id = `${key.length} ${key}${source.queue}`;
    let queue = this.#queues.get(id);
    if (queue === undefined) {
      queue = new WaitQueue(this.runtime, this.#keyspace, id, spec, source);
      this.#queues.set(id, queue);
      this.#keys.set(key, (this.#keys.get(key) ?? new Set()).add(queue));
    }
    return queue;
  }

  leave(queue: WaitQueue, call: Queued): void {
    queue.delete(call);
    if (queue.calls.size > 0) return;
    const isKept = queue.isRemote && this.#queues.size <= KEPT_QUEUES_MAX && queue.id.length <= KEPT_ID_BYTES_MAX;
    if (!isKept) this.#remove(queue);
  }

  #remove(queue: WaitQueue): void {
    const { id, key } = queue;
    queue.close();
    this.#queues.delete(id);
    const others = this.#keys.get(key);
    if (others?.delete(queue) === true && others.size === 0) this.#keys.delete(key);
  }

  onWakeUp(call: BlockedCall, isInFlight: boolean): void {
    if (isInFlight) this.wakeUps.begin(call);
    else this.wakeUps.end(call);
  }

  onEnded(call: BlockedCall): void {
    this.#onEnded(call);
  }

  serveAll(): void {
    for (const queue of this.#queues.values()) queue.serveSoon();
  }

  #onLineage(): void {
    const error = this.#keyspace.lineage?.ended ?? null;
    for (const queue of this.#queues.values()) {
      if (error === null) queue.onLayoutChanged();
      else for (const call of callsOf(queue)) call.interrupt({ kind: 'error', error });
    }
  }

  /** Drops the empty queues, and ends the calls that no change will wake at this replica. Reads no key. */
  inspect(): void {
    const contacts = new Map<Keyspace, boolean>();
    for (const queue of this.#queues.values()) {
      if (queue.calls.size === 0) this.#remove(queue);
      else this.#inspectQueue(queue, contacts);
    }
  }

  #inspectQueue(queue: WaitQueue, contacts: Map<Keyspace, boolean>): void {
    const { group } = queue;
    if (queue.isRemote) queue.serveSoon(); // A semisync member may have stopped leading since the queue was served.
    else {
      if (!contacts.has(group)) contacts.set(group, hasContact(group));
      queue.noteContact(contacts.get(group) === true);
    }
    if (queue.isCutOff) {
      const detail = `This replica has not reached a leader of ${group.name} for ${this.runtime.cutOffMs} ms`;
      queue.noteContact(true); // Later calls get the whole time again.
      const error = new KvorumError('no_leader', detail);
      for (const call of callsOf(queue)) call.interrupt({ kind: 'unavailable', error });
    }
    const leader = group === this.#keyspace && group.can.writeQuorum && !queue.isRemote ? group.leader() : null;
    if (leader === null || leader.isSelf) return;
    for (const call of callsOf(queue)) {
      if (call.request.consistency !== 'follower') call.interrupt({ kind: 'unavailable', error: notLeader(leader.id) });
    }
  }

  close(): void {
    this.#stopListening?.();
    for (const queue of this.#queues.values()) queue.close();
  }
}

function callsOf(queue: WaitQueue): readonly BlockedCall[] {
  return [...queue.calls].filter((call) => call instanceof BlockedCall);
}

/** True if a local member knows a leader. A semisync leader does not step down by itself, so its followers count. */
function hasContact(group: Keyspace): boolean {
  const leader = group.leader();
  if (leader?.isSelf !== true || !group.can.writeQuorum) return leader !== null;
  return !lacksFollowers(group.admin?.status().engine);
}
