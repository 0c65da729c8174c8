import { KvorumError } from '../../../base/errors/error.js';
import { nextTurn } from '../../../base/timers.js';
import type { KeyString, KvReader, ScanOptions, ScanPage } from '../../../kv/types.js';
import type { Consistency, Keyspace, ReadOptions } from '../../../replica/router.js';
import type { Client } from '../client.js';
import { readOf } from '../keyspace-promises.js';
import { checkRightsKept } from '../rights.js';

/** Keys per slice, which takes a few milliseconds. Other clients are served between slices. */
export const SLICE_KEYS = 2000;

/** A read of many keys, in several requests. */
export interface SlicedRead {
  readonly client: Client;
  readonly keyspace: Keyspace;
  readonly consistency: Consistency;
  /** The partitions to read; all if absent. */
  readonly partitions?: readonly number[] | undefined;
}

export function tooManyKeys(why: string): KvorumError {
  return new KvorumError('request_too_large', `${why}: use SCAN`);
}

/** The consistency and the options of each request. */
export function scopeOf({
  client,
  consistency,
  keyspace,
  partitions,
}: SlicedRead): readonly [Consistency, ReadOptions] {
  const options = { ...(partitions && { partitions }), ...client.sessionIn(keyspace)?.request().options };
  return [consistency, options];
}

/** Yields the pages of a range, one per turn, until the client disconnects. `onState` sees the state of each page. */
export async function* pagesOf(
  read: SlicedRead,
  range: ScanOptions,
  onState?: (reader: KvReader, start: KeyString) => void,
): AsyncGenerator<ScanPage['items']> {
  const { client, keyspace } = read;
  for (let start: KeyString | null = range.start; start !== null && !client.closed;) {
    const slice: ScanOptions = { ...range, start, expiredMax: SLICE_KEYS };
    const [level, options] = scopeOf(read);
    const { items, next }: ScanPage = await readOf(
      keyspace,
      level,
      { ...options, range: slice, keysOnly: true },
      (reader) => {
        onState?.(reader, slice.start);
        return reader.scan(slice);
      },
    );
    checkRightsKept(client);
    if (items.length === 0 && next === start) throw tooManyKeys('Another replica holds keys that it does not send');
    yield items;
    start = next;
    if (start !== null) await nextTurn();
  }
}
