import type { ErrorReply } from './replies.js';

/** The error for a command of Redis that Kvorum refuses by name. */
export function notOffered(name: string, reason: string): ErrorReply {
  return { error: `ERR ${name.toUpperCase()} is not offered: ${reason}` };
}
