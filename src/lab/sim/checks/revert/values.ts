/** The keys of the keyspace that is undone and rewound, as the checks compare them. */
import { Buffer } from 'node:buffer';
import { LIMITS } from '../../../../base/limits.js';
import { afterPrefix } from '../../../../kv/prefix.js';
import type { CallRequest, CollectionType, Item, KvReader } from '../../../../kv/types.js';
import { runReadCall } from '../../../../replica/routing/read-call.js';
import { COLLECTION_CALLS, elementsIn, nameOf, type Words } from '../../clients/collection-calls.js';
import { callsOf } from '../../clients/transactions/requests.js';
import { REVERTED_KEYSPACE } from '../../plan/mixed-clients.js';
import type { Observer } from '../../world/types.js';

export const REVERTED_SHAPE = { name: REVERTED_KEYSPACE, isCreated: true, partitions: 2 };

/** One hash tag for each of four partitions, the most that the keyspace has. */
export const LANES: readonly string[] = ['{3}', '{2}', '{1}', '{0}'];

/** Begins a string that expires within the run, and so may be absent wherever it is expected. */
export const FLEETING = 'fleeting';

/** The keys of one hash tag, each with its text. */
export type Values = ReadonlyMap<string, string>;

/** Checks the rewinds of the keyspace while it observes the replicas. Each method may throw Violation. */
export interface RewindModel extends Observer {
  /** The hash tags whose keys were compared with their past. */
  readonly compared: number;
  /** Checks the strings of one hash tag that one request has read, which was sent at the true time `sentMs`. */
  checkRead(tag: string, read: ReadonlyMap<string, string | null>, sentMs: number): void;
}

const CALL_LIMITS = { keyBytes: LIMITS.keyBytesCeiling, valueBytes: LIMITS.valueBytesCeiling };

export function collectionText(type: CollectionType, elements: Words): string {
  const names = elements.map(nameOf);
  return `${type}(${(COLLECTION_CALLS[type].keepsOrder ? names : names.sort()).join()})`;
}

/** A key's value, and its expiry if it has one. */
export function textIn(reader: KvReader, key: string, { end, expiresAtMs, source, start, type }: Item): string {
  const expiry = expiresAtMs === undefined ? '' : ` until ${expiresAtMs}`;
  if (type === undefined) return Buffer.from(source.subarray(start, end)).toString('latin1') + expiry;
  const call = callsOf([COLLECTION_CALLS[type].read(key)], false).list[0] as CallRequest;
  return collectionText(type, elementsIn(type, runReadCall(reader, call, CALL_LIMITS))) + expiry;
}

export function itemsIn(reader: KvReader, lane: string): readonly (readonly [string, Item])[] {
  return reader.scan({ start: lane, end: afterPrefix(lane), limit: LIMITS.scanKeys, maxBytes: Infinity }).items;
}

/** Describes the first key in which `found` differs from `expected`; null if there is none. */
export function differenceOf(found: Values, expected: Values): string | null {
  for (const key of new Set([...found.keys(), ...expected.keys()])) {
    const [has, wanted] = [found.get(key), expected.get(key)];
    if (has !== wanted && !(has === undefined && wanted?.startsWith(FLEETING) === true))
      return `${key} holds ${has ?? 'nothing'} instead of ${wanted ?? 'nothing'}`;
  }
  return null;
}
