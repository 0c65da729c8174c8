import { assertDefined } from '../../../base/assert.js';
import { indexAfter, type LogIndex, type ReplicaId, type Term } from '../../../base/brand.js';
import { isKvorumError } from '../../../base/errors/error.js';
import type { Entry } from '../../../engines/entry.js';
import type { ReplayRequest } from '../../../engines/messages.js';
import type { KvBase } from '../../../kv/records.js';
import { KvStateMachine } from '../../../state-machine/index.js';
import type { SnapshotSource } from '../../../storage/storage.js';
import type { Flushable } from '../common/memtable-budget.js';
import type { MemberOptions } from '../common/options.js';
import { ApplyQueue } from './apply-queue.js';
import { NO_RESULTS, ResultEncoder } from './entry-results.js';

/** How long a replay waits for a further request, or for a requested entry to arrive in the local log. */
const IDLE_MS = 2000;

const NO_RECORDS: KvBase = { get: () => undefined, has: () => false, range: () => [] };
const LOG_START = { index: 0 as LogIndex, term: 0 as Term };

/** The engine's log, as a replay reads it. */
export interface ReplayedLog {
  termOf(index: LogIndex): Term | null;
  entryAt(index: LogIndex): Entry;
}

export interface ReplaysOptions {
  readonly member: Pick<MemberOptions, 'clock' | 'keepAlive' | 'memtables' | 'self' | 'send' | 'store' | 'wake'>;
  /** Null while this member's copy must not answer for the group. */
  log(): ReplayedLog | null;
}

/**
 * Computes the results of committed entries for halted peers (deferred-answers.ts). No member keeps the results of other
 * replicas' writes, so the log is applied once more, to a scratch state machine on top of the last checkpoint. That
 * costs nothing until a peer asks, and then as much as the replay after a restart.
 */
export class Replays {
  readonly #options: ReplaysOptions;
  readonly #byPeer = new Map<ReplicaId, Replay>();

  constructor(options: ReplaysOptions) {
    this.#options = options;
  }

  get isIdle(): boolean {
    return this.#byPeer.size === 0;
  }

  onRequest(request: ReplayRequest): void {
    const { from, index } = request;
    if (index <= (this.#byPeer.get(from)?.lastRequested ?? -1)) this.#end(from);
    const replay = this.#byPeer.get(from) ?? new Replay(this.#options.member);
    this.#byPeer.set(from, replay);
    replay.add(request);
    this.#options.member.wake();
  }

  /** Applies one turn's share of each replay, and ends those that cannot go on. */
  work(): void {
    if (this.isIdle) return;
    const log = this.#options.log();
    for (const [peer, replay] of this.#byPeer) if (log === null || !replay.advance(log)) this.#end(peer);
  }

  #end(peer: ReplicaId): void {
    this.#byPeer.get(peer)?.close();
    this.#byPeer.delete(peer);
  }

  close(): void {
    for (const peer of this.#byPeer.keys()) this.#end(peer);
  }
}

/** The replay for one peer, whose requests come in log order. */
class Replay implements Flushable {
  /** The scratch memtable counts against the replica's budget, and is never flushed. */
  readonly mayStart = false;
  lastRequested = 0;
  readonly #member: ReplaysOptions['member'];
  readonly #queue = new ApplyQueue();
  /** The unanswered requests. */
  readonly #requests: ReplayRequest[] = [];
  #source: SnapshotSource | null = null;
  #kv: KvStateMachine | null = null;
  #applied = LOG_START.index;
  #queued: Pick<Entry, 'index' | 'term'> = LOG_START;
  #activeMs = 0;

  constructor(member: ReplaysOptions['member']) {
    this.#member = member;
  }

  start(): void {}

  add(request: ReplayRequest): void {
    this.#requests.push(request);
    this.lastRequested = request.index;
    this.#activeMs = this.#member.clock.monotonicMs();
  }

  /** Returns false if the replay has become useless or impossible. */
  advance(log: ReplayedLog): boolean {
    const { clock, memtables } = this.#member;
    const isFull = (): boolean => memtables?.isFull(true) === true;
    try {
      const kv = (this.#kv ??= this.#open());
      if (!this.#enqueue(log) || isFull()) return false;
      if (this.#queue.isEmpty) return clock.monotonicMs() - this.#activeMs < IDLE_MS;
      this.#queue.run(
        this.#applied,
        (entry) => this.#apply(kv, entry),
        () => kv.work,
        isFull,
      );
    } catch (error) {
      if (!isKvorumError(error)) throw error;
      return false; // This copy is unreadable too, which its store reports.
    }
    this.#activeMs = clock.monotonicMs();
    if (!this.#queue.isEmpty) this.#member.wake();
    return true;
  }

  #open(): KvStateMachine {
    const { store } = this.#member;
    if (store.mark !== null) this.#source = store.openSnapshot();
    const { mark, reader } = this.#source ?? { reader: NO_RECORDS };
    this.#queued = mark ?? LOG_START;
    this.#applied = this.#queued.index;
    const kv = KvStateMachine.open(assertDefined(reader, 'a snapshot of pairs has a reader'), mark?.meta ?? null);
    kv.defer();
    kv.onProgress = () => this.#member.keepAlive?.();
    return kv;
  }

  /**
   * Queues the log up to the requested entries that it holds. An equal term proves that an entry and all before it are the
   * committed ones. Refuses those that the checkpoint has passed, and returns false if the log is compacted too far.
   */
  #enqueue(log: ReplayedLog): boolean {
    while ((this.#requests[0]?.index ?? Infinity) <= this.#applied) this.#respond(NO_RESULTS);
    const { index, term } = this.#queued;
    if (this.lastRequested <= index) return true;
    if (log.termOf(index) === null || (index > 0 && log.termOf(index) !== term)) return false;
    const last = this.#requests.findLast((request) => log.termOf(request.index) === request.term);
    if (last === undefined || last.index <= index) return true;
    for (let at = indexAfter(index); at <= last.index; at = indexAfter(at)) this.#queue.add([log.entryAt(at)]);
    this.#queued = last;
    return true;
  }

  #apply(kv: KvStateMachine, { index, kind, payload, term }: Entry): void {
    const [request] = this.#requests;
    const results = request?.index === index ? new ResultEncoder() : null;
    if (kind === 'commands') kv.applyBatch(payload, results);
    this.#applied = index;
    this.#member.memtables?.set(this, kv.flushBytes, kv.heapBytes, true);
    if (results !== null) this.#respond(request?.term === term ? results.take() : NO_RESULTS);
  }

  /** Answers the first request. */
  #respond(results: Uint8Array): void {
    const request = this.#requests.shift();
    if (request === undefined) return;
    const { from: to, index, term } = request;
    this.#member.send({ type: 'replayResponse', from: this.#member.self, to, index, term, results });
  }

  /** Refuses the unanswered requests, and releases the checkpoint and the memory. */
  close(): void {
    while (this.#requests.length > 0) this.#respond(NO_RESULTS);
    this.#member.memtables?.set(this, 0, 0, true);
    this.#source?.close();
  }
}
