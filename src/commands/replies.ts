import type { Reply } from '../lua/reply.js';
import type { KvorumError } from '../base/errors/error.js';

export type ErrorReply = Extract<Reply, { readonly error: string }>;

export const OK: Reply = { status: 'OK' };
export const NULL_ARRAY: Reply = { nullArray: true };
export const SYNTAX_ERROR: ErrorReply = { error: 'ERR syntax error' };
export const NOT_AN_INTEGER: ErrorReply = { error: 'ERR value is not an integer or out of range' };
export const NOT_A_FLOAT: ErrorReply = { error: 'ERR value is not a valid float' };
export const NOT_IN_SCRIPTS: ErrorReply = { error: 'ERR This Redis command is not allowed from script' };
export const NO_SUCH_KEY: ErrorReply = { error: 'ERR no such key' };

/** The longest string of Redis, with its default proto-max-bulk-len. */
export const REDIS_STRING_BYTES = 512 * 1024 * 1024;

/** Describes a limit, given the option `limits.valueBytes`. */
type LimitReason = (valueBytes: number) => string;

const limitReasons = new WeakMap<ErrorReply, LimitReason>();
const sizeAdvice = new WeakMap<ErrorReply, string>();
const VALUE_ADVICE = 'Use a shorter value';
const SIZE_ADVICE: Readonly<Partial<Record<KvorumError['code'], string>>> = {
  empty_key: 'Use a key of at least one byte',
  key_too_large: 'Use a shorter key, such as a hash of this one',
};

/**
 * Creates the error for a limit that Redis lacks. Libraries do not expect it in the middle of a script or transaction,
 * so there it undoes the whole request (execute.ts). `reason` names the limit and its option.
 */
export function limitError(error: string, reason = error.slice(error.indexOf(' ') + 1)): ErrorReply {
  const reply = { error };
  limitReasons.set(reply, () => reason);
  return reply;
}

/** Creates the limit error for a key or value that cannot be stored. */
export function sizeLimitError({ code, message, spec }: KvorumError): ErrorReply {
  const reply = limitError(`${spec.resp} ${message}`);
  sizeAdvice.set(reply, SIZE_ADVICE[code] ?? VALUE_ADVICE);
  return reply;
}

/** The remedy for a limit on a single key or value, which smaller requests would meet too; undefined for other limits. */
export function sizeAdviceOf(reply: Reply): string | undefined {
  return isError(reply) ? sizeAdvice.get(reply) : undefined;
}

/** The reason of an error that `limitError` or `valueLimitError` has created; undefined for any other reply. */
export function limitReasonOf(reply: Reply, valueBytes: number): string | undefined {
  return isError(reply) ? limitReasons.get(reply)?.(valueBytes) : undefined;
}

/** The reason why a call cannot run in a script or transaction, and the remedy. */
export interface Unsupported {
  readonly reason: string;
  readonly advice: string;
}

const unsupported = new WeakMap<ErrorReply, Unsupported>();

/** Creates the error for a call that Redis would run. In a script or transaction, it undoes the whole request like a limit. */
export function unsupportedError(error: string, why: Unsupported): ErrorReply {
  const reply = { error };
  unsupported.set(reply, why);
  return reply;
}

/** The reason of an error that `unsupportedError` has created; undefined for any other reply. */
export function unsupportedOf(reply: Reply): Unsupported | undefined {
  return isError(reply) ? unsupported.get(reply) : undefined;
}

/** Creates Redis' error `error` for a value that `limits.valueBytes` alone refuses. */
export function valueLimitError(error: string): ErrorReply {
  const reply = { error };
  limitReasons.set(reply, (valueBytes) => `a value would exceed the limit of ${valueBytes} bytes (limits.valueBytes)`);
  sizeAdvice.set(reply, VALUE_ADVICE);
  return reply;
}

export const TOO_LONG_FOR_REDIS: ErrorReply = { error: 'ERR string exceeds maximum allowed size (proto-max-bulk-len)' };
export const TOO_LONG = valueLimitError(TOO_LONG_FOR_REDIS.error);

export function wrongArity(name: string): ErrorReply {
  return { error: `ERR wrong number of arguments for '${name}' command` };
}

export function invalidExpiry(name: string): ErrorReply {
  return { error: `ERR invalid expire time in '${name}' command` };
}

export const WRONG_TYPE: ErrorReply = { error: 'WRONGTYPE Operation against a key holding the wrong kind of value' };

/** Thrown by a transaction's accessors for a key of another type. `runCall` answers it with WRONG_TYPE. */
export class WrongType extends Error {}

/** Tells an error from any other reply, or from the result of a parser. */
export function isError(value: unknown): value is ErrorReply {
  return typeof value === 'object' && value !== null && 'error' in value;
}
