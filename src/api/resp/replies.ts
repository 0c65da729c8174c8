import type { KvorumError } from '../../base/errors/error.js';
import type { ExceededShare } from '../../base/shares.js';
import type { ErrorReply } from '../../commands/replies.js';

/** An immediate error reply to a request. `message` starts with its prefix, such as `ERR`. */
export class Refusal {
  readonly message: string;
  /** The error code under which metrics count the refusal. */
  readonly code: string;

  constructor(message: string, code = 'bad_request') {
    this.message = message;
    this.code = code;
  }

  static of(error: KvorumError): Refusal {
    return new Refusal(errorLine(error), error.code);
  }

  static ofReply({ error }: ErrorReply): Refusal {
    return error === NOT_AN_INTEGER.message ? NOT_AN_INTEGER : new Refusal(error);
  }
}

/**
 * Formats a catalogue error as a Redis error line, whose prefix clients branch on. `unsupported_by_engine` is included
 * as a word, because it is not a mistake in the request.
 */
export function errorLine(error: KvorumError): string {
  const code = error.code === 'unsupported_by_engine' ? ` ${error.code}` : '';
  return `${error.spec.resp}${code} ${error.message}`;
}

export const SYNTAX_ERROR = new Refusal('ERR syntax error');
export const NOT_AN_INTEGER = new Refusal('ERR value is not an integer or out of range', 'not_an_integer');

export function wrongArity(name: string): Refusal {
  return new Refusal(`ERR wrong number of arguments for '${name}' command`);
}

/** Refuses a request that would exceed a shared limit. `what` is a plural noun, for example `subscriptions`. */
export function overShare(what: string, { limit, of }: ExceededShare, unit = 'bytes of memory'): Refusal {
  const whose = of === 'user' ? 'user or address' : of;
  return new Refusal(`ERR The ${what} of this ${whose} would take up more than ${limit} ${unit}`, 'request_too_large');
}

/** Refuses a request that exceeds a limit that Redis lacks. `reason` names the limit, and its option if it has one. */
export function tooLarge(reason: string): Refusal {
  return new Refusal(`ERR Request too large: ${reason}`, 'request_too_large');
}
