import { Buffer } from 'node:buffer';
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import type { Author } from '../../../base/author.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { isUnmet } from '../../../commands/private-calls.js';
import { isError } from '../../../commands/replies.js';
import { PRIVATE_RECORDS_LEVEL } from '../../../kv/feature-level.js';
import type { KeyMove, State } from '../../../kv/move-record.js';
import type { CallRequest, Command, CommandResult, Guard, KeyString, KvReader } from '../../../kv/types.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { stagingKey } from '../../../replica/routing/collection-load.js';
import { submitted } from '../keyspace-promises.js';

/** The guard that `key` does not exist. */
export function absent(key: KeyString): Guard {
  return { key, condition: { kind: 'absent' } };
}

/** An internal command with its arguments, such as `['private.del', name]`. */
export type Call = readonly [name: string, ...args: (KeyString | Uint8Array)[]];

export function requestOf([name, ...args]: Call): CallRequest {
  return { name, args: args.map((arg) => (typeof arg === 'string' ? latin1ToBytes(arg) : arg)) };
}

/**
 * One atomic log command of internal calls. The topology's limits on keys and values
 * do not apply, since the calls handle data that was accepted before.
 */
export function commandOf(calls: readonly Call[]): Command {
  const limits = { keyBytes: LIMITS.keyBytesCeiling, valueBytes: LIMITS.valueBytesCeiling };
  return { operations: [], calls: { list: calls.map(requestOf), ...limits, level: PRIVATE_RECORDS_LEVEL } };
}

/**
 * The source or the destination keyspace of one MOVE. The two have independent logs, so move.ts runs a protocol of six steps
 * between them, and this class has the writes of one side. A side stores two things, both in the hash slot of the key:
 *
 * - the **value**, hidden from clients: the original in the source, and the copy in the destination;
 * - the **record**, whose state is `open` (the move has begun), `taken` (the source has hidden the original) or `refused`
 *   (a client has created the key in the destination meanwhile).
 *
 * Any replica may finish an abandoned move, so every write is a compare-and-swap on the whole record, and a late or repeated
 * write has no effect. A write resolves to false if it had none.
 *
 * PrivateSide stores both as private records. legacy/key-side.ts only finishes the moves of old entries, which used ordinary keys.
 */
export abstract class KeyMoveSide {
  readonly move: KeyMove;
  readonly keyspace: Keyspace;
  /** The name under which the record is stored. */
  readonly record: string;
  /** The name under which the value is stored. */
  readonly value: string;
  /** The client of the MOVE; absent if a sweep finishes it. */
  author: Author | undefined;

  protected constructor(
    router: Router,
    keyspace: Keyspace,
    move: KeyMove,
    prefixes: Pick<KeyMoveSide, 'record' | 'value'>,
  ) {
    // A Redis database has no keyspace before its first write, and will then get the hash seed of the default keyspace.
    const hashSeed = (router.configOf(keyspace.name) ?? router.configOf(router.defaultKeyspace.name))?.hashSeed;
    const suffix = stagingKey(move.key, move.id, hashSeed, '');
    this.move = move;
    this.keyspace = keyspace;
    this.record = prefixes.record + suffix;
    this.value = prefixes.value + suffix;
  }

  /** Changes the state of the record. Null stands for no record. */
  abstract swap(from: State | null, to: State | null): Promise<boolean>;
  /** Deletes the value and the record, if that is in `state`: step 6 at the source, and the cleanup of a failed move. */
  abstract discard(state: State): Promise<boolean>;
  /** Turns an unexpired value into the key if that name is free, and deletes the record: step 5, or the undoing of step 4. */
  abstract publish(state: State): Promise<boolean>;
  /** Destination: deletes an unexpired copy, and turns the open record into `refused`. */
  abstract refuse(): Promise<boolean>;
  /** Source: deletes a refused record whose value has expired. */
  abstract discardExpired(): Promise<boolean>;
  abstract hasValue(reader: KvReader): boolean;

  /** Tests the record's state by a write, since a deposed leader could answer a read from a stale copy. */
  isIn(state: State | null): Promise<boolean> {
    return this.swap(state, state);
  }

  submit(command: Command): Promise<CommandResult> {
    return submitted(this.keyspace, command, undefined, this.author);
  }

  /** Runs the calls in one log entry. Resolves to false if a guard or the condition of a call is not met. */
  protected async run(guards: readonly Guard[], calls: readonly Call[]): Promise<boolean> {
    const result = await this.submit({
      ...commandOf(calls),
      ...(guards.length > 0 && { guards }),
    });
    const failure = result.replies?.find(isError);
    if (failure !== undefined && !isUnmet(failure)) throw new KvorumError('internal', failure.error);
    return result.held !== false && failure === undefined;
  }

  /** The bytes of the record in `state`, as `parseRecord` reads them. */
  protected encode(state: State): Uint8Array {
    const { droppable, from, id, key, to } = this.move;
    return Buffer.from(JSON.stringify([state, id, key, from, to, ...droppable]));
  }
}
