// Only its run shows whether a script flushes, and only the caller's replica knows whom to name in the audit log. The
// replica that runs the script therefore appends a report to the replies.

import { FLUSHES } from '../access/denied-commands.js';
import type { Reply } from './types.js';

export function flushReport(command: string): Reply {
  return { status: command };
}

/** The flush command that a script among `callCount` calls has run; null if there is none. */
export function flushReportedIn(replies: readonly Reply[], callCount: number): string | null {
  const last = replies.length > callCount ? replies.at(-1) : null;
  if (typeof last !== 'object' || last === null || !('status' in last)) return null;
  return FLUSHES.includes(last.status) ? last.status : null;
}
