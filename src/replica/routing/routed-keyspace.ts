/**
 * The path of a request during a split. Clients keep one RoutedKeyspace for the life of a keyspace, while a split
 * replaces the groups behind it.
 *
 * While the split copies data, requests pass through to the parent groups. When the system group records the hold
 * (control/splits/split.ts), `hold` makes new writes wait in a queue; reads still go to the groups, and join the queue
 * only if a closed parent refuses them. When the split is done or cancelled, `release` passes the queue in arrival
 * order to the routes of the child groups or the reopened parents. A partition that does not serve yet then holds its
 * own requests (`GroupRoute.holdUntil`). A request that has waited for `holdMs` fails with `no_leader`, and one that
 * finds the queue full with `busy`; neither has taken effect. A starting replica uses the same hold until it has the
 * cluster metadata (keyspace-table.ts).
 *
 * Invariant: a write is submitted to the groups of one layout only, and its session position is translated for that
 * layout at the moment when it runs. So no write is applied twice, and writes keep their order across the split.
 */
import { assertDefined } from '../../base/assert.js';
import type { KvorumError } from '../../base/errors/error.js';
import type { Scheduler } from '../../base/scheduler.js';
import { putOperation } from '../../kv/batch-builder.js';
import { keysOfCommand } from '../../commands/command-keys.js';
import type { CallWords, Command, CommandResult, KeyString, ValueRef } from '../../kv/types.js';
import { keptCommand } from './kept-command.js';
import type { LineageTracker } from './position/lineage-tracker.js';
import { lineageOf, locate, seenOfMarks } from './position/position.js';
import { ReadCall } from './read-call.js';
import { RepeatedRead, type Repeat } from './repeated-read.js';
import { UnderRepair } from '../damage-errors.js';
import type {
  Capabilities,
  Consistency,
  Keyspace,
  Partitions,
  ReadOptions,
  ReadWaiter,
  RequestOptions,
  WriteOptions,
  WriteWaiter,
} from '../router.js';
import type { FairShare } from '../fair-share.js';
import type { HeldRequests, Hold } from '../held-requests.js';
import { SPLIT_REFUSALS } from './route/group-route.js';
import type { ScriptReplica } from '../../commands/script-replica.js';

export interface RoutedKeyspaceOptions {
  readonly scheduler: Scheduler;
  readonly heldRequests: HeldRequests;
  /** The longest time for which a request is held back. */
  readonly holdMs: number;
  readonly lineage?: LineageTracker;
  readonly share?: FairShare;
  readonly scriptReplica?: ScriptReplica | undefined;
  /** As `GroupRouteOptions.switching`. */
  readonly switching?: ReadonlySet<unknown>;
}

/** Reads of a keyspace with a leader that any member serves from its own state. */
const LOCAL_READS: ReadonlySet<Consistency> = new Set(['stale', 'follower', 'bounded']);

export class RoutedKeyspace implements Keyspace {
  readonly name: string;
  readonly engine: Keyspace['engine'];
  readonly can: Capabilities;
  readonly limits: Keyspace['limits'];
  readonly lineage: LineageTracker | undefined;
  unwritten: Keyspace['unwritten'];
  readonly #options: RoutedKeyspaceOptions;
  #target: Keyspace;
  /** The queue of held requests; null while requests pass through. */
  #held: Hold | null = null;
  /** Cancels a `release` that has not run yet. */
  #stopWaiting: () => void = () => undefined;

  constructor(target: Keyspace, options: RoutedKeyspaceOptions) {
    this.#target = target;
    this.#options = options;
    this.name = target.name;
    this.engine = target.engine;
    this.can = target.can;
    this.limits = target.limits;
    this.lineage = options.lineage;
    this.unwritten = target.unwritten;
  }

  get target(): Keyspace {
    return this.#target;
  }

  get isHeld(): boolean {
    return this.#held !== null;
  }

  /** Holds back new writes until `release`. A timeout names `awaited`. */
  hold(awaited = 'the split'): void {
    this.#stopWaiting();
    this.#held ??= this.#options.heldRequests.hold(this.#options.holdMs, awaited);
  }

  /** Hands the current groups to the lineage as parents, before their children replace them. */
  retireGroups(): void {
    this.lineage?.retire(this.partitions?.groups ?? [this.#target]);
  }

  /** Switches to `target`, and runs the held requests once the caller has finished its update. */
  release(target: Keyspace): void {
    this.hold();
    this.#target = target;
    this.unwritten = target.unwritten;
    this.#stopWaiting = this.#options.heldRequests.when(
      () => true,
      () => this.#passOn(),
    );
  }

  #passOn(): void {
    const held = this.#held;
    this.#held = null;
    held?.release();
  }

  put(key: ValueRef, value: ValueRef, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    const located = this.#held === null ? this.#located(options) : null;
    if (located !== null) return this.#target.put(key, value, waiter, token, located);
    const operation = putOperation(key, value);
    this.submit({ operations: [operation] }, waiter, token, options);
  }

  call(name: string, words: CallWords, waiter: WriteWaiter, token: number): boolean {
    return this.#held === null && this.#target.call?.(name, words, waiter, token) === true;
  }

  submit(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    const located = this.#held === null ? this.#located(options) : null;
    if (located !== null) return this.#target.submit(command, this.#acrossSplit(command, waiter), token, located);
    const kept = keptCommand(command, options?.onProgress);
    const run = (rest = options): void => this.submit(kept, waiter, token, rest);
    const fail = (error: KvorumError): void => waiter.onError(token, error);
    if (this.#held === null) this.#catchUp(options ?? {}, keysOfCommand(kept), run, fail);
    else this.#held.add(run, fail);
  }

  read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const repeated =
      waiter.repeatsItself === true ? waiter : new RepeatedRead(this.#repeat, consistency, waiter, options);
    this.#read(consistency, repeated, token, options);
  }

  readonly #repeat: Repeat = (...read) => this.#options.scheduler.nextTurn(() => this.#read(...read));

  #read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    if (options?.call !== undefined && options.onFetched === undefined && this.#mayFetch(options))
      return new ReadCall(this, consistency, waiter, options.call, options, this.#options).start(token);
    if (options?.unlistedMs !== undefined && this.can.order)
      return this.#readBounded(consistency, waiter, token, options);
    const located = this.#located(options);
    if (located === null) {
      const run = (rest: ReadOptions): void => this.#read(consistency, waiter, token, rest);
      return this.#catchUp(options ?? {}, options?.keys, run, (error) => waiter.onError(token, error));
    }
    const isGathered = this.partitions !== undefined && options?.keys?.length !== 1;
    if (this.#held === null && !isGathered) return this.#target.read(consistency, waiter, token, located);
    const wasHeld = this.#held !== null;
    const layout = this.#layout;
    const run = (): void => {
      // Such a waiter may have omitted its keys, which the children need.
      if (waiter.repeatsItself === true) waiter.onError(token, new UnderRepair());
      else this.#read(consistency, waiter, token, options);
    };
    const retrying: ReadWaiter = {
      // Retry a multi-partition read that overlapped a split: its reader numbers the partitions by the old layout.
      onReadable: (...answer) => (isGathered && this.#layout !== layout ? run() : waiter.onReadable(...answer)),
      onError: (sent, error) => {
        if (!SPLIT_REFUSALS.has(error.code) || !(wasHeld || this.#layout !== layout)) waiter.onError(sent, error);
        else if (this.#held === null) run();
        else this.#held.add(run, (late) => waiter.onError(token, late));
      },
    };
    this.#target.read(consistency, retrying, token, located);
  }

  /** Whether a read may get its keys from another replica. */
  #mayFetch({ avoidsDamage }: ReadOptions): boolean {
    return this.partitions !== undefined || this.isRemote === true || avoidsDamage === true;
  }

  get #layout(): number {
    return this.partitions?.groups.length ?? 1;
  }

  /** Translates the position in `options` into the current layout; null if the request needs `#catchUp` first. */
  #located<Options extends RequestOptions>(options: Options | undefined): Options | undefined | null {
    if (options?.unlistedMs !== undefined && !this.can.order) return null;
    if (options?.position === undefined) return options;
    const located = locate(options.position, lineageOf(this), this.name);
    if (located.kind !== 'here') return null;
    const seen = seenOfMarks(located.marks, this);
    return seen === undefined ? options : { ...options, seen };
  }

  /**
   * Waits for the writes that the session does not list, or for its history and layout; `run` gets the remaining
   * options.
   */
  #catchUp<Options extends RequestOptions>(
    options: Options,
    keys: readonly KeyString[] | undefined,
    run: (rest: Options) => void,
    fail: (error: KvorumError) => void,
  ): void {
    const { unlistedMs, ...rest } = options;
    const { position, waitMs } = options;
    if (unlistedMs !== undefined && !this.can.order) {
      const waiter: ReadWaiter = { onReadable: () => run(rest as Options), onError: (_token, error) => fail(error) };
      return this.read('bounded', waiter, 0, { maxStalenessMs: unlistedMs, ...(keys !== undefined && { keys }) });
    }
    const tracker = assertDefined(this.lineage, 'only a keyspace with a lineage is given positions');
    tracker.reach(assertDefined(position, 'the request waits for a position'), waitMs, () => run(options), fail);
  }

  /**
   * Serves a session with unlisted writes. A leader's read shows them anyway; a local read gets their age as its bound.
   */
  #readBounded(consistency: Consistency, waiter: ReadWaiter, token: number, options: ReadOptions): void {
    const { unlistedMs = 0, ...rest } = options;
    if (!LOCAL_READS.has(consistency)) return this.#read(consistency, waiter, token, rest);
    this.#read('bounded', waiter, token, {
      ...rest,
      maxStalenessMs: Math.min(unlistedMs, rest.maxStalenessMs ?? Infinity),
    });
  }

  /** Renumbers the parts of a multi-partition write that another replica answers after a split has finished here. */
  #acrossSplit(command: Command, waiter: WriteWaiter): WriteWaiter {
    if (this.partitions === undefined || command.operations.length < 2) return waiter;
    const layout = this.#layout;
    return {
      author: waiter.author,
      onPut: (...answer) => waiter.onPut(...answer),
      onResult: (token, result) => waiter.onResult(token, withSplitParts(result, this.#layout / layout)),
      onError: (...answer) => waiter.onError(...answer),
    };
  }

  /** Refuses during a hold, since earlier writes may be queued. */
  readInOrder(consistency: Consistency, waiter: ReadWaiter, token: number, keys?: readonly KeyString[]): boolean {
    return this.#held === null && this.#target.readInOrder(consistency, waiter, token, keys);
  }

  get defaultConsistency(): Consistency {
    return this.#target.defaultConsistency;
  }

  set defaultConsistency(consistency: Consistency) {
    this.#target.defaultConsistency = consistency;
  }

  get partitions(): Partitions | undefined {
    return this.#target.partitions;
  }

  get feed(): Keyspace['feed'] {
    return this.#target.feed;
  }

  get isRerouting(): boolean {
    return this.#held !== null || (this.#options.switching?.size ?? 0) > 0;
  }

  get reader(): Keyspace['reader'] {
    return this.#target.reader;
  }

  get isRemote(): Keyspace['isRemote'] {
    return this.#target.isRemote;
  }

  get isUnderRepair(): Keyspace['isUnderRepair'] {
    return this.#target.isUnderRepair;
  }

  get readRefusal(): Keyspace['readRefusal'] {
    return this.#target.readRefusal;
  }

  get expectsHandover(): Keyspace['expectsHandover'] {
    return this.#target.expectsHandover;
  }

  get leaderless(): Keyspace['leaderless'] {
    return this.#target.leaderless;
  }

  get epoch(): Keyspace['epoch'] {
    return this.#target.epoch;
  }

  get admin(): Keyspace['admin'] {
    return this.#target.admin;
  }

  leader(): ReturnType<Keyspace['leader']> {
    return this.#target.leader();
  }
}

/** The result of a write after each of its partitions has become `factor` partitions. */
function withSplitParts(result: CommandResult, factor: number): CommandResult {
  if (factor === 1 || result.parts === undefined) return result;
  const parts = result.parts.flatMap(({ dot, partition, revision }) =>
    Array.from({ length: factor }, (_, child) => ({
      partition: partition * factor + child,
      revision,
      ...(dot && { dot }),
    })),
  );
  return { ...result, parts };
}
