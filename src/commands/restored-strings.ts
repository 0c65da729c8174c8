/** The internal call with which an undo or a rewind writes strings: a key, a value and an expiry or 0 for each. */
import type { Calls } from '../kv/types.js';
import { stringOf } from './arguments.js';
import type { Run } from './definition.js';
import { OK } from './replies.js';
import { expiryTimeOf, genericEvent, remove } from './values.js';

export const RESTORE_STRINGS = 'revert.put';
/** The feature level from which one call may have several strings. */
const SEVERAL_LEVEL = 10;
const RESTORED = genericEvent('restore');

/** Unlike SET, it takes an expiry that has passed, and counts as a restore in keyspace events. */
export const restoreStrings: Run = (tx, args) => {
  for (let at = 0; at + 2 < args.length; at += 3) {
    const [key, expiresAtMs] = [stringOf(args[at]), Number(stringOf(args[at + 2]))];
    if (expiresAtMs > 0 && expiresAtMs <= expiryTimeOf(tx)) remove(tx, key);
    else {
      tx.put(key, args[at + 1] as Uint8Array, expiresAtMs === 0 ? null : expiresAtMs);
      tx.notify(RESTORED, key);
    }
  }
  return OK;
};

/** Puts all strings into the last call if the cluster's level allows it, which saves each replica a third of its time. */
export function withStringsJoined(calls: Calls, clusterLevel = SEVERAL_LEVEL): Calls {
  const strings = calls.list.filter(({ name }) => name === RESTORE_STRINGS);
  if (strings.length < 2 || clusterLevel < SEVERAL_LEVEL) return calls;
  const joined = { name: RESTORE_STRINGS, args: strings.flatMap(({ args }) => args) };
  const list = [...calls.list.filter(({ name }) => name !== RESTORE_STRINGS), joined];
  return { ...calls, list, level: Math.max(calls.level ?? 0, SEVERAL_LEVEL) };
}
