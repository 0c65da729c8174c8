/** Parses the arguments of WAIT and WAITAOF, which requests and scripts share. */
import { integerOf } from './arguments.js';
import type { Arguments } from './definition.js';
import { NOT_AN_INTEGER, type ErrorReply } from './replies.js';

/** The copies that a client waits for. */
export interface Acknowledgements {
  /** True if the replica's own copy must be durable. */
  readonly needsLocal: boolean;
  readonly replicas: bigint;
  /** Infinity for no timeout. */
  readonly timeoutMs: number;
}

function withTimeout(needsLocal: boolean, replicas: bigint, argument?: Uint8Array): Acknowledgements | ErrorReply {
  const timeout = integerOf(argument);
  if (timeout === null) return { error: 'ERR timeout is not an integer or out of range' };
  if (timeout < 0n) return { error: 'ERR timeout is negative' };
  return { needsLocal, replicas, timeoutMs: Number(timeout) || Infinity };
}

/** WAIT numreplicas timeout */
export function parseWait([count, timeout]: Arguments): Acknowledgements | ErrorReply {
  const replicas = integerOf(count);
  return replicas === null ? NOT_AN_INTEGER : withTimeout(false, replicas, timeout);
}

/** WAITAOF numlocal numreplicas timeout */
export function parseWaitAof([own, count, timeout]: Arguments): Acknowledgements | ErrorReply {
  const local = integerOf(own);
  if (local === null) return NOT_AN_INTEGER;
  if (local !== 0n && local !== 1n) return { error: 'ERR value is out of range, value must between 0 and 1' };
  const replicas = integerOf(count);
  if (replicas === null || replicas < 0n) return { error: 'ERR value is out of range, must be positive' };
  return withTimeout(local === 1n, replicas, timeout);
}
