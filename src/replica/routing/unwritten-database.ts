import { revision, type ReplicaId } from '../../base/brand.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { withCurrentCode } from '../../commands/function-calls.js';
import type { Libraries } from '../../commands/libraries.js';
import { putOperation } from '../../kv/batch-builder.js';
import { withTime } from '../../kv/batch-time.js';
import type { KvBase } from '../../kv/records.js';
import type { Command, KvReader, ValueRef } from '../../kv/types.js';
import { BatchBuilder, KvStateMachine } from '../../state-machine/index.js';
import type { ChangeFeed } from '../change-feed.js';
import type { Consistency, Keyspace, ReadWaiter, Unwritten, WriteWaiter } from '../router.js';

const NO_RECORDS: KvBase = { get: () => undefined, has: () => false, range: () => [] };

const NO_CHANGES: ChangeFeed = {
  first: revision(1),
  last: revision(0),
  at: () => [],
  causeOf: () => null,
  keepCauses: () => undefined,
  listen: () => () => undefined,
};

export interface UnwrittenDatabaseOptions extends Omit<Unwritten, 'empty'> {
  readonly name: string;
  readonly self: ReplicaId;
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
  readonly feed: ChangeFeed | undefined;
  readonly admin = null;
  readonly unwritten: Unwritten;
  defaultConsistency: Consistency;
  readonly #options: UnwrittenDatabaseOptions;

  constructor(options: UnwrittenDatabaseOptions) {
    const { like } = options;
    this.#options = options;
    this.unwritten = { database: options.database, like, empty: () => new UnwrittenDatabase(options) };
    this.name = options.name;
    this.engine = like.engine;
    this.can = like.can;
    this.limits = like.limits;
    this.leaderless = like.leaderless;
    this.defaultConsistency = like.defaultConsistency;
    this.feed = like.can.order ? NO_CHANGES : undefined;
  }

  put(key: ValueRef, value: ValueRef, waiter: WriteWaiter, token: number): void {
    this.submit({ operations: [putOperation(key, value)] }, waiter, token);
  }

  /** Runs a command that can only read or remove on an empty state machine, which gives it its usual replies. */
  submit(command: Command, waiter: WriteWaiter, token: number): void {
    const calls = command.calls && withCurrentCode(command.calls, () => this.#options.libraries());
    if (calls instanceof KvorumError) return waiter.onError(token, calls);
    const builder = new BatchBuilder();
    try {
      builder.addCommand(
        calls === undefined ? command : { ...command, calls: { ...calls, level: this.#options.level() } },
      );
    } catch (error) {
      return waiter.onError(token, toKvorumError(error));
    }
    const refuse = (): void => waiter.onError(token, new KvorumError('starting', `${this.name} is not created yet`));
    KvStateMachine.open(NO_RECORDS, null).applyBatch(withTime(builder.take(), Math.floor(this.#options.nowMs())), {
      onPut: refuse,
      onFailed: (_position, error) => waiter.onError(token, error),
      onResult: (_position, result) => (result.revision === 0 ? waiter.onResult(token, result) : refuse()),
    });
  }

  read(_consistency: Consistency, waiter: ReadWaiter, token: number): void {
    const reader: KvReader = {
      get: () => undefined,
      has: () => false,
      scan: () => ({ items: [], next: null }),
      size: 0,
      revision: revision(0),
      nowMs: Math.floor(this.#options.nowMs()),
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
