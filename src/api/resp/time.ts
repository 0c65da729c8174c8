/** TIME as a connection is told it: never earlier than before, whether the command or a script has told it. */
import type { CommandResult } from '../../kv/types.js';
import { AGREE_MS } from '../../replica/groups/common/agreed-time.js';
import type { Client } from './client.js';

/** The cluster time in microseconds since 1970, or a later time if the client was told one. */
export function readTime({ server, time }: Pick<Client, 'server' | 'time'>): number {
  const nowMs = server.router.nowMs();
  // After the cluster time has corrected a wrong clock, only the connections that have seen that clock stay ahead.
  if (server.time.lastUs > (nowMs + AGREE_MS) * 1000) server.time.lastUs = 0;
  const sharedUs = server.time.read(nowMs);
  if (sharedUs <= time.lastUs) return time.read(0);
  time.raise(sharedUs);
  return sharedUs;
}

/** Notes the TIME that a request of `callCount` calls has seen (`StagedCalls.replies`). */
export function noteTime({ time }: Pick<Client, 'time'>, { replies = [] }: CommandResult, callCount: number): void {
  for (let at = callCount; at < replies.length; at++) {
    const reply = replies[at];
    if (typeof reply === 'number') time.raise(reply);
  }
}
