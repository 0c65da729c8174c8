import { Buffer } from 'node:buffer';
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { isUnmet } from '../../../commands/private-calls.js';
import { isError } from '../../../commands/replies.js';
import { PRIVATE_RECORDS_LEVEL } from '../../../kv/feature-level.js';
import type { KeyMove, State } from '../../../kv/move-record.js';
import type { CallRequest, Command, CommandResult, Guard, KeyString, KvReader } from '../../../kv/types.js';
import type { Keyspace, Router, WriteOptions } from '../../../replica/router.js';
import { stagingKey } from '../../../replica/routing/collection-load.js';
import { submitted } from '../keyspace-promises.js';

export function absent(key: KeyString): Guard {
  return { key, condition: { kind: 'absent' } };
}

export type Call = readonly [name: string, ...args: (KeyString | Uint8Array)[]];

export function requestOf([name, ...args]: Call): CallRequest {
  return { name, args: args.map((arg) => (typeof arg === 'string' ? latin1ToBytes(arg) : arg)) };
}

/** A command of internal calls, which the options of the topology do not bound. They need `level` at least. */
export function commandOf(calls: readonly Call[], level = PRIVATE_RECORDS_LEVEL): Command {
  const limits = { keyBytes: LIMITS.keyBytesCeiling, valueBytes: LIMITS.valueBytesCeiling };
  return { operations: [], calls: { list: calls.map(requestOf), ...limits, level } };
}

/**
 * The source or the destination of a move (move.ts), with a record and a value in the key's hash slot. Every write is a
 * compare-and-swap on the whole record, so a late or repeated write has no effect. Each resolves to false if it had none.
 */
export abstract class KeyMoveSide {
  readonly move: KeyMove;
  readonly keyspace: Keyspace;
  readonly record: string;
  /** The name of the original in the source, and of the copy in the destination. */
  readonly value: string;
  /** True if `record` and `value` name private records, and not keys. */
  abstract readonly isPrivate: boolean;
  readonly #options: WriteOptions | undefined;

  protected constructor(
    router: Router,
    keyspace: Keyspace,
    move: KeyMove,
    prefixes: Pick<KeyMoveSide, 'record' | 'value'>,
  ) {
    // An unwritten database will get the seed of the default keyspace.
    const hashSeed = (router.configOf(keyspace.name) ?? router.configOf(router.defaultKeyspace.name))?.hashSeed;
    const suffix = stagingKey(move.key, move.id, hashSeed, '');
    // As in Redis, `maxmemory` does not stop a move, although a holder of 0.6 would apply it. The destination's own bound does.
    this.#options = router.accounts.of(keyspace.name).bound?.isSoft === true ? { ignoresBound: true } : undefined;
    this.move = move;
    this.keyspace = keyspace;
    this.record = prefixes.record + suffix;
    this.value = prefixes.value + suffix;
  }

  /** Changes the state of the record. Null stands for no record. */
  abstract swap(from: State | null, to: State | null): Promise<boolean>;
  /** Submits the write that completes the copy, if the record is open and the key absent. */
  abstract store(command: Command): Promise<CommandResult>;
  /** Turns the key into the value, and the open record into `taken`. */
  abstract take(isUnchanged: Guard): Promise<boolean>;
  /** Deletes the value and the record. */
  abstract discard(state: State): Promise<boolean>;
  /** Turns a live value into the key if that name is free, and deletes the record. */
  abstract publish(state: State): Promise<boolean>;
  /** Deletes a live copy, and turns the open record into `refused`. */
  abstract refuse(): Promise<boolean>;
  /** Deletes a refused record whose value has expired. */
  abstract discardExpired(): Promise<boolean>;
  abstract hasValue(reader: KvReader): boolean;

  /** Opens the record of the source, unless a backup has paused moves (move-pause.ts). */
  begin(): Promise<boolean> {
    return this.swap(null, 'open');
  }

  /** Tests the state by a write, which a deposed leader cannot answer. */
  isIn(state: State | null): Promise<boolean> {
    return this.swap(state, state);
  }

  submit(command: Command): Promise<CommandResult> {
    return submitted(this.keyspace, command, this.#options);
  }

  protected async run(guards: readonly Guard[], calls: readonly Call[]): Promise<boolean> {
    const result = await this.submit({
      ...commandOf(calls, this.isPrivate ? PRIVATE_RECORDS_LEVEL : 0),
      ...(guards.length > 0 && { guards }),
    });
    const failure = result.replies?.find(isError);
    if (failure !== undefined && !isUnmet(failure)) throw new KvorumError('internal', failure.error);
    return result.held !== false && failure === undefined;
  }

  protected encode(state: State): Uint8Array {
    const { droppable, from, id, key, to } = this.move;
    return Buffer.from(JSON.stringify([state, id, key, from, to, ...droppable]));
  }
}
