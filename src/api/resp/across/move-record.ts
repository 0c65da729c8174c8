/** The private keys of a MOVE between keyspaces (move.ts). Each keyspace has a record and a value, in the key's hash slot. */
import { Buffer } from 'node:buffer';
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { MOVE_PREFIX } from '../../../base/reserved-keys.js';
import { isError } from '../../../commands/replies.js';
import type { Guard, KeyString } from '../../../kv/types.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { stagingKey } from '../../../replica/routing/collection-load.js';
import { submitted } from '../keyspace-promises.js';

export const RECORD_PREFIX = `${MOVE_PREFIX}record:`;
const VALUE_PREFIX = `${MOVE_PREFIX}value:`;

const STATES = ['open', 'taken', 'refused'] as const;
export type State = (typeof STATES)[number];

/** One attempt to move a key. A record is the JSON array `[state, id, key, from, to, ...droppable]`. */
export interface Move {
  readonly id: number;
  readonly key: KeyString;
  readonly from: string;
  readonly to: string;
  /** Which of the two keyspaces an operator can drop. If a replica lacks any other, it lags or its topology differs. */
  readonly droppable: readonly string[];
}

/** Decodes a record; null if a client has stored something else under such a name. Throws SyntaxError. */
export function parseRecord(text: string): { readonly state: State; readonly move: Move } | null {
  const fields: unknown = JSON.parse(text);
  if (!Array.isArray(fields)) return null;
  const [stored, id, ...names] = fields as readonly unknown[];
  const state = STATES.find((each) => each === stored);
  if (state === undefined || typeof id !== 'number' || !names.every((name) => typeof name === 'string')) return null;
  const [key, from, to, ...droppable] = names;
  if (key === undefined || from === undefined || to === undefined) return null;
  return { state, move: { id, key, from, to, droppable } };
}

export function present(key: KeyString): Guard {
  return { key, condition: { kind: 'present' } };
}

export function absent(key: KeyString): Guard {
  return { key, condition: { kind: 'absent' } };
}

type Call = readonly [name: string, ...args: (KeyString | Uint8Array)[]];

/**
 * The source or the destination of a move. Every write is a compare-and-swap on the whole record, so a late or repeated
 * write has no effect, and a record that a client has forged reaches nothing in the other keyspace.
 */
export class MoveSide {
  readonly move: Move;
  readonly keyspace: Keyspace;
  readonly record: KeyString;
  /** The private name of the original in the source, and of the copy in the destination. */
  readonly value: KeyString;

  constructor(router: Router, keyspace: Keyspace, move: Move) {
    // An unwritten database will get the seed of the default keyspace.
    const hashSeed = (router.configOf(keyspace.name) ?? router.configOf(router.defaultKeyspace.name))?.hashSeed;
    this.move = move;
    this.keyspace = keyspace;
    this.record = stagingKey(move.key, move.id, hashSeed, RECORD_PREFIX);
    this.value = stagingKey(move.key, move.id, hashSeed, VALUE_PREFIX);
  }

  /** The guard for a state of the record. Null stands for no record. */
  guard(state: State | null): Guard {
    return state === null
      ? absent(this.record)
      : { key: this.record, condition: { kind: 'value', value: this.#encode(state) } };
  }

  /** Changes the record and runs `commands`, atomically. Returns false if the state is not `from`, or a guard fails. */
  async swap(
    from: State | null,
    to: State | null,
    guards: readonly Guard[] = [],
    ...commands: readonly Call[]
  ): Promise<boolean> {
    const change: Call = to === null ? ['del', this.record] : ['set', this.record, this.#encode(to)];
    const list = [...commands, change].map(([name, ...args]) => ({
      name,
      args: args.map((arg) => (typeof arg === 'string' ? latin1ToBytes(arg) : arg)),
    }));
    // The options of the topology do not bound the private keys.
    const calls = { list, keyBytes: LIMITS.keyBytesCeiling, valueBytes: LIMITS.valueBytesCeiling };
    const result = await submitted(this.keyspace, { operations: [], calls, guards: [this.guard(from), ...guards] });
    const failure = result.replies?.find(isError);
    if (failure !== undefined) throw new KvorumError('internal', failure.error);
    return result.held !== false;
  }

  /** Tests the state by a write, which a deposed leader cannot answer. */
  isIn(state: State | null): Promise<boolean> {
    return this.swap(state, state);
  }

  /** Deletes the value and the record. */
  discard(state: State): Promise<boolean> {
    return this.swap(state, null, [], ['del', this.value]);
  }

  /** Renames the value to the key if that name is free, and deletes the record. */
  publish(state: State): Promise<boolean> {
    const { key } = this.move;
    return this.swap(state, null, [present(this.value), absent(key)], ['rename', this.value, key]);
  }

  #encode(state: State): Uint8Array {
    const { droppable, from, id, key, to } = this.move;
    return Buffer.from(JSON.stringify([state, id, key, from, to, ...droppable]));
  }
}
