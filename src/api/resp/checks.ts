import { LIMITS } from '../../base/limits.js';
import { isScript } from '../../commands/scripts.js';
import { CALLS, keySizeError, valueSizeError, type SizeLimits } from '../../commands/table.js';
import { LOOKUPS_MAX } from './limits.js';
import type { CommandMetadata } from './metadata.js';
import { Refusal, tooLarge } from './replies.js';
import type { Request } from './request.js';

/** Refuses argument `at` if it cannot be the key of a write. */
export function checkKey(request: Request, at: number, limits: SizeLimits): Refusal | null {
  const error = keySizeError(request.byteLength(at), limits);
  return error && Refusal.of(error);
}

/** Refuses argument `at` if it is too long to be stored. */
export function checkValue(request: Request, at: number, limits: SizeLimits): Refusal | null {
  const error = valueSizeError(request.byteLength(at), limits);
  return error && Refusal.of(error);
}

/** Bounds the arguments of a subcommand that looks up each of its arguments. */
export function checkLookups(request: Request): Refusal | null {
  if (request.count - 2 <= LOOKUPS_MAX) return null;
  return new Refusal(`ERR At most ${LOOKUPS_MAX} names can be looked up at once`, 'too_many_operations');
}

/** Refuses more than LIMITS.unmeteredArguments arguments, except for the commands whose work a budget meters. */
export function tooManyArguments(command: CommandMetadata, count: number): Refusal | null {
  if (count <= LIMITS.unmeteredArguments) return null;
  const { name } = command;
  const reason = `it has ${count} arguments, the limit is ${LIMITS.unmeteredArguments}`;
  const isMetered = CALLS.has(name) || (isScript(name) && name !== 'script');
  return isMetered ? null : tooLarge(`${reason} for ${name.toUpperCase()}`);
}
