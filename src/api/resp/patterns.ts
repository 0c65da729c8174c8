import { MATCH_STEPS_MAX, stepsPerByte } from '../../replica/streams/pubsub/costs.js';
import type { Client } from './client.js';
import { Refusal } from './replies.js';
import { LIMITS } from '../../base/limits.js';

/** The limit for a pattern, whose matcher takes a step per byte for every 32 characters. */
const PATTERN_BYTES_MAX = 4096;

const TOO_LONG = new Refusal(`ERR A pattern has at most ${PATTERN_BYTES_MAX} bytes`, 'request_too_large');
const TOO_MANY_STEPS = new Refusal(
  `ERR Matching would take more than ${MATCH_STEPS_MAX} steps: use shorter channel names or patterns`,
  'request_too_large',
);

/** Refuses a pattern that is too long. */
export function checkPattern(bytes: number): Refusal | null {
  return bytes > PATTERN_BYTES_MAX ? TOO_LONG : null;
}

/** The key length for which the count of a page is reckoned. Its bound in bytes holds for longer keys. */
const USUAL_KEY_BYTES = 1024;

/** The bounds of a page that may be matched against the pattern before other clients are served. */
export function pagePerMatch(pattern: string): { readonly limit: number; readonly maxBytes: number } {
  const bytes = Math.floor(MATCH_STEPS_MAX / Math.max(1, stepsPerByte(pattern)));
  const limit = stepsPerByte(pattern) === 0 ? LIMITS.scanKeys : Math.floor(bytes / USUAL_KEY_BYTES);
  return { limit: Math.min(limit, LIMITS.scanKeys), maxBytes: Math.min(bytes, LIMITS.scanBytes) };
}

/** Charges matching steps to the running command, or refuses it. The commands of a transaction share one limit. */
export function spendSteps(client: Client, steps: number): Refusal | null {
  if (client.matchSteps + steps > MATCH_STEPS_MAX) return TOO_MANY_STEPS;
  client.matchSteps += steps;
  return null;
}
