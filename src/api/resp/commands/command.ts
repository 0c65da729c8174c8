// The kinds of commands that the dispatcher runs. Data commands get their kind from calls.ts; server commands implement
// one directly.

import type { CommandFlag, Description } from '../../../commands/facts.js';
import type { SizeLimits } from '../../../commands/table.js';
import type {
  CallRequest,
  Command,
  CommandResult,
  KeyString,
  KvReader,
  Operation,
  ScanOptions,
} from '../../../kv/types.js';
import type { Keyspace } from '../../../replica/router.js';
import type { EngineNeed } from '../../leaderless.js';
import type { Client } from '../client.js';
import type { CommandMetadata } from '../metadata.js';
import type { Refusal } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';

export type { CommandFlag };

/** The flags of commands that open, authenticate, reset or close a connection. */
export const SESSION_FLAGS: readonly CommandFlag[] = ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'];

/** The fields that all kinds of commands share. */
export interface CommandFacts extends CommandMetadata {
  /** The subcommands of a container such as CLIENT. */
  readonly subcommands?: readonly Subcommand[];
  /**
   * Called once before the request is run or queued. The connection is held until the promise resolves; it never
   * rejects. Null: the request need not wait.
   */
  before?(client: Client, request: Request): Promise<void> | null;
  /** Returns the reason why the command is not available to the client, with which MULTI refuses to queue it. */
  unavailable?(client: Client, request: Request): Refusal | null;
}

/** A subcommand such as CLIENT ID. Its arity counts both words. */
export interface Subcommand extends Description {
  /** The HELP text that follows the name: the arguments, then the description. */
  readonly help: readonly [usage: string, ...text: string[]];
  run(client: Client, request: Request, out: ReplyWriter): void;
}

/**
 * A command that uses no keyspace. A `barrier` runs only after all earlier commands of its connection were answered,
 * and the blocked clients that those have woken.
 */
export interface LocalCommand extends CommandFacts {
  readonly kind: 'local' | 'barrier';
  /** The command replies with pub/sub messages, which are sent even after CLIENT REPLY OFF. */
  readonly sendsMessages?: boolean;
  /** The command waits for woken clients like a barrier, because it shows their state or leaves their keyspace. */
  readonly followsWakeUps?: boolean;
  run(client: Client, request: Request, out: ReplyWriter): void;
  /** Replaces `run` of a barrier outside transactions, where the reply may wait for other replicas. */
  readonly runLater?: LaterCommand['run'];
  /** Returns the read command that replaces a subcommand which reads the keyspace. */
  readFor?(request: Request): AnyReadCommand | undefined;
  /** Returns the command that replaces, outside a transaction, a request whose reply depends on other replicas. */
  laterFor?(client: Client, request: Request): LaterCommand | null;
}

/**
 * A command that reads a keyspace. `look` does the read, and `answer` may run later, when the socket has room. The
 * result of `look` may therefore hold items, but not the reader.
 */
export interface ReadCommand<State, Found> extends CommandFacts {
  readonly kind: 'read';
  prepare(request: Request, client: Client): State | Refusal;
  /** Returns a replacement if one read cannot answer the request, as in a keyspace that is too large to read in one turn. */
  inSteps?(client: Client, request: Request): LaterCommand | null;
  /** The call to run on a replica that holds the partition. Its reply replaces the result of `look`. */
  call?(state: State): CallRequest | undefined;
  /** The keys that `look` reads, for a read that is repeated when its request is gone. Required if it has any. */
  keysIn?(state: State): readonly KeyString[];
  /** The keys of a transaction that runs as this read. Its request, EXEC, names none. */
  readonly queuedKeys?: readonly KeyString[];
  /** The key range that `look` scans, if any. */
  range?(state: State): ScanOptions;
  look(reader: KvReader, state: State): Found;
  answer(out: ReplyWriter, found: Found): void;
}

export interface WritePlan {
  /** The operations of one atomic write. If there are none and no `command`, nothing is logged. */
  readonly operations: readonly Operation[];
  /** A command with calls or guards, which is submitted instead of `operations`. */
  readonly command?: Command;
  /** The capability that the write needs of a leaderless keyspace, where the operations alone do not show it. */
  readonly need?: EngineNeed | undefined;
  /** The key whose old value is the reply, which counts as a keyspace hit or miss. */
  readonly oldValueKey?: string | undefined;
  readonly answer: (out: ReplyWriter, result: CommandResult) => void;
}

/** The part of a plan that is kept until its reply. */
export interface PendingPlan extends Pick<WritePlan, 'answer' | 'oldValueKey'> {
  /** The command until its result, in case a rewind refuses it. A light call has none, and is parsed again. */
  submitted?: Command | null;
}

export interface WriteCommand extends CommandFacts {
  readonly kind: 'write';
  /** Returns a replacement if the request spans several keyspaces. */
  across?(client: Client, request: Request): LaterCommand | null;
  /** Returns false if the command must wait for some of the connection's `pending` replies. */
  isReady?(client: Client, pending: number): boolean;
  /** True if the request is a light call (commands/light.ts) within all limits, which needs no plan where there is a leader. */
  isLightCall?(request: Request, limits: SizeLimits, client: Client): boolean;
  plan(request: Request, limits: SizeLimits, keyspace: Keyspace, client: Client): WritePlan | Refusal;
}

/** A condition that is polled until it holds or times out. Later commands of the connection wait. */
export interface Waiting {
  readonly timeoutMs: number;
  /** Returns the reply, or null while the condition does not hold. The `last` poll must return a reply. */
  poll(last: boolean): ((out: ReplyWriter) => void) | null;
}

export interface WaitCommand extends CommandFacts {
  readonly kind: 'wait';
  /** Returns the read command that replaces a subcommand which reads the keyspace. */
  readFor?(request: Request): AnyReadCommand | undefined;
  prepare(request: Request, client: Client): Waiting | Refusal;
}

/** A function that writes a reply. */
export type Answer = (out: ReplyWriter) => void;

/**
 * An asynchronous command. It starts when all earlier commands were answered, and holds the connection until it ends.
 */
export interface LaterCommand extends CommandFacts {
  readonly kind: 'later';
  /** True for a read that may run beside the next requests of this kind. Data commands wait for all of them. */
  readonly overlaps?: boolean;
  /** `request` is valid only until `run` returns. A rejected promise becomes an error reply. */
  run(client: Client, request: Request): Answer | Promise<Answer>;
}

/** A read command with its type parameters erased. */
export type AnyReadCommand = ReadCommand<unknown, unknown>;
export type RespCommand = LocalCommand | LaterCommand | AnyReadCommand | WriteCommand | WaitCommand;

/** Erases the type parameters. This is safe because `State` and `Found` only return to the command that made them. */
export function readCommand<State, Found>(command: ReadCommand<State, Found>): AnyReadCommand {
  return command;
}
