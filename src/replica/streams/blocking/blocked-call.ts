import { assertDefined, InvariantViolation } from '../../../base/assert.js';
import type { Author } from '../../../base/author.js';
import type { ErrorCode } from '../../../base/errors/catalogue.js';
import type { KvorumError } from '../../../base/errors/error.js';
import { pinHiddenClass } from '../../../base/hidden-class.js';
import type { Arguments } from '../../../commands/definition.js';
import { readCall } from '../../../commands/read.js';
import { isError, NULL_ARRAY, type ErrorReply } from '../../../commands/replies.js';
import { keysOf } from '../../../commands/table.js';
import type { CallSpec, Reply } from '../../../commands/types.js';
import type { Source, Wait } from '../../../commands/wait.js';
import type { KvReader } from '../../../kv/types.js';
import type { Consistency, Keyspace, ReadWaiter, WriteWaiter } from '../../router.js';
import { localConsistency, suppliesOf, supplyCall, type Supply } from '../../routing/supply.js';
import type { Runtime } from './runtime.js';
import type { Queued, WaitQueue } from './wait-queue.js';

/** A bound for the demand of one call that no supply reaches, so that sums of demands stay exact. */
const DEMAND_MAX = 2 ** 36;

/** The refusals that a change of leader, a split, a move or an overload causes, none of which has had an effect. */
const TRANSIENT: ReadonlySet<ErrorCode> = new Set([
  'no_leader',
  'not_leader',
  'lost_leadership',
  'not_member',
  'not_enough_replicas',
  'unconfirmed',
  'read_timeout',
  'starting',
  'busy',
]);

const NO_ROOM: ReadonlySet<ErrorCode> = new Set(['disk_full', 'keyspace_full', 'memory_full']);

const NO_QUEUES: ReadonlySet<WaitQueue> = new Set();

export type Outcome =
  /** The call has an element, an error of the command, or the null of a timeout. */
  | { readonly kind: 'reply'; readonly reply: Reply }
  /** The request has failed. It has taken nothing, unless the code is `outcome_unknown` or `storage_failed`. */
  | { readonly kind: 'error'; readonly error: KvorumError }
  /** The call has taken nothing, and its client should turn to another replica. */
  | { readonly kind: 'unavailable'; readonly error: KvorumError }
  /** The call has taken nothing, and its client is gone. */
  | { readonly kind: 'abandoned' };

export const TIMED_OUT: Outcome = { kind: 'reply', reply: NULL_ARRAY };

export interface BlockingRequest {
  readonly author?: Author | undefined;
  readonly keyspace: Keyspace;
  readonly spec: CallSpec;
  /** The arguments, which must not change while the call lasts. */
  readonly args: Arguments;
  /** The result of `spec.blocks` for the arguments. */
  readonly wait: Wait;
  /** The consistency of the call's reads; `currentConsistency` for a call that writes. */
  readonly consistency: Consistency;
  /** True if the client's earlier writes are still in flight. Only an attempt is ordered behind them, so one precedes the first check. */
  readonly followsWrites?: boolean;
  /** The client's earlier commands that a rewind has refused. The call goes on only when they have run. */
  readonly earlier?: { readonly size: number };
  /** True once nobody may be left to get an element, so that an interruption withdraws an unsent attempt. */
  hasClientClosed?(): boolean;
  /** Called whenever the call finds no supply. */
  onWaiting?(): void;
  /** Called at most once, when the call begins to wait. */
  onBlocked(): void;
  /** Called once, possibly before `begin` returns. */
  onEnd(outcome: Outcome): void;
}

/** The queues of one keyspace, as a call uses them. */
export interface CallHost {
  readonly runtime: Runtime;
  queueOf(spec: CallSpec, source: Source): WaitQueue;
  leave(queue: WaitQueue, call: Queued): void;
  /** Reports that a blocked call has begun (true) or ended an attempt to write. */
  onWakeUp(call: BlockedCall, isInFlight: boolean): void;
  onEnded(call: BlockedCall): void;
}

/** An awaited key and the queue in which the call waits for it. */
interface Place {
  readonly source: Source;
  readonly queue: WaitQueue;
}

/**
 * One blocking command from its arrival to its reply (DESIGN.md). It alternates between reads, which check whether its
 * keys have anything, and attempts, which run the command.
 *
 * Invariants: a call has at most one attempt in flight, and does not end before that attempt does. It times out only
 * after a read or an attempt at its consistency has found nothing in any of its keys, or was refused by a rewind.
 */
export class BlockedCall implements Queued {
  readonly request: BlockingRequest;
  readonly demand: number;
  /** True during an attempt, the check of its error, and the pause before a retry. */
  isBusy = false;
  isBlocked = false;
  readonly #host: CallHost;
  readonly #deadlineMs: number;
  #places: readonly Place[] = [];
  /** The queues of the places, each once although a key may be named twice. */
  #queues: ReadonlySet<WaitQueue> = NO_QUEUES;
  /** The queue whose supply the call has claimed. */
  #claimed: WaitQueue | null = null;
  /** Counts the requests and pauses of the call. The outcome of any but the last is outdated. */
  #step = 0;
  #isChecking = false;
  #isWriting = false;
  /** True once the call knows the state at its arrival, with its references resolved. */
  #isChecked = false;
  /** True once a check or an attempt has found all keys empty, so that the call may time out. */
  #hasFoundNothing = false;
  /** The first place for which a call that leaves a trace, or follows writes, has not run yet. */
  #untraced: number;
  #isExpired = false;
  #isAnnounced = false;
  #hasEnded = false;
  /** The outcome that waits for the attempt in flight to find nothing. */
  #interruption: Outcome | null = null;
  /** The monotonic time of the first of the consecutive refusals; null after a success, and while blocked. */
  #failingSinceMs: number | null = null;
  #cancelTimer: (() => void) | null = null;

  constructor(host: CallHost, request: BlockingRequest) {
    this.#host = host;
    this.request = request;
    this.#untraced = request.wait.leavesTrace === true || request.followsWrites === true ? 0 : Infinity;
    this.demand = Math.min(request.wait.demand, DEMAND_MAX);
    this.#deadlineMs = host.runtime.clock.monotonicMs() + request.wait.timeoutMs;
    pinHiddenClass(this);
  }

  /** True if the call also pushes, and so may wake other calls. */
  get hasDestination(): boolean {
    return this.request.spec.creates;
  }

  start(): void {
    const { spec, wait } = this.request;
    this.#join(wait.sources);
    // The keyspace refuses a move between partitions, which the client should learn at once.
    const isRefused = wait.sources.length === 1 && !this.#isAtomic;
    // An attempt that only reads costs no log entry, and saves the round trip of a remote check.
    const isCheap = !spec.writes && !this.#hasPins && this.#places.every(({ queue }) => queue.isRemote);
    if (isRefused || (isCheap && this.#isAtomic)) this.#attempt(this.#place(0));
    else this.#serveQueues(() => this.#goOn());
  }

  /** Ends the call with `outcome`, unless a write in flight gets an element, which is then the reply. */
  interrupt(outcome: Outcome): void {
    if (this.#isWriting) this.#interruption ??= outcome;
    else this.#end(outcome);
  }

  onOffer(queue: WaitQueue): void {
    const place = this.#places.find((each) => each.queue === queue);
    // Local state may be stale, and only a check shows that earlier keys in other partitions have nothing.
    if (place !== undefined && (this.#isChecked || place === this.#places[0] || this.#isAtomic)) this.#attempt(place);
  }

  onSupplyError(error: ErrorReply): void {
    if (this.isBlocked && !this.isBusy) this.#end({ kind: 'reply', reply: error });
  }

  #place(at: number): Place {
    return assertDefined(this.#places[at], 'a call has a place for each of its keys');
  }

  get #hasPins(): boolean {
    return this.#places.some(({ source }) => source.pin !== undefined);
  }

  /** True if one request can run the whole call. */
  get #isAtomic(): boolean {
    const { args, keyspace, spec } = this.request;
    const { partitions } = keyspace;
    if (partitions === undefined) return true;
    return new Set(keysOf(spec, args).map((key) => partitions.of(key))).size === 1;
  }

  #join(sources: readonly Source[]): void {
    const before = this.#queues;
    this.#places = sources.map((source) => ({ source, queue: this.#host.queueOf(this.request.spec, source) }));
    const now = (this.#queues = new Set(this.#places.map(({ queue }) => queue)));
    for (const queue of now) if (!before.has(queue)) queue.add(this);
    for (const queue of before) if (!now.has(queue)) this.#host.leave(queue, this);
  }

  /** Serves the call's queues in the order of its keys. Runs `then` afterwards, unless the call has taken an offer. */
  #serveQueues(then?: () => void): void {
    const { runtime } = this.#host;
    const step = this.#step;
    const places = this.#places;
    runtime.run(() => {
      for (const { queue } of places) queue.serveSoon();
      if (then === undefined) return;
      runtime.run(() => {
        if (step === this.#step) then();
      });
    });
  }

  #setBusy(isBusy: boolean, claimed: WaitQueue | null = null): void {
    this.#claimed?.release(this.demand);
    this.#claimed = claimed;
    claimed?.claim(this.demand);
    if (isBusy !== this.isBusy) for (const queue of this.#queues) queue.countBusy(isBusy ? 1 : -1);
    this.isBusy = isBusy;
    if (!isBusy) this.#host.onWakeUp(this, false);
  }

  /** Begins a request or a pause, which outdates a check in flight. */
  #nextStep(): number {
    this.#isChecking = false;
    return ++this.#step;
  }

  /** Continues a call that has got no offer. */
  #goOn(): void {
    this.#startTimer();
    if (this.#isExpired && this.#hasFoundNothing) this.#end(TIMED_OUT);
    // A forwarded attempt cannot be withdrawn, so a check first shows that it need not wait for a leader.
    else if (!this.#isChecked && this.#places[this.#untraced]?.queue.isRemote === true) this.#check();
    else if (this.#untraced < this.#places.length) this.#attempt(this.#place(this.#untraced));
    else if (!this.#isChecked || this.#isExpired) this.#check();
    else this.#block();
  }

  #block(): void {
    this.#failingSinceMs = null; // From here on the call's queues notice a missing leader.
    this.request.onWaiting?.();
    if (this.isBlocked) return;
    this.isBlocked = true;
    this.#announce();
    this.#serveQueues(); // A queue follows the changes of its key only for blocked calls.
  }

  #announce(): void {
    if (this.#isAnnounced) return;
    this.#isAnnounced = true;
    this.request.onBlocked();
  }

  #startTimer(): void {
    if (this.#cancelTimer !== null || this.#deadlineMs === Infinity) return;
    const { clock, scheduler } = this.#host.runtime;
    const leftMs = Math.max(0, Math.ceil(this.#deadlineMs - clock.monotonicMs()));
    this.#cancelTimer = scheduler.after(leftMs, () => this.#onExpired());
  }

  #onExpired(): void {
    this.#isExpired = true;
    if (this.#hasFoundNothing) this.interrupt(TIMED_OUT);
    else if (!this.isBusy && !this.#isChecking) this.#check();
  }

  /** Reads the supplies of all keys: with one read if they are in one partition, otherwise with one for each. */
  #check(): void {
    this.request.onWaiting?.();
    const sources = this.#places.map(({ source }) => source);
    const isOneRead = !this.isBlocked && this.#isAtomic;
    const parts = isOneRead
      ? [{ args: this.request.args, sources }]
      : sources.map((one) => ({ ...one, sources: [one] }));
    const step = this.#nextStep();
    const found: (readonly Supply[])[] = [];
    let left = parts.length;
    this.#isChecking = true;
    for (const [at, part] of parts.entries()) {
      this.#readSupplies(step, part.args, part.sources, (supplies) => {
        found[at] = supplies;
        if (--left === 0) this.#onChecked(found.flat());
      });
    }
  }

  #readSupplies(
    step: number,
    args: Arguments,
    sources: readonly Source[],
    then: (found: readonly Supply[]) => void,
  ): void {
    if (step !== this.#step) return;
    const { consistency, keyspace, spec } = this.request;
    const waiter = this.#readWaiter(step, (reader, reply) => then(suppliesOf(reader, sources, reply)));
    keyspace.read(consistency, waiter, 0, { keys: sources.map(({ key }) => key), call: supplyCall(spec, args) });
  }

  #readWaiter(step: number, then: (reader: KvReader, reply?: Reply) => void): ReadWaiter {
    return {
      onReadable: (_token, reader, reply) => {
        if (step !== this.#step) return;
        this.#failingSinceMs = null;
        then(reader, reply);
      },
      onError: (_token, error) => {
        if (step === this.#step) this.#onFailed(error);
      },
    };
  }

  #onChecked(supplies: readonly Supply[]): void {
    this.#nextStep();
    this.#isChecked = true;
    if (this.#hasPins) this.#pin(supplies);
    for (const [at, [count]] of supplies.entries()) if (typeof count === 'number') this.#place(at).queue.observe(count);
    const first = supplies.findIndex(([count]) => count !== 0 && (count !== null || !this.isBlocked));
    if (first === -1) this.#hasFoundNothing = true;
    // An attempt produces the command's own error. An expired call attempts without waiting for its turn in the queue.
    else if (typeof supplies[first]?.[0] !== 'number' || this.#isExpired) return this.#attempt(this.#place(first));
    this.#serveQueues(() => this.#goOn());
  }

  #pin(supplies: readonly Supply[]): void {
    const { spec } = this.request;
    const sources = this.#places.map(({ source }, at) => {
      const [, ...pinned] = supplies[at] ?? [];
      return (pinned.length === 0 ? undefined : spec.blocks?.(pinned)?.sources[0]) ?? source;
    });
    this.#join(sources);
  }

  /**
   * Runs the command: on all keys if they are in one partition, and otherwise on that of `place`. Once the call has found
   * nothing it uses the pinned arguments, since the original `$` of XREAD would skip the awaited entry.
   */
  #attempt(place: Place): void {
    const { consistency, keyspace, spec } = this.request;
    const isAtomic = this.#isAtomic;
    const isWhole = !this.isBlocked && !this.#hasFoundNothing && isAtomic;
    const woken = (): Arguments =>
      isAtomic ? this.request.wait.joined(this.#places.map(({ source }) => source)) : place.source.args;
    const call = { name: spec.name, args: isWhole ? this.request.args : woken() };
    const step = this.#nextStep();
    const onReply = (reply: Reply): void => this.#onReply(place, isWhole, reply);
    this.#setBusy(true, place.queue);
    if (spec.writes) {
      const { keyBytes, valueBytes } = keyspace.limits;
      this.#isWriting = true;
      if (this.isBlocked) this.#host.onWakeUp(this, true);
      const command = { operations: [], calls: { list: [call], keyBytes, valueBytes } };
      return keyspace.submit(command, this.#writeWaiter(step, onReply), 0);
    }
    const waiter = this.#readWaiter(step, (reader, reply) => onReply(reply ?? readCall(reader, spec, call.args)));
    // The applied state is at least as new as the one that the call has checked.
    const level = this.isBlocked && !place.queue.isRemote ? localConsistency(keyspace) : consistency;
    keyspace.read(level, waiter, 0, { keys: keysOf(spec, call.args), call });
  }

  #writeWaiter(step: number, onReply: (reply: Reply) => void): WriteWaiter {
    return {
      author: this.request.author,
      patienceMs: this.#host.runtime.cutOffMs,
      isWithdrawn: () => this.#interruption !== null && this.request.hasClientClosed?.() === true,
      onPut: () => {
        throw new InvariantViolation('a call is answered with a result');
      },
      onResult: (_token, { replies }) => {
        if (step !== this.#step) return;
        this.#isWriting = false;
        this.#failingSinceMs = null;
        onReply(replies?.[0] ?? null);
      },
      onError: (_token, error) => {
        if (step !== this.#step) return;
        this.#isWriting = false;
        this.#onFailed(error);
      },
    };
  }

  #onReply(place: Place, isWhole: boolean, reply: Reply): void {
    if (isError(reply) && this.isBlocked) return this.#checkError(place, reply);
    if (!isNothing(reply)) return this.#end({ kind: 'reply', reply });
    place.queue.observe(0);
    if (isWhole) this.#untraced = Infinity;
    else if (place === this.#places[this.#untraced]) this.#untraced++;
    if (isWhole && (this.#isChecked || !this.#hasPins)) this.#isChecked = this.#hasFoundNothing = true;
    // A local read is answered synchronously, so retrying it without a pause on a lagging state would spin.
    if (this.isBlocked && !this.request.spec.writes) this.#pause();
    else this.#resume();
  }

  /**
   * Decides whether an error ends a blocked call. It does not if the key was replaced by another type before the
   * attempt ran, but it does for the destination of a move.
   */
  #checkError({ source }: Place, error: ErrorReply): void {
    if (this.#interruption !== null) return this.#end(this.#interruption);
    this.#readSupplies(this.#nextStep(), source.args, [source], ([supply]) => {
      const count = supply?.[0] ?? 0;
      if (count === 0) this.#resume();
      else this.#end({ kind: 'reply', reply: isError(count) ? count : error });
    });
  }

  /** Returns the call to its places in the queues. */
  #resume(): void {
    if (this.#interruption !== null) return this.#end(this.#interruption);
    this.#setBusy(false);
    this.#serveQueues(() => this.#goOn());
  }

  #onFailed(error: KvorumError): void {
    const { runtime } = this.#host;
    const { code } = error;
    // A call that is refused its trace can still wait. An attempt for an element then meets the refusal again.
    if (this.#untraced < this.#places.length && NO_ROOM.has(code)) {
      this.#untraced = Infinity;
      return this.#resume();
    }
    // Only the partitions of a semisync keyspace forward requests to their leader.
    const isElsewhere =
      code === 'draining' || (code === 'not_leader' && this.request.keyspace.partitions === undefined);
    const isRewinding = code === 'rewinding';
    if (!isElsewhere && !isRewinding && !TRANSIENT.has(code)) return this.#end({ kind: 'error', error });
    if (this.#interruption !== null) return this.#end(this.#interruption);
    if (isRewinding && this.#isExpired) return this.#end(TIMED_OUT);
    const nowMs = runtime.clock.monotonicMs();
    // A rewind closes every replica, so the client has nowhere else to go.
    if (isRewinding || this.#failingSinceMs === null) this.#failingSinceMs = nowMs;
    if (isElsewhere || nowMs - this.#failingSinceMs >= runtime.cutOffMs)
      return this.#end({ kind: 'unavailable', error });
    this.#pause();
    this.#announce();
  }

  /** Resumes the call after a pause. It keeps its claim meanwhile, so that later calls do not overtake it. */
  #pause(): void {
    const step = this.#nextStep();
    if (!this.isBusy) this.#setBusy(true);
    this.#host.onWakeUp(this, false);
    this.#startTimer();
    this.#host.runtime.afterPause(() => {
      if (step !== this.#step) return;
      if ((this.request.earlier?.size ?? 0) > 0 && this.#interruption === null) this.#pause();
      else this.#resume();
    });
  }

  #end(outcome: Outcome): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#isWriting = false;
    this.#nextStep();
    this.#cancelTimer?.();
    const hadOffer = this.isBusy || !this.isBlocked;
    this.#setBusy(false);
    for (const queue of this.#queues) this.#host.leave(queue, this);
    this.#host.onEnded(this);
    this.request.onEnd(outcome);
    // The supply that was left for this call is free for the next one.
    if (hadOffer) this.#serveQueues();
  }
}

function isNothing(reply: Reply): boolean {
  return reply === null || (typeof reply === 'object' && 'nullArray' in reply);
}
