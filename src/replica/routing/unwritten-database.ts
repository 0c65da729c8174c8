import { revision, type ReplicaId } from '../../base/brand.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { withCurrentCode } from '../../commands/function-calls.js';
import type { Libraries } from '../../commands/libraries.js';
import { putOperation } from '../../kv/batch-builder.js';
import { withTime } from '../../kv/batch-time.js';
import type { KvBase } from '../../kv/records.js';
import type { Command, CommandResult, KvReader, ValueRef } from '../../kv/types.js';
import { BatchBuilder, KvStateMachine } from '../../state-machine/index.js';
import type { ChangeFeed } from '../change-feed.js';
import type { Consistency, Keyspace, ReadWaiter, Unwritten, WriteWaiter } from '../router.js';
import { limitsOfReads } from '../../commands/read.js';
import { emptyCommand } from '../groups/execution/effects.js';
import { Projection } from '../groups/execution/projection.js';
import type { FairShare } from '../fair-share.js';
import { keptCommand } from './kept-command.js';
import type { ScriptReplica } from '../../commands/script-replica.js';

const NO_RECORDS: KvBase = { get: () => undefined, has: () => false, range: () => [] };

const NO_CHANGES: ChangeFeed = {
  first: revision(1),
  last: revision(0),
  at: () => [],
  causeOf: () => null,
  listen: () => () => undefined,
};

export interface UnwrittenDatabaseOptions extends Omit<Unwritten, 'empty'> {
  readonly name: string;
  readonly self: ReplicaId;
  /** Without it, every command runs at once. */
  readonly share: FairShare | undefined;
  readonly keepAlive: () => void;
  readonly scriptReplica?: ScriptReplica | undefined;
  level(): number;
  nowMs(): number;
  /** The function libraries that this replica has applied. */
  libraries(): Libraries;
}

/**
 * An undeclared database before its first write: an empty state without a group. It consults no quorum, so the client
 * protocols call `DatabaseControl.confirm` before a read, and `create` before a write that can add a key.
 */
export class UnwrittenDatabase implements Keyspace {
  readonly name: string;
  readonly engine: Keyspace['engine'];
  readonly can: Keyspace['can'];
  readonly limits: Keyspace['limits'];
  readonly leaderless: Keyspace['leaderless'];
  readonly feed = NO_CHANGES;
  readonly admin = null;
  readonly unwritten: Unwritten;
  defaultConsistency: Consistency;
  readonly #options: UnwrittenDatabaseOptions;

  constructor(options: UnwrittenDatabaseOptions) {
    const { like } = options;
    this.#options = options;
    this.unwritten = {
      database: options.database,
      like,
      empty: () => new UnwrittenDatabase({ ...options, share: undefined }),
    };
    this.name = options.name;
    this.engine = like.engine;
    this.can = like.can;
    this.limits = like.limits;
    this.leaderless = like.leaderless;
    this.defaultConsistency = like.defaultConsistency;
  }

  put(key: ValueRef, value: ValueRef, waiter: WriteWaiter, token: number): void {
    this.submit({ operations: [putOperation(key, value)] }, waiter, token);
  }

  /** Runs a command that can only read or remove on an empty state, which gives it its usual replies. */
  submit(command: Command, waiter: WriteWaiter, token: number): void {
    const { share } = this.#options;
    const kind = 'unwritten';
    if (command.calls !== undefined && share?.admits(kind) === false) {
      const kept = keptCommand(command);
      return share.wait(kind, () => this.submit(kept, waiter, token));
    }
    const result = share === undefined ? this.#run(command) : share.run(kind, () => this.#run(command));
    if (result instanceof KvorumError) waiter.onError(token, result);
    else waiter.onResult(token, result);
  }

  /** As at a leader, calls run under a budget, and the rest of the command is applied. */
  #run(command: Command): CommandResult | KvorumError {
    const options = this.#options;
    const nowMs = Math.floor(options.nowMs());
    const kv = KvStateMachine.open(NO_RECORDS, null);
    if (command.calls === undefined) return this.#apply(kv, command, nowMs);
    const calls = withCurrentCode({ ...command.calls, level: options.level() }, () => options.libraries());
    if (calls instanceof KvorumError) return calls;
    const { calls: _calls, ...rest } = command;
    const result = this.#apply(kv, { ...emptyCommand(calls), ...rest }, nowMs);
    if (result instanceof KvorumError || result.held === false) return result;
    const projection = new Projection(kv.projectionBase, options.keepAlive);
    projection.begin(nowMs);
    const { replies, tx } = projection.stage(calls, limitsOfReads(), undefined, { replica: options.scriptReplica });
    if (tx.changes.size + tx.privateChanges.length > 0) return this.#notCreated();
    return { ...result, replies, ...(tx.published.length > 0 && { published: tx.published }) };
  }

  #apply(kv: KvStateMachine, command: Command, nowMs: number): CommandResult | KvorumError {
    const builder = new BatchBuilder();
    try {
      builder.addCommand(command);
    } catch (error) {
      return toKvorumError(error);
    }
    let outcome: CommandResult | KvorumError | undefined;
    kv.applyBatch(withTime(builder.take(), nowMs), {
      onPut: () => undefined,
      onFailed: (_position, error) => void (outcome = error),
      onResult: (_position, result) => void (outcome = result.revision === 0 ? result : undefined),
    });
    return outcome ?? this.#notCreated();
  }

  #notCreated(): KvorumError {
    return new KvorumError('starting', `${this.name} is not created yet`);
  }

  read(_consistency: Consistency, waiter: ReadWaiter, token: number): void {
    const reader: KvReader = {
      get: () => undefined,
      has: () => false,
      scan: () => ({ items: [], next: null }),
      size: 0,
      revision: revision(0),
      nowMs: Math.floor(this.#options.nowMs()),
      onProgress: this.#options.keepAlive,
    };
    waiter.onReadable(token, reader);
  }

  readInOrder(): boolean {
    return false;
  }

  /** The leader that the database will have. With partitions every replica takes its requests. */
  leader(): ReturnType<Keyspace['leader']> {
    const { like, self } = this.#options;
    return like.partitions === undefined || !like.can.order ? like.leader() : { id: self, http: null, isSelf: true };
  }
}
