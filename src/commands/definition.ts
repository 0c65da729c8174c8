/**
 * A data command is defined once, as its metadata and a pure function on a transaction. Plain requests, MULTI and
 * scripts all run that function. CONTRIBUTING.md shows how to add a command.
 *
 * Invariant: a logged call replays to the same state in every later release. A new command therefore gets a new
 * feature level, and the effect of an existing one never changes at a released level.
 */
import type { Operation, OperationResult } from '../kv/types.js';
import type { Reply } from '../lua/reply.js';
import type { ArgumentList, Facts, Group } from './facts.js';
import { keySpecOf } from './key-positions.js';
import type { RangeReply } from './range-reply.js';
import type { ErrorReply } from './replies.js';
import { arityOf, valuePositionsOf, type Argument, type Positions } from './syntax.js';
import type { Transaction } from './transaction.js';
import type { Blocks } from './wait.js';

/** The arguments of a call, without the command name. */
export type Arguments = readonly Uint8Array[];

/** Runs a call whose arity has been checked. A call that returns an error must not have changed anything. */
export type Run = (tx: Transaction, args: Arguments) => Reply;

/** Runs a range read whose arity has been checked. */
export type ReadRange = (tx: Transaction, args: Arguments) => RangeReply | Reply;

/** The keyspace, as seen by the replica that received a request. */
export interface OperationContext {
  readonly hasLeader: boolean;
  /** True while a keyspace without a leader cannot tell the time, and converts a time to live later. */
  readonly awaitsClocks?: boolean;
  /** The replica's own clock in milliseconds since 1970. With a leader it only validates an expiry. */
  readonly nowMs: number;
}

/** A call expressed as operations, the log format of the HTTP API. Effect and reply must equal those of `run`. */
export interface OperationForm {
  /** The call's operations, applied atomically within a partition. If there are none, nothing is logged. */
  readonly operations: readonly Operation[];
  readonly reply: (results: readonly OperationResult[]) => Reply;
}

/** Translates a call to operations; null if this call has no such form. Arity and size limits have been checked. */
export type ToOperations = (args: Arguments, context: OperationContext) => OperationForm | ErrorReply | null;

/** The fields that the author of a command writes. */
export interface Definition extends Omit<Facts, 'arity' | 'keys' | 'group'> {
  /** The feature level from which the command exists in a group's log. */
  readonly level: number;
  readonly arguments: readonly Argument[];
  /** The command's group in COMMAND DOCS, if it differs from that of the defining file. */
  readonly group?: Group;
  /** Overrides the arity and the key positions derived from `arguments`. */
  readonly arity?: number;
  readonly keys?: Positions;
  /** Whether the command goes through the log. By default true for commands flagged `write`. */
  readonly writes?: boolean;
  /**
   * Whether the command may create its keys, so that size limits apply. By default true for commands flagged `denyoom`.
   */
  readonly creates?: boolean;
  /**
   * Marks a command that takes keys or elements out: `only` if it adds nothing, and `moves` if it puts them elsewhere. A
   * disk that refuses other writes still accepts these (removals.ts).
   */
  readonly removes?: 'only' | 'moves';
  /** True if the call writes and replies with the old value, which counts as a keyspace hit or miss. */
  readonly returnsOldValue?: (args: Arguments) => boolean;
  /**
   * Marks an expensive command, so that a pipeline of them is spread over turns: `value` copies or scans one whole
   * value, and `unbounded` is limited by the budget only.
   */
  readonly work?: 'value' | 'unbounded';
  /** Marks the calls that stage little more than their arguments, however large the stored values are (light.ts). */
  readonly isLight?: true | ((args: ArgumentList) => boolean);
  /** Describes what a call waits for when it is sent alone (wait.ts). */
  readonly blocks?: Blocks;
  /** True if the command derives key names from data, and so needs `Transaction.isPartition`. */
  readonly readsUndeclaredKeys?: boolean;
  readonly run: Run;
  /**
   * The form of a range read whose reply is only encoded, for a client or a peer. It must encode like that of `run`,
   * which transactions and scripts use, and whose charges are frozen.
   */
  readonly readRange?: ReadRange;
  /**
   * The form of a blind write, one whose effect does not depend on the stored value. It can be split across partitions
   * and is accepted by leaderless engines. A write without it needs a leader, and all its keys in one partition.
   */
  readonly toOperations?: ToOperations;
}

/** A definition with its derived fields. */
export interface CallSpec extends Facts, Omit<Definition, keyof Facts> {
  readonly arguments: readonly Argument[];
  readonly writes: boolean;
  readonly creates: boolean;
  /** The positions of the arguments that the command stores. */
  readonly values: Positions;
}

export function defineCommands(group: Group, definitions: readonly Definition[]): readonly CallSpec[] {
  return definitions.map((definition) => ({
    group,
    arity: arityOf(definition.arguments),
    ...keySpecOf(definition.arguments),
    values: valuePositionsOf(definition.arguments),
    writes: definition.flags.includes('write'),
    creates: definition.flags.includes('denyoom'),
    ...definition,
  }));
}
