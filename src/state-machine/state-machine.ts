// Applies the committed entries of a leader-based group, in log order.
//
// An entry is a batch of commands with the leader's time. A plain put, with or without a time to live, goes straight
// from the payload into the memtable, and a light call runs on the memtables (commands/light-transaction.ts).
// Any other command is decoded, checked against its client session and guards, and
// run in a transaction: operations by operations.ts, Redis calls by commands/execute.ts. Its staged changes are then
// committed under one revision, or discarded. After its commands, each entry removes some expired keys.
//
// Invariant: the state and the results depend only on the entries and their order (rule X2), never on a local clock, a
// cache or the timing of checkpoints. A command that fails does so on every replica; any other exception stops this
// replica (kv/containment.ts).

import { assert, InvariantViolation } from '../base/assert.js';
import type { Revision } from '../base/brand.js';
import { KvorumError } from '../base/errors/error.js';
import { LIMITS } from '../base/limits.js';
import type { RisingClock } from '../base/rising-clock.js';
import { stringOf } from '../commands/arguments.js';
import { keysOfCommand } from '../commands/command-keys.js';
import { passesRewind } from '../commands/revert-calls.js';
import { scriptTimeIn } from '../kv/batch-notes.js';
import { asCommand, BatchReader, withoutLargeReceipt } from '../kv/batch-reader.js';
import { lagOf } from '../kv/batch-time.js';
import { PROGRESS_WORK, WORK } from '../commands/budget.js';
import { stageCalls, type StagedCalls } from '../commands/execute.js';
import { reclaimCommand } from '../commands/hash-reclaim.js';
import { LIGHT, lightSpecOf } from '../commands/light.js';
import { LightTransaction } from '../commands/light-transaction.js';
import { EVENTS_MAX, type StagedTransaction } from '../commands/transaction.js';
import type { CacheBudget } from '../kv/cache.js';
import { DirectWrites } from '../kv/collections/direct-writes.js';
import type { DecodedCommand } from '../kv/command-decoder.js';
import { digestCommand } from './command-digest.js';
import { CommandFailure, failureOf } from '../kv/containment.js';
import { DecodeError } from '../kv/decode-error.js';
import { ADMISSION_LEVEL, levelOf, REWOUND_SESSIONS_LEVEL } from '../kv/feature-level.js';
import { ChangeHistory } from '../kv/history.js';
import { allOf } from '../kv/layers.js';
import { areRenewals, withQueuedKey } from '../kv/locks.js';
import type { ChangeSetReader } from '../kv/change-set.js';
import { isMet, stageOperations, type StagedOperations } from './operations.js';
import type { PageDigest } from '../kv/page-digest.js';
import { digestPage } from './page-digest.js';
import { decodeMeta, decodeRecord, encodeMeta, FRESH, type FrozenState, type KvBase } from '../kv/records.js';
import { decodeResult, encodeResult } from './result-codec.js';
import { SESSION_BOUNDS, Sessions, type SessionBounds } from './sessions.js';
import { checkLevel } from './supported-level.js';
import { digestSteps, type DigestedState } from './state-digest.js';
import { KvState } from '../kv/state.js';
import type {
  Calls,
  Command,
  CommandResult,
  KeyString,
  KvReader,
  Operation,
  OperationResult,
  Renewal,
  ResultSink,
} from '../kv/types.js';
import type { EvictionPolicy } from '../base/eviction.js';
import type { Usage } from '../kv/eviction/usage.js';
import { EVICT } from '../commands/evict.js';
import type { SharedUses } from '../kv/eviction/victims.js';

/** Each entry removes expired keys: a minimum, plus a few per command, so that removal keeps up with writes. */
const REMOVED_MIN = 300;
const REMOVED_PER_COMMAND = 2;

export type ProjectionBase = Readonly<
  Pick<KvState, 'closed' | 'level' | 'revision' | 'scanAt' | 'size' | 'timeMs' | 'useAt'> & {
    elements: Pick<KvState['elements'], 'get' | 'scan'>;
    history?: KvState['history'];
    isImporting?: boolean;
    isRewinding?: boolean;
    downtimeMs?: number | undefined;
  }
>;

const NO_RESULTS: CommandResult['operations'] = [];

/** The state machine of one leader-based group. */
export class KvStateMachine {
  /** The read interface to the state after the last applied command; always the same object. */
  readonly reader: KvReader;
  readonly #state: KvState;
  readonly #sessions: Sessions;
  /** The transaction of the current entry's light calls; null until the first. */
  #light: LightTransaction | null = null;
  #work = 0;
  #progressAt = PROGRESS_WORK;
  /** True if the group had reached REWOUND_SESSIONS_LEVEL before the current entry. */
  #withdrawsResults: boolean;

  private constructor(state: KvState, sessions: Sessions) {
    this.#state = state;
    this.#sessions = sessions;
    this.reader = state;
    this.#withdrawsResults = state.level >= REWOUND_SESSIONS_LEVEL;
  }

  /**
   * Opens the state of a checkpoint: `base` holds its records, and `meta` comes from `freeze` (null for an empty
   * group). `cacheBudget` bounds the read cache; `bounds` is for tests. Throws `checkpoint_corrupt`.
   */
  static open(
    base: KvBase,
    meta: Uint8Array | null,
    bounds: SessionBounds = SESSION_BOUNDS,
    cacheBudget?: CacheBudget,
  ): KvStateMachine {
    const decoded = meta === null ? FRESH : decodeMeta(meta);
    checkLevel(decoded.level ?? 0);
    const sessions = new Sessions(bounds);
    sessions.load(base, decoded);
    return new KvStateMachine(new KvState(base, decoded, cacheBudget), sessions);
  }

  /** Returns the history of changes, which starts at the first call. The caller must trim it. */
  keepHistory(): ChangeHistory {
    const state = this.#state;
    if (state.history === null) {
      state.history = new ChangeHistory(state.revision);
      state.history.onBlind = (key) => void state.find(key);
    }
    return state.history;
  }

  /**
   * Applies the commands of one log entry, and passes their results to `sink` in order (null where no client waits).
   * `payload` is retained and must not change. A malformed batch throws InvariantViolation: payloads are validated
   * before they are proposed, and checksummed afterwards.
   */
  applyBatch(payload: Uint8Array, sink: ResultSink | null): void {
    try {
      const reader = this.#begin(payload);
      let position = 0;
      for (let count = 1; count > 0; position += count) count = this.#step(reader, position, sink);
      this.#end(position);
    } catch (error) {
      throw asViolation(error);
    }
  }

  /**
   * Like `applyBatch` without a sink. It yields after each command or change set, with the reader at that command, and the number of
   * commands that it stands for. The last step removes expired keys.
   */
  *applyInSteps(payload: Uint8Array): Generator<{ readonly reader: BatchReader; readonly commands: number }, void> {
    try {
      const reader = this.#begin(payload);
      let position = 0;
      for (let commands; (commands = this.#step(reader, position, null)) > 0; position += commands)
        yield { reader, commands };
      this.#end(position);
    } catch (error) {
      throw asViolation(error);
    }
  }

  #begin(payload: Uint8Array): BatchReader {
    const state = this.#state;
    const reader = new BatchReader(withoutLargeReceipt(payload));
    state.begin(reader.timeMs, lagOf(payload), reader.leadMs);
    const scriptTimeUs = scriptTimeIn(reader.source);
    if (scriptTimeUs > state.scriptTimeUs) {
      state.scriptTimeUs = scriptTimeUs;
      state.scriptClock?.raise(scriptTimeUs);
    }
    return reader;
  }

  /** Applies the reader's next command. Returns the number of commands that it stands for, and 0 at the end of the batch. */
  #step(reader: BatchReader, position: number, sink: ResultSink | null): number {
    const state = this.#state;
    const start = reader.at;
    const form = reader.next();
    if (form === 'end') return 0;
    if (form === 'command' && !this.#isExpiringPut(reader)) {
      const commands = this.#applyNext(reader, position, sink);
      state.history?.afterCommand();
      return commands;
    }
    if (state.closed !== 0) sink?.onClosed?.(position);
    else if (state.isRewinding) sink?.onFailed?.(position, new KvorumError('rewinding'));
    else if (form === 'put' && sink === null) state.putBlind(reader, start);
    else {
      const created = state.put(reader, start, form === 'put' ? 0 : state.useTime() + reader.leadMs + reader.ttlMs);
      sink?.onPut(position, created, state.revision);
    }
    return 1;
  }

  #end(commands: number): void {
    this.#state.removeExpired(REMOVED_MIN + REMOVED_PER_COMMAND * commands);
    this.#light = null;
    if (!this.#withdrawsResults && this.#state.level >= REWOUND_SESSIONS_LEVEL) {
      this.#withdrawsResults = true;
      // A rewind at a lower level has left no trace of its prefix, or of the sessions before it.
      if (this.#state.rewindId !== 0) this.#sessions.onRewind('');
    }
    this.#state.end();
  }

  /** Applies the reader's current command, which is no plain put. Returns the number of commands that it stands for. */
  #applyNext(reader: BatchReader, position: number, sink: ResultSink | null): number {
    const level = reader.level();
    checkLevel(level);
    if (level >= ADMISSION_LEVEL && this.#applyLight(reader, level, position, sink)) return 1;
    const set = reader.changeSet();
    if (set === null) this.#applyCommand(reader.decode(this.#state.onProgress), position, sink);
    else this.#applySet(set, level, position, sink);
    return set?.commandCount ?? 1;
  }

  /** Returns false unless the current command is a light call in an open group. */
  #applyLight(reader: BatchReader, level: number, position: number, sink: ResultSink | null): boolean {
    const state = this.#state;
    const call = state.closed === 0 && !state.isRewinding ? reader.soleCall(LIGHT.argumentsMax) : null;
    const spec = call && lightSpecOf(call);
    if (call === null || spec === null || spec.level > level) return false;
    state.showAll();
    state.raiseLevel(level);
    const tx = this.#light?.level === level ? this.#light : (this.#light = new LightTransaction(state, level));
    const { spent } = tx.budget;
    const reply = tx.apply(spec, call);
    this.#addWork(tx.budget.spent - spent);
    const { revision } = state;
    sink?.onResult(position, { revision, operations: NO_RESULTS, error: null, duplicate: false, replies: [reply] });
    return true;
  }

  /** True for a put with a time to live whose expiry needs no clamping (operations.ts). */
  #isExpiringPut(reader: BatchReader): boolean {
    const { entryMs, timeMs } = this.#state;
    return (
      reader.matchExpiringPut() && reader.ttlMs < Number.MAX_SAFE_INTEGER - Math.max(entryMs, timeMs) - reader.leadMs
    );
  }

  #applyCommand(command: DecodedCommand, position: number, sink: ResultSink | null): void {
    const { closes, downtimeMs, minRevision, operations, session } = command;
    // The waiter of an earlier command may have read, and so hidden keys by this replica's clock.
    this.#state.showAll();
    if (minRevision !== undefined && this.#state.closed === 0) this.#state.raise(minRevision);
    if (closes !== undefined) this.#state.closingLevel = Math.max(this.#state.closingLevel, closes);
    else if (this.#state.closed !== 0) return sink?.onClosed?.(position);
    else this.#state.raiseLevel(levelOf(command));
    if (downtimeMs !== undefined) this.#state.addDowntime(downtimeMs);
    if (this.#state.isRewinding && minRevision === undefined && !passesRewind(command))
      return sink?.onFailed?.(position, new KvorumError('rewinding'));
    const result = session === null ? this.#run(command, sink !== null) : this.#executeOnce(command, session);
    if (sink === null) return;
    if (result instanceof CommandFailure) return sink.onFailed?.(position, new KvorumError('internal', result.error));
    // A plain put is reported by `onPut`, however it was encoded.
    const only = operations.length === 1 ? result.operations[0] : undefined;
    if (session === null && result.held === undefined && only !== undefined && isPlainPut(operations[0])) {
      sink.onPut(position, only.status === 'created', only.revision);
    } else {
      sink.onResult(position, result);
    }
  }

  /** Applies a change set, whose first command is at `first`. The state is whole only after its last command. */
  #applySet(set: ChangeSetReader, level: number, first: number, sink: ResultSink | null): void {
    const state = this.#state;
    assert(state.closed === 0, 'a leader executes no call in a closed group');
    state.showAll();
    state.raiseLevel(level);
    const revisions = state.commitSet(set);
    this.#addWork(WORK.write * set.changeCount + WORK.elementWrite * set.elements.size);
    if (sink === null) return;
    for (let at = 0; at < revisions.length; at++) {
      const revision = revisions[at] as Revision;
      sink.onResult(first + at, { revision, operations: NO_RESULTS, error: null, duplicate: false });
    }
  }

  #executeOnce(
    command: DecodedCommand,
    { client, seq }: { client: KeyString; seq: number },
  ): CommandResult | CommandFailure {
    const digest = digestCommand(command);
    const admission = this.#sessions.admit(client, seq, digest, () => keysOfCommand(asCommand(command)));
    if (admission.verdict === 'execute') {
      const outcome = this.#run(command, true);
      if (outcome instanceof CommandFailure) return outcome;
      this.#sessions.remember(client, seq, digest, encodeResult(outcome));
      return outcome;
    }
    if (admission.verdict === 'duplicate') {
      const kept = decodeRecord('a session', admission.result, () => decodeResult(admission.result));
      return { ...kept, error: null, duplicate: true };
    }
    return { revision: this.#state.revision, operations: [], error: admission.verdict, duplicate: false };
  }

  #run(command: DecodedCommand, wantsReplies: boolean): CommandResult | CommandFailure {
    const { calls, guards, operations, otherwise, session } = command;
    const readBytesMax = session === null ? Number.POSITIVE_INFINITY : LIMITS.sessionResultBytes;
    const { history } = this.#state;
    // A large flush drops the history, so its owner first reads the keyspace events of the earlier commands.
    if (history?.keepsCauses === true && calls?.list.some(({ name }) => name.startsWith('flush')) === true)
      history.onCrowded();
    const held = guards?.every(({ condition, key }) => isMet(condition, this.#state.find(key)));
    const result =
      calls === undefined || held === false
        ? this.#execute(held === false ? (otherwise ?? []) : operations, readBytesMax)
        : this.#call(calls, wantsReplies);
    return held === undefined || result instanceof CommandFailure ? result : { ...result, held };
  }

  #call(calls: Calls, wantsReplies: boolean): CommandResult {
    const state = this.#state;
    const { replies, tx } = this.#stageCalls(calls, wantsReplies);
    const { events, published } = tx;
    if (calls.list[0]?.name === EVICT) state.evictedKeys += tx.changes.size;
    const { rewindId } = state;
    if (this.#commit(tx) && events !== null && events.length < EVENTS_MAX) state.history?.explain({ events });
    if (state.rewindId !== rewindId && state.isRewinding && this.#withdrawsResults)
      this.#sessions.onRewind(stringOf(calls.list[0]?.args[2] ?? new Uint8Array(0)));
    const result = { revision: state.revision, operations: NO_RESULTS, error: null, duplicate: false, replies };
    return published.length === 0 ? result : { ...result, published };
  }

  #stageCalls(calls: Calls, wantsReplies: boolean): StagedCalls {
    const state = this.#state;
    const keepsEvents = state.history?.keepsCauses === true;
    // The charges of lower levels are frozen, and an edit in place has others.
    const direct = (calls.level ?? 0) >= ADMISSION_LEVEL ? new DirectWrites(state.elements) : undefined;
    let staged: StagedCalls | undefined;
    try {
      return (staged = stageCalls(state, calls, { wantsReplies, keepsEvents, onProgress: state.onProgress, direct }));
    } finally {
      if (staged?.tx.hasChanges !== true) direct?.rollBack();
    }
  }

  #renew(renewals: readonly Renewal[]): CommandResult {
    const operations = renewals.map((renewal): OperationResult => {
      this.#addWork(WORK.lookup + WORK.write);
      const status = this.#state.renew(renewal) ? 'found' : 'absent';
      return { status, previous: null, integer: null, revision: 0 as Revision };
    });
    return { revision: this.#state.revision, operations, error: null, duplicate: false };
  }

  #execute(logged: readonly Operation[], readBytesMax: number): CommandResult | CommandFailure {
    if (areRenewals(logged)) return this.#renew(logged);
    const state = this.#state;
    const operations = withQueuedKey(logged, state.revision + 1);
    let staged: StagedOperations;
    try {
      staged = stageOperations(state, operations, readBytesMax, state.onProgress);
    } catch (error) {
      return failureOf(error);
    }
    if (this.#commit(staged.tx)) state.history?.explain({ operations });
    return { revision: state.revision, operations: staged.results, error: null, duplicate: false };
  }

  /** Commits a transaction's changes and accounts for its work. Returns false if it has changed no key. */
  #commit(tx: StagedTransaction): boolean {
    const { budget, changesKeys, hasChanges } = tx;
    if (hasChanges) this.#state.commit(tx);
    this.#addWork(budget.spent);
    return changesKeys;
  }

  /** Each budget reports only its own progress, and an entry may hold thousands of commands. */
  #addWork(work: number): void {
    this.#work += work;
    if (this.#work < this.#progressAt) return;
    this.#progressAt = this.#work + PROGRESS_WORK;
    this.#state.onProgress?.();
  }

  /** Allows blind puts (see KvState) until `settle`, for entries that no client waits for. */
  defer(): void {
    this.#state.defers = true;
  }

  /** Ends `defer`, and looks up at most `limit` keys with blind puts. */
  settle(limit: number): void {
    this.#state.defers = false;
    this.#state.settle(limit);
  }

  /** False while blind puts prevent a checkpoint. */
  get isSettled(): boolean {
    return this.#state.isSettled;
  }

  /**
   * Freezes the memtables for a checkpoint, in constant time; requires `isSettled`. Commands may be applied while it is
   * written. Either `thaw` or `abandonFreeze` must follow before the next freeze.
   */
  freeze(): FrozenState {
    const { closingLevel: closed, downtimeMs, lag, level, revision, size, timeMs, unmarkedRevision } = this.#state;
    const data = this.#state.freeze();
    const sessions = { dropped: [], changes: this.#sessions.freeze() };
    return {
      ...allOf([data, sessions]),
      meta: encodeMeta({
        revision,
        size,
        closed,
        timeMs,
        lag,
        level,
        unmarkedRevision,
        downtimeMs,
        scriptTimeUs: this.#state.scriptTimeUs,
        awaitsFloor: this.#state.awaitsFloor,
        ...this.#sessions.meta,
      }),
      revision,
    };
  }

  /** Drops the frozen memtables, once the checkpoint is durable and visible in `base`. */
  thaw(): void {
    this.#state.thaw();
    this.#sessions.thaw();
  }

  /** Returns the frozen changes to the next checkpoint, after this one has failed. */
  abandonFreeze(): void {
    this.#state.abandonFreeze();
    this.#sessions.abandonFreeze();
  }

  /**
   * Hashes the live items, the elements and the sessions by a full scan, for tests and consistency checks. Replicas
   * that applied the same commands get equal digests, whatever their checkpoints.
   */
  digest(): string {
    const steps = this.digestSteps();
    for (;;) {
      const { done, value } = steps.next();
      if (done === true) return value;
    }
  }

  /** Hashes a bounded part of the state (page-digest.ts). Throws `checkpoint_corrupt`. */
  digestPage(start: string): PageDigest | null {
    return digestPage(this.#state, start);
  }

  /** Computes the state digest in steps; valid until the next command is applied. */
  digestSteps(): Iterator<undefined, string> {
    const state = this.#state;
    return this.#digestSteps({
      scan: (options) => state.scan(options),
      scanElements: (range) => state.elements.scan(range),
    });
  }

  /** Computes the digest of the state that was just frozen, in steps. Commands may be applied until the freeze ends. */
  frozenDigestSteps(): Iterator<undefined, string> {
    const state = this.#state;
    const { downtimeMs, expiryMs } = state;
    return this.#digestSteps({
      scan: (options) => state.scanFrozen(options, expiryMs, downtimeMs),
      scanElements: (range) => state.elements.scanFrozen(range),
    });
  }

  #digestSteps(scans: Pick<DigestedState, 'scan' | 'scanElements'>): Iterator<undefined, string> {
    this.#state.showAll();
    const { level, revision, size, timeMs } = this.#state;
    return digestSteps({ revision, size, timeMs, level, ...scans }, this.#sessions);
  }

  /**
   * Sets the callback for every few milliseconds of a long apply. It runs in mid-command and must not touch this state.
   */
  set onProgress(onProgress: () => void) {
    this.#state.onProgress = onProgress;
  }

  /** See ElementStore.onSet. */
  set onElementSet(onSet: (key: string) => void) {
    this.#state.elements.onSet = onSet;
  }

  /** Work units (budget.ts) of all commands applied so far, except plain puts. */
  get work(): number {
    return this.#work;
  }

  /** True from a forced promotion until the next jump of the revision. */
  get awaitsFloor(): boolean {
    return this.#state.awaitsFloor;
  }

  /** Notes that the log may lack writes before this point, whose revisions must not be used again. */
  onForced(): void {
    this.#state.awaitsFloor = true;
  }

  /** A count that rises with each revision that a command takes, and not with a jump. */
  get usedRevisions(): number {
    return this.#state.revision - this.#state.skippedRevisions;
  }

  /** The applied state, for running commands on top of entries that are not applied yet. */
  get projectionBase(): ProjectionBase {
    return this.#state;
  }

  /** The number of changes in the memtables. */
  get changes(): number {
    return this.#state.changes;
  }

  /** An estimate of the heap that the memtables hold. */
  get heapBytes(): number {
    return this.#state.heapBytes;
  }

  /** An upper estimate of the bytes that flushing the memtables writes. */
  get flushBytes(): number {
    return this.#state.flushBytes;
  }

  /** True if the memtable holds tombstones. */
  get hasDeletes(): boolean {
    return this.#state.hasDeletes;
  }

  /** The bytes of large values and elements in the memtable (KvState.valueBytes). */
  get valueBytes(): number {
    return this.#state.valueBytes;
  }

  /** The earliest expiry of a live key or field; null if there is none. */
  get nextExpiryMs(): number | null {
    return this.#state.nextExpiryMs;
  }

  /** A command that reclaims some expired hash fields; null if there are none, or the group is closed. */
  reclaimCommand(): Command | null {
    const state = this.#state;
    return state.closed === 0 ? reclaimCommand((limit) => state.hashesWithExpiredFields(limit)) : null;
  }

  /** The stored bytes and the uses of keys; null unless they are tracked. No command depends on them. */
  get usage(): Usage | null {
    return this.#state.usage;
  }

  /** Begins to track the usage anew for `policy`, or ends that with null. */
  trackUsage(policy: EvictionPolicy | null, shared?: SharedUses): Usage | null {
    return this.#state.trackUsage(policy, shared);
  }

  /** True if expired keys await removal by the next entries. */
  get hasExpired(): boolean {
    return this.#state.hasExpired;
  }

  /** The time up to which keys have expired, in milliseconds since 1970; 0 until a command has needed the time. */
  get timeMs(): number {
    return this.#state.timeMs;
  }

  /** True once the group has had a registration, so that its leader must log downtime. */
  get countsDowntime(): boolean {
    return this.#state.downtimeMs !== undefined;
  }

  /** The code of that time's lag behind the cluster time (kv/batch-time.ts). */
  get lag(): number {
    return this.#state.lag;
  }

  /** The current time for readers, which may be later than the last entry's. */
  set clock(clock: () => number) {
    this.#state.clock = clock;
  }

  /** Sets the clock for TIME in scripts, which the state keeps ahead of every TIME in the applied log. */
  set scriptClock(clock: RisingClock) {
    this.#state.scriptClock = clock;
    clock.raise(this.#state.scriptTimeUs);
  }

  /** Hides keys that expire up to `timeMs` from readers until the next entry, while the log accepts no time entry. */
  hideUntil(timeMs: number): void {
    this.#state.hideUntil(timeMs);
  }
}

function isPlainPut(operation: Operation | undefined): boolean {
  return operation?.op === 'put' && operation.condition === undefined && operation.returnPrevious !== true;
}

function asViolation(error: unknown): unknown {
  if (!(error instanceof DecodeError)) return error;
  return new InvariantViolation(`a committed batch does not decode: ${error.message}`, { cause: error });
}
