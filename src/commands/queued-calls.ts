/**
 * TIME, PUBLISH and SPUBLISH as calls of a transaction that has data commands. They then run with those, and so take
 * their place in the partition's order.
 */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import type { CallRequest } from '../kv/types.js';
import { stringOf } from './arguments.js';
import type { Budget } from './budget.js';
import { countReceivers } from './script-channels.js';
import type { ScriptHost } from './script-server.js';
import { timeReply } from './script-time.js';
import type { Reply } from './types.js';

/** The call for TIME. Its argument is `ScriptCaller.toldUs`. */
export function timeCall(toldUs: number): CallRequest {
  return { name: 'time', args: [latin1ToBytes(String(toldUs))] };
}

/** Runs one of these calls, whose rights and sizes the client's replica has checked. Undefined for any other call. */
export function runQueuedCall({ args, name }: CallRequest, host: ScriptHost, budget: Budget): Reply | undefined {
  const [first, payload] = args;
  budget.chargeCall(args.length, 0);
  if (name === 'time') {
    const toldUs = Number(stringOf(first));
    return Number.isSafeInteger(toldUs) ? timeReply(host.time.read(toldUs)) : undefined;
  }
  if ((name !== 'publish' && name !== 'spublish') || payload === undefined) return undefined;
  const message = { kind: name === 'publish' ? 'channel' : 'shard', channel: stringOf(first), payload } as const;
  host.publish?.(message);
  return host.replica === undefined ? 0 : countReceivers(host.replica.subscriptions, message, budget);
}
