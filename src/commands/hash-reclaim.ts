/**
 * The internal call by which a leader reclaims expired hash fields: `hash.reclaim limit key…`. They are already
 * absent for all commands, so the call only frees their space, and shows the expiry to watches and keyspace events.
 */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { LIMITS } from '../base/limits.js';
import type { Collection } from '../kv/collections/collection.js';
import { Hash } from '../kv/collections/hash.js';
import { FIELD_EXPIRY_LEVEL } from '../kv/feature-level.js';
import type { Command, KeyString } from '../kv/types.js';
import { stringOf } from './arguments.js';
import { defineCommands, type Run } from './definition.js';

export const RECLAIM_FIELDS = 'hash.reclaim';
/** The bounds of one call, which takes up to some tens of milliseconds. */
const BATCH = { fields: 4096, hashes: 1024, keyBytes: LIMITS.entryPayloadBytes } as const;

/** Builds the command for the hashes that `list` returns; null if there are none. */
export function reclaimCommand(list: (limit: number) => readonly KeyString[]): Command | null {
  let bytes = 0;
  const keys = list(BATCH.hashes).filter(({ length }) => (bytes += length) <= BATCH.keyBytes);
  if (keys.length === 0) return null;
  const call = { name: RECLAIM_FIELDS, args: [String(BATCH.fields), ...keys].map(latin1ToBytes) };
  const limits = { keyBytes: LIMITS.keyBytesCeiling, valueBytes: LIMITS.valueBytesCeiling };
  return { operations: [], calls: { list: [call], ...limits, level: FIELD_EXPIRY_LEVEL, isEffects: true } };
}

/** The leader lists the keys in its applied state, so entries before this one may have changed them in any way. */
const reclaim: Run = (tx, args) => {
  const limit = Number(stringOf(args[0]));
  let reclaimed = 0;
  for (let at = 1; at < args.length && reclaimed < limit; at++) {
    const key = stringOf(args[at]);
    if (tx.get(key)?.type !== 'hash') continue;
    const hash = new Hash(tx.collection(key, 'hash') as Collection);
    hash.reclaim(limit - reclaimed);
    if (hash.reclaimed > 0) tx.store(hash.collection, 'hexpired', hash.reclaimed);
    reclaimed += hash.reclaimed;
  }
  return reclaimed;
};

export const RECLAIM_COMMANDS = defineCommands('hash', [
  {
    name: RECLAIM_FIELDS,
    removes: 'only',
    level: FIELD_EXPIRY_LEVEL,
    since: '7.4.0',
    summary: 'Remove expired fields of hashes',
    flags: ['write'],
    arguments: [],
    arity: -3,
    keys: [2, -1, 1],
    work: 'value',
    run: reclaim,
  },
]);
