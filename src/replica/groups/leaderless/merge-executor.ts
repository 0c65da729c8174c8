import { withDeletion, type Author } from '../../../base/author.js';
import type { OriginId, ReplicaId, Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { valueOf } from '../../../commands/arguments.js';
import { Budget, BudgetExceeded, UNLIMITED, type BudgetLimits } from '../../../commands/budget.js';
import { stageCalls, type CallOptions, type ScriptContext } from '../../../commands/execute.js';
import { withCurrentCode } from '../../../commands/function-calls.js';
import type { Libraries } from '../../../commands/libraries.js';
import { EffectRecorder } from '../../../commands/merging/recorder.js';
import { RecordingTransaction } from '../../../commands/merging/transaction.js';
import { sizeOfReply } from '../../../commands/reply-limit.js';
import { EVENT } from '../../../commands/values.js';
import { encodeNextId, NEXT_ID_KEY } from '../../../kv/collections/elements.js';
import { FORMAT_LEVEL, GENERATIONS_LEVEL } from '../../../kv/feature-level.js';
import type { EffectWriter, Settled } from '../../../kv/merged/effects.js';
import type { GroupReader } from '../../../kv/merged/reader.js';
import type { MergedState } from '../../../kv/merged/state.js';
import type { StragglerEntry } from '../../../kv/merged/stragglers.js';
import { scanAbove } from '../../../kv/scan.js';
import type {
  Calls,
  Command,
  CommandResult,
  Item,
  KeyString,
  Operation,
  ScanOptions,
  ScanPage,
} from '../../../kv/types.js';
import { scriptsFailure } from '../../../lua/index.js';
import { stageOperations } from '../../../state-machine/operations.js';
import { asReadError } from '../../damage-errors.js';
import type { GroupDisks } from '../../disks/group-disks.js';
import { admitStaged } from '../execution/disk-admission.js';
import { Projection } from '../execution/projection.js';
import { isScriptRequest } from '../execution/request.js';
import type { Overlay } from '../../../kv/overlay.js';
import type { ProjectionBase } from '../../../state-machine/state-machine.js';

/** The expired keys that one command clears. */
const EXPIRED_KEYS = 1000;

/** Staged collections are never stored. Their ids lie beyond those that the state takes when a read arranges a key. */
const FIRST_STAGED_ID = encodeNextId(2 ** 47);

/** A command of the settler. */
export interface Upkeep {
  readonly settled?: Settled;
  /** The range (`fromMs`, `toMs`] of the deadlines whose generations may be cleared. */
  readonly expiring?: { readonly fromMs: number; readonly toMs: number };
  /** Filled with the keys of which the command clears generations. */
  readonly expired: KeyString[];
}

export interface MergeCommand extends Command {
  readonly upkeep?: Upkeep;
  /** Marks a command of the restater, which needs a batch of its own. Filled with the stragglers that it logs. */
  readonly restated?: StragglerEntry[];
}

/** A command's result before the command has a position. */
export type Outcome = Pick<CommandResult, 'operations' | 'published' | 'replies'>;

export interface MergeExecutorOptions {
  readonly self: ReplicaId;
  state(): MergedState;
  readonly disks: GroupDisks | null;
  origin(): OriginId;
  /** The Lamport counter up to which every write is applied here, and no further one can arrive. */
  readonly closedTo: () => number;
  /** The feature level of the cluster, as far as this replica knows. */
  level(): number;
  /** The applied state at the current cluster time. */
  reader(): GroupReader;
  /** As `AgreedTime.stepMs`. */
  stepMs?(): number;
  limits(): BudgetLimits;
  readonly libraries: () => Libraries;
  readonly keepAlive: () => void;
  readonly context?: ScriptContext;
}

const NOTHING: Outcome = { operations: [] };

/** Runs the commands of one merge batch at one time. Each sees the applied state, and the commands before it. */
export class MergeExecutor {
  readonly nowMs: number;
  readonly #options: MergeExecutorOptions;
  readonly #writer: EffectWriter;
  readonly #recorder: EffectRecorder;
  readonly #projection: Projection;
  readonly #callOptions: CallOptions;
  /** True if the running command has emptied the partition. */
  #hasFlushed = false;

  constructor(options: MergeExecutorOptions, writer: EffectWriter) {
    const { keepAlive } = options;
    const reader = options.reader();
    const state = options.state();
    // No replica writes below this level. The tests of the readers of format 1 get their batches this way.
    const hasGenerations = state.hasGenerations || options.level() >= GENERATIONS_LEVEL;
    const recorder = new EffectRecorder(state, reader, options.origin(), hasGenerations, options.closedTo);
    writer.begin(options.origin(), hasGenerations);
    this.nowMs = reader.nowMs;
    this.#options = options;
    this.#writer = writer;
    this.#recorder = recorder;
    this.#projection = new Projection(new AppliedKeys(reader), keepAlive);
    this.#projection.begin(this.nowMs, options.stepMs?.());
    this.#callOptions = {
      context: options.context,
      wantsReplies: true,
      keepsEvents: true,
      onProgress: keepAlive,
      limits: options.limits(),
      open: (below, staging) => new RecordingTransaction(below, staging, recorder, options.level()),
    };
  }

  /** The memory of the staged changes and the replies. */
  get heldBytes(): number {
    return this.#projection.bytes;
  }

  /** Runs a command and adds its effects to the batch, or returns its error and adds nothing. */
  run(command: MergeCommand, author?: Author): Outcome | KvorumError {
    this.#hasFlushed = false;
    const outcome = this.#stage(command);
    if (outcome instanceof KvorumError) this.#recorder.effects.rollBack();
    const effects = this.#recorder.effects.take();
    const settled = command.upkeep?.settled;
    if (outcome instanceof KvorumError) return outcome;
    const named = this.#hasFlushed ? withDeletion(author, { startMs: this.nowMs }) : author;
    const all = settled === undefined ? effects : [...effects, { kind: 'settle', ...settled } as const];
    this.#writer.addCommand(all, named);
    return outcome;
  }

  #stage({ calls, operations, restated, upkeep }: MergeCommand): Outcome | KvorumError {
    try {
      if (calls !== undefined) return this.#call(calls);
      this.#recorder.effects.budget = new Budget(UNLIMITED);
      if (restated !== undefined) return this.#restate(restated);
      return upkeep === undefined ? this.#operate(operations) : this.#reclaim(upkeep);
    } catch (error) {
      if (!(error instanceof BudgetExceeded)) return asReadError(error);
      return new KvorumError('request_too_large', error.message.slice('ERR '.length));
    }
  }

  #call(given: Calls): Outcome | KvorumError {
    const { disks, keepAlive, libraries, self } = this.#options;
    const projection = this.#projection;
    const hasScripts = given.list.some(isScriptRequest);
    const calls = hasScripts ? (scriptsFailure() ?? withCurrentCode(given, libraries)) : given;
    if (calls instanceof KvorumError) return calls;
    const { replies, tx } = stageCalls(projection, calls, this.#callOptions);
    if (tx instanceof RecordingTransaction && tx.refusal !== null)
      return new KvorumError('unsupported_by_engine', tx.refusal);
    if (disks !== null && !disks.rooms.areAmple) {
      const refusal = admitStaged(disks, projection, { tx, hasScripts, askedAt: self, receiptBytes: 0 });
      if (refusal !== null) return refusal;
    }
    this.#hasFlushed = tx instanceof RecordingTransaction && tx.hasFlushed;
    const { published } = tx;
    const { operations } = NOTHING;
    projection.commit(tx);
    projection.hold(published.reduce((sum, { payload }) => sum + payload.length, sizeOfReply(replies, keepAlive)));
    return published.length === 0 ? { operations, replies } : { operations, replies, published };
  }

  #operate(operations: readonly Operation[]): Outcome {
    const projection = this.#projection;
    const { results, tx } = stageOperations(projection, operations, Infinity, projection.onProgress, this.#record);
    if (tx.hasChanges) projection.commit(tx);
    else this.#recorder.effects.rollBack();
    for (const { previous } of results) if (previous !== null) projection.hold(previous.end - previous.start);
    return { operations: results };
  }

  readonly #record = (operation: Operation, before: Item | null, after: Item | null): void => {
    const recorder = this.#recorder;
    const { key } = operation;
    if (after === null) {
      if (recorder.hasGenerations && operation.op === 'put' && operation.expiresAtMs !== undefined) {
        const deadlineMs = Math.max(1, operation.expiresAtMs);
        recorder.set(key, operation.value, deadlineMs);
        recorder.close(key, deadlineMs);
      } else if (before !== null) recorder.delete(key, before);
      return before === null ? undefined : recorder.notify(EVENT.del, key);
    }
    const isPut = operation.op === 'put';
    const statesDeadline = isPut && operation.keepsExpiry !== true;
    if (statesDeadline) recorder.set(key, valueOf(after), after.expiresAtMs ?? 0);
    else if (isPut) recorder.update(key, before, valueOf(after));
    else recorder.incrementString(key, before, valueOf(after));
    if (before === null) recorder.notify(EVENT.created, key);
    recorder.notify(isPut ? EVENT.set : EVENT.incrby, key);
    if (statesDeadline && after.expiresAtMs !== undefined) recorder.notify(EVENT.expire, key);
  };

  #restate(restated: StragglerEntry[]): Outcome {
    for (const entry of this.#options.state().stragglers.nextPage()) {
      this.#recorder.restate(...entry);
      restated.push(entry);
    }
    return NOTHING;
  }

  #reclaim({ expired, expiring }: Upkeep): Outcome {
    if (expiring === undefined) return NOTHING;
    const recorder = this.#recorder;
    const toMs = Math.min(expiring.toMs, this.nowMs);
    for (const key of this.#options.state().expiredKeys(expiring.fromMs, toMs, EXPIRED_KEYS)) {
      const item = recorder.hasGenerations ? null : this.#projection.find(key);
      if (item !== null && item.dot === undefined) continue; // This batch has written generation 0 anew.
      if (recorder.reclaim(key, expiring.fromMs, toMs)) expired.push(key);
      if (recorder.effects.bytes >= LIMITS.entryPayloadBytes) break;
    }
    return NOTHING;
  }
}

/** The applied state beneath the projection. Expired keys are absent from it. */
class AppliedKeys implements ProjectionBase {
  readonly closed = 0;
  readonly level = FORMAT_LEVEL;
  readonly revision = 0 as Revision;
  readonly timeMs: number;
  readonly elements: ProjectionBase['elements'] = {
    get: (record) => (record === NEXT_ID_KEY ? FIRST_STAGED_ID : this.#reader.elementsOf().get(record)),
    scan: (range, above) => this.#reader.elementsOf().scan(range, above),
  };
  readonly #reader: GroupReader;

  constructor(reader: GroupReader) {
    this.timeMs = reader.nowMs;
    this.#reader = reader;
  }

  get size(): number {
    return this.#reader.size;
  }

  useAt(key: KeyString): Item | null {
    return this.#reader.get(key) ?? null;
  }

  scanAt(options: ScanOptions, above: readonly Overlay<Item>[]): ScanPage {
    return scanAbove(this.#reader, options, above);
  }
}
