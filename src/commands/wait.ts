/**
 * The declaration of a blocking command. Its `run` never waits, and replies with a null if it finds nothing, which is
 * its behavior in MULTI and scripts. The waiting itself is in src/replica/streams/blocking.
 */
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import type { KeyString } from '../kv/types.js';
import { parseLongDouble } from './algorithms/long-double.js';
import { LLONG_MAX, stringOf } from './arguments.js';
import type { Arguments } from './definition.js';
import type { ErrorReply } from './replies.js';
import type { Transaction } from './transaction.js';

/** Describes what a call waits for. Returns null if the call never waits, or if its arguments are malformed. */
export type Blocks = (args: Arguments) => Wait | null;

export interface Wait {
  /** The longest wait in milliseconds; Infinity for none. */
  readonly timeoutMs: number;
  /** The most elements that the call takes from a supply; 0 for a call that only reads. */
  readonly demand: number;
  /** True if the command changes its keys even when it finds nothing, and so runs once before it waits. */
  readonly leavesTrace?: boolean;
  /** The awaited keys, in the order of the arguments. */
  readonly sources: readonly Source[];
  /** Joins the arguments of the sources, which may have been pinned, into those of a woken call on all keys. */
  joined(sources: readonly Source[]): Arguments;
}

/** One awaited key of a call. Its functions only read. */
export interface Source {
  readonly key: KeyString;
  /** The arguments of the same command for this key alone, which serve the call once it is woken. */
  readonly args: Arguments;
  /** Names the supply within the key. Calls with equal key and name share one `supply`, and queue for it. */
  readonly queue: string;
  /**
   * Counts the elements that such calls can get now. An estimate will do, if it is 0 exactly when they get nothing. An
   * error ends the calls that are already waiting. Throws WrongType for a key that fails a new call, but does not end
   * a waiting one.
   */
  supply(tx: Transaction): number | ErrorReply;
  /** Returns `args` with the references to the present state resolved, such as `$` of XREAD. */
  pin?(tx: Transaction): Arguments;
}

const NOT_A_TIMEOUT: ErrorReply = { error: 'ERR timeout is not a float or out of range' };
const NEGATIVE_TIMEOUT: ErrorReply = { error: 'ERR timeout is negative' };
const TIMEOUT_OUT_OF_RANGE: ErrorReply = { error: 'ERR timeout is out of range' };
/** Plain decimals of whole milliseconds, which need no long double. */
const PLAIN_SECONDS = /^\d{1,9}(?:\.\d{1,3})?$/;

/** Parses a timeout in seconds, and returns it in milliseconds, rounded up; Infinity for 0. */
export function timeoutOf(argument: Uint8Array | undefined, level = REDIS_7_4_LEVEL): number | ErrorReply {
  const text = stringOf(argument);
  if (PLAIN_SECONDS.test(text)) return Math.round(Number(text) * 1000) || Infinity;
  const seconds = parseLongDouble(text);
  if (seconds === null) return NOT_A_TIMEOUT;
  // Redis 7.0 converts to a 64-bit integer, which is negative after an overflow.
  const tooLong = level < REDIS_7_4_LEVEL ? NEGATIVE_TIMEOUT : TIMEOUT_OUT_OF_RANGE;
  if (seconds === 'infinite') return text.startsWith('-') ? NEGATIVE_TIMEOUT : tooLong;
  // A shift rounds down, so the negated shift rounds up.
  const ms = -((-seconds.mantissa * 1000n) << BigInt(seconds.exponent));
  if (ms < 0n) return NEGATIVE_TIMEOUT;
  if (ms > LLONG_MAX) return tooLong;
  return Number(ms) || Infinity;
}
