import type { Denial } from '../access/rights.js';
import type { ScriptCaller } from '../kv/script-caller.js';
import type { Reply } from './types.js';

/** The subscriptions of all replicas, as far as one of them knows. */
export interface KnownSubscriptions {
  /** `count` is the number of deliveries of a message, including those for patterns. */
  recipients(kind: 'channel' | 'shard', channel: string): { readonly count: number };
  subscribers(kind: 'channel' | 'shard', name: string): number;
  names(kind: 'channel' | 'shard'): Iterable<string>;
  size(kind: 'pattern'): number;
  /** The most steps that matching a channel name against all patterns takes. */
  matchSteps(channelBytes: number): number;
}

/** The facts that a script can read from the replica that runs it. No other replica repeats the run, so none has to agree. */
export interface ScriptReplica {
  readonly subscriptions: KnownSubscriptions;
  /** Runs a command about the server, such as COMMAND. Null while the replica does not serve the Redis protocol. */
  serverCommand: ((name: string, args: readonly Uint8Array[], caller: ScriptCaller) => Reply) | null;
  /** Records a denied command in ACL LOG. Absent while the replica does not serve the Redis protocol. */
  onDenied?: (denial: Denial, caller: ScriptCaller) => void;
}
