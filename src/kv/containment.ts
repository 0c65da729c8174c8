import { InvariantViolation } from '../base/assert.js';
import { isError } from '../base/errors/is-error.js';
import { ScriptAborted } from '../lua/index.js';

/**
 * A command that has failed in the same way on every replica. Commands are pure functions of their input and the keys,
 * so an exception is of one of two kinds:
 *
 * - Deterministic: it comes from the command's own code, and recurs on every replica and at every replay. The command
 *   ends with an error reply.
 * - Local: it comes from this machine (allocation, stack, disk, checkpoint). Other replicas apply the command, and an
 *   error reply would make this one diverge, so the exception stops the replica.
 *
 * An exception of unknown kind counts as local.
 */
export class CommandFailure {
  /** The command's error reply, as an error line of the Redis protocol. */
  readonly error: string;

  constructor(error: string) {
    this.error = error;
  }
}

/** Thrown to end a command on every replica alike. The message is an error line of the Redis protocol. */
export class CommandAborted extends Error {}

/** Runs the staging part of a command. After a CommandFailure the caller discards what was staged. */
export function contained<T>(stage: () => T): T | CommandFailure {
  try {
    return stage();
  } catch (error) {
    return failureOf(error);
  }
}

/** Converts a command's deterministic exception to a failure, and rethrows a local one. */
export function failureOf(error: unknown): CommandFailure {
  if (error instanceof ScriptAborted || error instanceof CommandAborted) return new CommandFailure(error.message);
  if (!isError(error) || localErrors.has(error) || !isDeterministic(error)) throw error;
  return new CommandFailure(`ERR A bug in Kvorum ended the command. Its changes are undone: ${error.message}`);
}

const localErrors = new WeakSet<Error>();

/** Marks an exception from reading the stored state as local: layers and caches differ between replicas. */
export function localError(error: unknown): unknown {
  if (isError(error)) localErrors.add(error);
  return error;
}

/**
 * Matches the RangeError and SyntaxError messages that are deterministic. V8 uses the same classes for exhausted memory
 * and stack.
 */
const WRONG_ARGUMENT =
  /is out of range|(?:outside|out of) (?:the |buffer )?bounds|BigInt because|to a BigInt|Invalid (?:DataView|code point|count)|Division by zero/;

function isDeterministic(error: Error): boolean {
  const is = (kind: new () => Error): boolean => isError(error, kind);
  if (error instanceof InvariantViolation || is(TypeError)) return true;
  return (is(RangeError) || is(SyntaxError)) && WRONG_ARGUMENT.test(error.message);
}
