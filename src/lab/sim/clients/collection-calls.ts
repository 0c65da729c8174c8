/** The calls by which simulated clients use each of the five collection types as a bag of distinct ASCII elements. */
import { Buffer } from 'node:buffer';
import type { Reply } from '../../../commands/index.js';
import type { CollectionType } from '../../../kv/types.js';
import { Violation } from '../world/types.js';

export type Words = readonly string[];

interface TypeCalls {
  /** True if `read` returns the elements in the order of their addition. */
  readonly keepsOrder: boolean;
  add(key: string, elements: Words): readonly Words[];
  /** Removes `oldest` and leaves `remaining` elements. */
  shrink(key: string, oldest: Words, remaining: number): Words;
  read(key: string): Words;
}

export const COLLECTION_CALLS: Readonly<Record<CollectionType, TypeCalls>> = {
  list: {
    keepsOrder: true,
    add: (key, elements) => [['rpush', key, ...elements]],
    shrink: (key, oldest) => ['ltrim', key, String(oldest.length), '-1'],
    read: (key) => ['lrange', key, '0', '-1'],
  },
  hash: {
    keepsOrder: false,
    add: (key, elements) => [['hset', key, ...elements.flatMap((element) => [nameOf(element), element])]],
    shrink: (key, oldest) => ['hdel', key, ...oldest.map(nameOf)],
    read: (key) => ['hvals', key],
  },
  set: {
    keepsOrder: false,
    add: (key, elements) => [['sadd', key, ...elements]],
    shrink: (key, oldest) => ['srem', key, ...oldest],
    read: (key) => ['smembers', key],
  },
  zset: {
    keepsOrder: false,
    add: (key, elements) => [['zadd', key, ...elements.flatMap((element) => [String(element.length % 7), element])]],
    shrink: (key, oldest) => ['zrem', key, ...oldest],
    read: (key) => ['zrange', key, '0', '-1'],
  },
  stream: {
    keepsOrder: true,
    add: (key, elements) => elements.map((element) => ['xadd', key, '*', 'element', element]),
    shrink: (key, _oldest, remaining) => ['xtrim', key, 'maxlen', String(remaining)],
    read: (key) => ['xrange', key, '-', '+'],
  },
};

export const COLLECTION_TYPES = Object.keys(COLLECTION_CALLS) as readonly CollectionType[];

/** A time in stream ids that no clock of a world reaches. */
const LATE_MS = 2e15;

/** XREADGROUP delivers at most one entry per this much of the smallest heap (src/commands/README.md). */
const DELIVERY_HEAP_BYTES = 6 * 1024;

export interface Consumption {
  /** The number of the oldest entries to remove. */
  readonly count: number;
  readonly remaining: number;
  /** A number that rises from call to call. */
  readonly step: number;
  readonly heapBytes: number;
}

/** Removes the oldest entries of a stream through a consumer group, and two new ones by their ids. */
export function consumeStream(key: string, { count, heapBytes, remaining, step }: Consumption): readonly Words[] {
  const perCall = Math.min(Math.ceil(heapBytes / DELIVERY_HEAP_BYTES), Number.MAX_SAFE_INTEGER);
  const countsOf = (entries: number): number[] =>
    Array.from({ length: Math.ceil(entries / perCall) }, (_, at) => Math.min(perCall, entries - at * perCall));
  const read = (...options: Words): Words => ['xreadgroup', 'group', 'g', 'c', ...options, 'streams', key, '>'];
  const [first, second] = [`${LATE_MS + step}-0`, `${LATE_MS + step}-1`];
  return [
    ['xgroup', 'create', key, 'g', '0'],
    ...countsOf(count).map((each) => read('count', String(each), 'noack')),
    ['xadd', key, 'keepref', first, 'element', 'acknowledged'],
    ['xadd', key, second, 'element', 'deleted'],
    ...countsOf(remaining + 2).map(() => read()),
    ['xtrim', key, 'maxlen', '0', 'acked'],
    ['xackdel', key, 'g', 'acked', 'ids', '1', first],
    ['xdelex', key, 'delref', 'ids', '1', second],
    ['xgroup', 'destroy', key, 'g'],
  ];
}

const PADDING = '~';

/** Pads a name to an element of at least `bytes`. Large elements make a collection unpacked, and its tree tall. */
export function padded(name: string, bytes: number): string {
  return name.padEnd(bytes, PADDING);
}

export function nameOf(element: string): string {
  const end = element.indexOf(PADDING);
  return end < 0 ? element : element.slice(0, end);
}

function unexpected(reply: Reply | undefined): Violation {
  return new Violation('collection-content', `a call is answered ${JSON.stringify(reply)?.slice(0, 300)}`);
}

export function textOf(reply: Reply | undefined): string {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  throw unexpected(reply);
}

export function partsOf(reply: Reply | undefined): readonly Reply[] {
  if (Array.isArray(reply)) return reply as readonly Reply[];
  if (typeof reply === 'object' && reply !== null && 'set' in reply && Array.isArray(reply.set)) return reply.set;
  throw unexpected(reply);
}

/** Throws Violation if one of the replies is an error. */
export function checkSucceeded(replies: readonly Reply[] = []): void {
  for (const reply of replies) {
    if (typeof reply === 'object' && reply !== null && 'error' in reply) throw unexpected(reply);
  }
}

/** Decodes the reply of a type's `read`. */
export function elementsIn(type: CollectionType, reply: Reply | undefined): string[] {
  return partsOf(reply).map((part) => textOf(type === 'stream' ? partsOf(partsOf(part)[1])[1] : part));
}

/** Throws Violation unless a collection has exactly the expected elements, in their order if its type keeps one. */
export function checkElements(key: string, type: CollectionType, found: Words, expected: Words): void {
  const [left, right] = COLLECTION_CALLS[type].keepsOrder ? [found, expected] : [found.toSorted(), expected.toSorted()];
  if (left.length === right.length && left.every((element, at) => element === right[at])) return;
  const detail = `${key} holds [${left.map(nameOf).join(' ')}] instead of [${right.map(nameOf).join(' ')}]`;
  throw new Violation('collection-content', detail);
}
