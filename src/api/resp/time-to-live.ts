import { SET } from './commands/calls.js';
import type { RespCommand } from './commands/command.js';
import type { Request } from './request.js';

/** The most digits of a time to live on the hot path: in milliseconds, and added to the time, it stays a safe integer. */
const TTL_DIGITS_MAX = 12;

/**
 * The milliseconds of SETEX, PSETEX, or a SET whose only option is EX or PX. Returns 0 for any other request, including
 * an invalid one, which is left to the command's definition.
 */
export function timeToLiveOf(command: RespCommand, request: Request): number {
  if (command === SET) {
    if (request.count !== 5) return 0;
    return positiveAt(request, 4) * (request.is(3, 'ex') ? 1000 : Number(request.is(3, 'px')));
  }
  if (command.name === 'setex') return positiveAt(request, 2) * 1000;
  return command.name === 'psetex' ? positiveAt(request, 2) : 0;
}

/** Parses a short positive decimal without a leading zero; 0 for anything else. */
function positiveAt(request: Request, at: number): number {
  if (request.byteLength(at) > TTL_DIGITS_MAX) return 0;
  let number = 0;
  for (let index = request.start(at), end = request.end(at); index < end; index++) {
    const digit = (request.buffer[index] as number) - 48;
    number = number * 10 + digit;
    if (digit < 0 || digit > 9 || number === 0) return 0;
  }
  return number;
}
