/** The internal call by which the leader of a cache evicts keys: `key.evict allkeys|volatile[@fence] (key version)…`. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { LIMITS } from '../base/limits.js';
import type { Victim } from '../kv/eviction/victims.js';
import { EVICTION_FENCE_LEVEL, EVICTION_LEVEL } from '../kv/feature-level.js';
import type { Command, KeyEvent } from '../kv/types.js';
import { stringOf } from './arguments.js';
import { defineCommands, type Run } from './definition.js';

export const EVICT = 'key.evict';
const EVICTED: KeyEvent = { type: 'e', name: 'evicted' };

export function evictCommand(
  victims: readonly Pick<Victim, 'key' | 'version'>[],
  isVolatile: boolean,
  fence: number,
): Command {
  const scope = `${isVolatile ? 'volatile' : 'allkeys'}@${fence}`;
  const words = [scope, ...victims.flatMap(({ key, version }) => [key, String(version)])];
  const list = [{ name: EVICT, args: words.map(latin1ToBytes) }];
  const limits = { keyBytes: LIMITS.keyBytesCeiling, valueBytes: LIMITS.valueBytesCeiling };
  return { operations: [], calls: { list, ...limits, level: EVICTION_FENCE_LEVEL, isEffects: true } };
}

/**
 * The leader chooses in its applied state, so entries before this one may have written a victim, which then stays. A
 * key that was deleted and created again can have the same version, so the fence is checked. An entry of level 4
 * has none, and checks the expiry.
 */
const evict: Run = (tx, args) => {
  if (tx.isImporting === true) return 0;
  const [scope, fence = Infinity] = stringOf(args[0]).split('@');
  const isVolatile = scope === 'volatile';
  let evicted = 0;
  for (let at = 1; at + 1 < args.length; at += 2) {
    const key = stringOf(args[at]);
    const item = tx.get(key);
    if (item === null || item.version !== Number(stringOf(args[at + 1]))) continue;
    if (item.modRevision > Number(fence)) continue;
    if (isVolatile && item.expiresAtMs === undefined) continue;
    tx.delete(key);
    tx.notify(EVICTED, key);
    evicted++;
  }
  return evicted;
};

export const EVICT_COMMANDS = defineCommands('generic', [
  {
    name: EVICT,
    removes: 'only',
    level: EVICTION_LEVEL,
    since: '7.4.0',
    summary: 'Evict keys of a cache',
    flags: ['write'],
    arguments: [],
    arity: -4,
    keys: [2, -1, 2],
    work: 'value',
    run: evict,
  },
]);
