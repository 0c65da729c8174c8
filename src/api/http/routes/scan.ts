import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { restOf } from '../../../kv/scan.js';
import type { KvReader, ScanOptions } from '../../../kv/types.js';
import { lineageOf } from '../../../replica/routing/position/position.js';
import { wholeId, type Mark } from '../../../replica/routing/position/text.js';
import type { Keyspace } from '../../../replica/router.js';
import { epochOf } from '../../../replica/routing/session/scope.js';
import { markDeletion } from '../../archive-records.js';
import { keyMembers } from '../format/bytes.js';
import { read } from '../operations/read.js';
import type { Exchange } from '../exchange.js';
import { limit, queryFlag, type Field } from '../schema/fields.js';
import { READ } from '../schema/item-fields.js';
import {
  boundsOf,
  checkHistory,
  cursorOf,
  encodeCursor,
  RANGE_FIELDS,
  rangeOf,
  type Cursor,
} from '../schema/key-range.js';
import { itemMembers, metadataMembers } from '../views/item.js';
import { jsonList } from '../format/json.js';
import { listing, refusalOfUse } from '../middleware/authorize.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema/json-schema.js';
import { observeReading } from '../operations/session.js';
import { revisionHeader } from '../operations/write.js';

const DELETING: Field<boolean> = {
  header: {
    'X-Kvorum-Deleting': {
      ...part.oneOf('true'),
      description: 'Says that the client will delete the listed keys, so that an archive lists the time before that',
    },
  },
  read: (exchange) => exchange.header('x-kvorum-deleting') === 'true',
};

const FIELDS = {
  ...RANGE_FIELDS,
  limit: limit(1000),
  reverse: queryFlag('reverse', { description: 'From the last key of the range to the first' }),
  keysOnly: queryFlag('keys_only', { description: 'Items without their values' }),
  isDeleting: DELETING,
  shared: READ,
} as const;

/** The parameters of one page. */
interface PageRequest {
  readonly range: ScanOptions;
  readonly keysOnly: boolean;
  readonly cursor: Cursor | null;
}

/**
 * Ordered scan. Each page is one consistent state; old states are not kept, so a later page may show a newer one: its
 * `revision` then differs from `first_revision`.
 */
function scan(exchange: Exchange, values: ValuesOf<typeof FIELDS>, keyspace: Keyspace): void {
  const { keysOnly, reverse } = values;
  const cursor = cursorOf(values, reverse);
  const bounds = { limit: values.limit, maxBytes: LIMITS.scanBytes, expiredMax: LIMITS.scanKeys };
  const whole = { ...rangeOf(values), ...bounds, ...(reverse && { reverse }) };
  const range = cursor === null ? whole : restOf(whole, cursor.next);
  const answer = (reader: KvReader): void => answerPage(exchange, keyspace, reader, { range, keysOnly, cursor });
  const list = (): void => read(exchange, keyspace, null, answer, { range, ...(keysOnly && { keysOnly }) });
  const { router } = exchange;
  if (!values.isDeleting || refusalOfUse(exchange, keyspace, { commands: ['del'], access: 'write', range }) !== null)
    return list();
  void markDeletion(router, keyspace, boundsOf(values)).then(() =>
    exchange.run(() => {
      exchange.checkRights();
      list();
    }),
  );
}

/** The listing at `/kv`. */
function scanKv(exchange: Exchange, values: ValuesOf<typeof FIELDS>, keyspace: Keyspace): void {
  if (asksForEmptyKey(exchange))
    throw new KvorumError('empty_key', 'The key is empty; without the last slash keys are listed');
  scan(exchange, values, keyspace);
}

function answerPage(
  exchange: Exchange,
  keyspace: Keyspace,
  reader: KvReader,
  { cursor, keysOnly, range }: PageRequest,
): void {
  checkHistory(keyspace, cursor);
  const empty = range.end !== null && range.start >= range.end;
  const page = empty ? { items: [], next: null } : reader.scan(range);
  observeReading(
    exchange,
    keyspace,
    reader,
    page.items.map(([key]) => key),
  );
  const first = cursor?.revision ?? reader.revision;
  const reverse = range.reverse === true;
  const next =
    page.next === null ? 'null' : `"${encodeCursor(keyspace, { next: page.next, reverse, revision: first })}"`;
  const complete = page.next === null;
  const position = keyspace.can.order ? `"${wholeId(marksOf(keyspace, reader), lineageOf(keyspace))}"` : 'null';
  const state = `"revision":${reader.revision},"first_revision":${first},"position":${position}`;
  const tail = `],"next_cursor":${next},"complete":${complete},"limit":${range.limit},${state}}`;
  const members = keysOnly ? metadataMembers : itemMembers;
  const body = jsonList('{"items":[', page.items, ([key, item]) => `{${keyMembers(key)},${members(item)}}`, tail);
  exchange.json(200, body, revisionHeader(reader.revision));
}

/** Returns the revision and epoch of each partition in the reader's state. */
function marksOf(keyspace: Keyspace, reader: KvReader): readonly Mark[] {
  return (keyspace.partitions?.groups ?? [keyspace]).map((_, partition) => {
    const revision = reader.revisionOf?.(partition) ?? reader.revision;
    const epoch = reader.epochOf?.(partition) ?? epochOf(keyspace, partition);
    return epoch === undefined ? { revision } : { revision, epoch };
  });
}

const LISTING: readonly string[] = ['prefix', 'start', 'end', 'limit', 'cursor', 'reverse', 'keys_only'];

/** Detects a bare `/kv/`, which usually comes from an unset variable in the place of a key. */
function asksForEmptyKey({ query, url }: Exchange): boolean {
  return url.split('?', 1)[0]?.endsWith('/') === true && !LISTING.some((name) => query.has(name));
}

const PATHS = [
  { path: '/kv', id: 'scan', handle: scanKv },
  { path: '/kv/', id: 'scan', handle: scanKv },
  { path: '/range', id: 'listRange', handle: scan },
] as const;

export const SCAN_ROUTES: readonly RouteSpec[] = PATHS.map(({ handle, id, path }) =>
  route('GET', path, {
    id,
    needs: 'read',
    uses: (values) => listing(rangeOf(values)),
    tag: 'kv',
    operation: 'scan',
    summary: 'List keys in byte order',
    description:
      'Each page is one consistent state. Old states are not kept: when first_revision differs from revision, ' +
      'something changed since the first page. While many keys expire a page may be short or empty: only complete ends a listing.',
    perKeyspace: true,
    fields: FIELDS,
    response: part.readResponses([], {
      200: part.json('A page', {
        items: part.list(part.record(part.ANY_ITEM_FIELDS)),
        next_cursor: part.MAYBE_TEXT,
        complete: { ...part.FLAG, description: 'false: next_cursor leads to more keys' },
        limit: { ...part.COUNT, description: 'Keys that this page could hold' },
        revision: part.COUNT,
        first_revision: part.COUNT,
        position: {
          ...part.MAYBE_TEXT,
          description:
            'The position to pass as after to a watch that continues from this page; null in a leaderless keyspace',
        },
      }),
    }),
    handle,
  }),
);
