import { heapLimitBytes } from '../../../base/heap-limit.js';

/** Limits on the subscriptions of a replica's own clients; those of all its peers together may cost as much again. */
export interface SubscriptionLimits {
  /** The heap memory of subscriptions, in bytes. */
  readonly subscriptionBytes: number;
  /** The summed weight of all patterns, bounded because every message is matched against every pattern. */
  readonly patternWeight: number;
}

export const SUBSCRIPTION_LIMITS: SubscriptionLimits = {
  subscriptionBytes: Math.floor(heapLimitBytes() / 16),
  patternWeight: 65_536,
};

/**
 * Maximum steps of pattern matching for one command or message, some tens of milliseconds. With all the patterns that
 * the limits allow, this suffices for a channel name of 2 KiB.
 */
export const MATCH_STEPS_MAX = 2 ** 24;

/** Heap bytes of a name in the tables of a replica, and of one client's subscription to it, beside the name itself. */
const NAME_BYTES = 600;
const SUBSCRIBER_BYTES = 80;
/**
 * A glob matcher (base/glob.ts) needs one step per byte of input, and one table, per CHARS_PER_STEP pattern characters.
 */
const CHARS_PER_STEP = 32;
const TABLE_BYTES = 1024;
/** The cost of a glob matcher relative to a prefix comparison, for a typical channel name. */
const MATCHER_WEIGHT = 16;

/** The prefix of a pattern that has a final `*` and no other special character; null for other patterns. */
export function plainPrefix(pattern: string): string | null {
  return pattern.search(/[*?[\\]/) === pattern.length - 1 && pattern.endsWith('*') ? pattern.slice(0, -1) : null;
}

/** The maximum matching steps per byte of a channel name; 0 for a plain prefix, which needs no matcher. */
export function stepsPerByte(pattern: string): number {
  return plainPrefix(pattern) === null ? Math.floor(pattern.length / CHARS_PER_STEP) + 1 : 0;
}

/** The cost that the first subscriber of a name adds to a replica. */
export function costOfName(name: string, isPattern: boolean): SubscriptionLimits {
  const steps = isPattern ? stepsPerByte(name) : 0;
  return {
    subscriptionBytes: NAME_BYTES + name.length + steps * TABLE_BYTES,
    patternWeight: isPattern ? Math.max(1, steps * MATCHER_WEIGHT) : 0,
  };
}

/** The bytes that each subscriber of a name adds. */
export function subscriberBytes(name: string): number {
  return SUBSCRIBER_BYTES + name.length;
}
