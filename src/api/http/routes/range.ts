// Counts and deletes key ranges. Both walk the range page by page, one page per turn, so that a range of millions of
// keys never blocks the replica. A walk that reaches its time limit is answered with a cursor.

import { coversRange } from '../../../access/grants.js';
import { withDeletion, type Author } from '../../../base/author.js';
import { revision as toRevision } from '../../../base/brand.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { nextTurn, performance } from '../../../base/timers.js';
import type { CommandResult, KeyString, KvReader, ScanOptions } from '../../../kv/types.js';
import type { Keyspace, WriteWaiter } from '../../../replica/router.js';
import { markDeletion } from '../../archive-records.js';
import type { Exchange } from '../exchange.js';
import { printable } from '../format/query.js';
import type { Used } from '../middleware/authorize.js';
import { askedFor, readAt, wasSentToLeader, type AskedConsistency } from '../operations/read.js';
import { observeReading, observeWrite } from '../operations/session.js';
import { writeOptions } from '../operations/write.js';
import { failOrForward, forwardedToLeader } from '../peers/forward.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import { integer, inQuery, queryFlag } from '../schema/fields.js';
import { NO_SESSION, READ, WRITE } from '../schema/item-fields.js';
import * as part from '../schema/json-schema.js';
import {
  boundsOf,
  checkHistory,
  cursorOf,
  encodeCursor,
  RANGE_FIELDS,
  rangeOf,
  type Cursor,
} from '../schema/key-range.js';
import { isDamage } from '../../../replica/damage-errors.js';

/** The longest walk of one request: half of the timeout of a forwarded request. */
const WALK_MS_MAX = 5000;
/** Keys per delete command: a few milliseconds of a turn, and a tenth of LIMITS.replicationWaits. */
const DELETE_PAGE_KEYS = 1000;

const WALK_FIELDS = {
  ...RANGE_FIELDS,
  maxMs: inQuery(
    integer('max_ms', {
      minimum: 1,
      maximum: WALK_MS_MAX,
      default: WALK_MS_MAX,
      description: 'No further page is begun after this time; the answer then has next_cursor',
    }),
  ),
} as const;

/** An operation on a key range, count or delete, which runs page by page. */
interface RangeAction {
  readonly kind: 'read' | 'write';
  /** The response member that holds the number of keys. */
  readonly member: 'count' | 'deleted';
  readonly consistency: AskedConsistency;
  readonly pageKeys: number;
  /** Processes the keys of one page, and returns how many of them count. */
  process(keys: readonly KeyString[]): number | Promise<number>;
  /** Called before the response, with the keys so far, the revision of the last page read, and the error that has ended the walk. */
  onEnd?(total: number, pageRevision: number | null, error: KvorumError | null): void;
}

interface KeyPage {
  readonly keys: readonly KeyString[];
  readonly next: KeyString | null;
  readonly revision: number;
}

/** One request's walk over a key range. */
class RangeWalk {
  readonly #exchange: Exchange;
  readonly #keyspace: Keyspace;
  readonly #action: RangeAction;
  readonly #cursor: Cursor | null;
  readonly #end: KeyString | null;
  readonly #untilMs: number;
  /** The first key that is not processed yet; null after the last page. */
  #next: KeyString | null;
  #revision: number | null = null;
  #total = 0;

  constructor(exchange: Exchange, keyspace: Keyspace, values: ValuesOf<typeof WALK_FIELDS>, action: RangeAction) {
    const { end, start } = rangeOf(values);
    this.#exchange = exchange;
    this.#keyspace = keyspace;
    this.#action = action;
    this.#cursor = cursorOf(values, false);
    this.#next = this.#cursor?.next ?? start;
    this.#end = end;
    this.#untilMs = performance.now() + (values.maxMs ?? WALK_MS_MAX);
  }

  start(): void {
    this.#walk().then(
      () => {
        this.#action.onEnd?.(this.#total, this.#revision, null);
        return this.#exchange.run(() => this.#answer());
      },
      (thrown: unknown) => {
        const error = toKvorumError(thrown);
        this.#action.onEnd?.(this.#total, this.#revision, error);
        this.#exchange.run(() => this.#fail(error));
      },
    );
  }

  async #walk(): Promise<void> {
    const exchange = this.#exchange;
    while (this.#next !== null) {
      const page = await this.#readPage(this.#next);
      exchange.checkRights();
      const counted = page.keys.length === 0 ? 0 : await this.#action.process(page.keys);
      this.#total += counted;
      this.#next = page.next;
      this.#revision = page.revision;
      if (page.next === null) return;
      await nextTurn();
      if (performance.now() >= this.#untilMs || exchange.isDraining || exchange.request.raw.socket.destroyed) return;
    }
  }

  #readPage(start: KeyString): Promise<KeyPage> {
    const { consistency, pageKeys: limit } = this.#action;
    const range = { start, end: this.#end, limit, maxBytes: LIMITS.scanBytes, expiredMax: LIMITS.scanKeys };
    return new Promise((resolve, reject) => {
      const waiter = {
        onReadable: (_token: number, reader: KvReader): void => {
          try {
            resolve(this.#pageOf(reader, range));
          } catch (error) {
            if (isDamage(error)) throw error; // Routing repeats the read.
            reject(toKvorumError(error));
          }
        },
        onError: (_token: number, error: KvorumError): void => reject(error),
      };
      readAt(this.#exchange, this.#keyspace, consistency, { range, keysOnly: true }, waiter);
    });
  }

  #pageOf(reader: KvReader, range: ScanOptions): KeyPage {
    checkHistory(this.#keyspace, this.#cursor);
    const { items, next } = reader.scan(range);
    const keys = items.map(([key]) => key);
    observeReading(this.#exchange, this.#keyspace, reader, keys);
    return { keys, next, revision: reader.revision };
  }

  #answer(): void {
    const next = this.#next;
    const revision = this.#cursor?.revision ?? this.#revision ?? 0;
    const cursor = next === null ? null : encodeCursor(this.#keyspace, { next, reverse: false, revision });
    this.#exchange.json(200, { [this.#action.member]: this.#total, complete: next === null, next_cursor: cursor });
  }

  /**
   * Reports a failure. Most errors promise that the request had no effect, so after the first page they only end the
   * walk early; the request that continues it meets the error again.
   */
  #fail(error: KvorumError): void {
    if (error.spec.retry === 'outcome-unknown') {
      const extra = { ...error.extra, [this.#action.member]: this.#total };
      this.#exchange.fail(new KvorumError(error.code, error.message, { cause: error, extra }));
    } else if (this.#revision === null) failOrForward(this.#exchange, this.#keyspace, this.#action.kind, error);
    else this.#answer();
  }
}

function count(exchange: Exchange, values: ValuesOf<typeof WALK_FIELDS>, keyspace: Keyspace): void {
  const consistency = askedFor(exchange, keyspace);
  if (wasSentToLeader(exchange, keyspace, consistency)) return;
  new RangeWalk(exchange, keyspace, values, {
    kind: 'read',
    member: 'count',
    consistency,
    pageKeys: LIMITS.scanKeys,
    process: (keys) => keys.length,
  }).start();
}

const DELETE_FIELDS = {
  ...WALK_FIELDS,
  all: queryFlag('all', { description: 'Every key of the keyspace; instead of prefix, start and end' }),
  shared: WRITE,
  session: NO_SESSION,
} as const;

const DELETE_PARAMETERS = Object.values<part.Described>(DELETE_FIELDS).flatMap(({ query = {} }) => Object.keys(query));

/** Refuses everything that could make a delete wider than its client meant, such as an unset shell variable. */
function checkBounds({ body, query }: Exchange, { all, end, prefix, start }: ValuesOf<typeof DELETE_FIELDS>): void {
  const unknown = [...query.keys()].find((name) => !DELETE_PARAMETERS.includes(name));
  if (unknown !== undefined) {
    const detail = `There is no parameter ${printable(unknown)} here: there are ${DELETE_PARAMETERS.join(', ')}`;
    throw new KvorumError('bad_request', detail);
  }
  if (body !== null && body.length > 0) throw new KvorumError('bad_request', 'The range belongs in the query');
  const bounds = [prefix, start, end].filter((bound) => bound !== undefined);
  if (bounds.includes('') || all === bounds.length > 0) {
    const detail = 'Name the keys with a prefix, start or end that is not empty, or every key with all=true alone';
    throw new KvorumError('bad_request', detail);
  }
}

function deleteRange(exchange: Exchange, values: ValuesOf<typeof DELETE_FIELDS>, keyspace: Keyspace): void {
  checkBounds(exchange, values);
  writeOptions(exchange, keyspace); // Throws for an unknown level even if the range is empty.
  if (forwardedToLeader(exchange, keyspace, 'write')) return;
  const { order, writeQuorum } = keyspace.can;
  const audit = exchange.flushAuditor();
  const deletion = { startMs: exchange.router.nowMs(), detail: JSON.stringify(boundsOf(values)) };
  const author = order || cursorOf(values, false) !== null ? exchange.author : withDeletion(exchange.author, deletion);
  let written: CommandResult | null = null;
  new RangeWalk(exchange, keyspace, values, {
    kind: 'write',
    member: 'deleted',
    consistency: { consistency: !order ? keyspace.defaultConsistency : writeQuorum ? 'strong' : 'linearizable' },
    pageKeys: DELETE_PAGE_KEYS,
    process: async (keys) => {
      if (written === null && cursorOf(values, false) === null) {
        await markDeletion(exchange.router, keyspace, boundsOf(values));
        exchange.checkRights();
      }
      written = await deleteKeys(exchange, keyspace, keys, author);
      return written.operations.filter(({ status }) => status === 'deleted').length;
    },
    onEnd: (deleted, pageRevision, error) => {
      // A request that has failed without effect may yet be forwarded, and is then audited there.
      if (error !== null && written === null && error.spec.retry !== 'outcome-unknown') return;
      const details = { ...boundsOf(values), deleted };
      const last = written ?? (pageRevision === null ? null : { revision: toRevision(pageRevision) });
      audit({ action: 'deleteRange', keyspace: keyspace.name, details, result: error?.code ?? 'ok', written: last });
    },
  }).start();
}

/** A range whose keys share no prefix can cover all keys, as `start=%00` does. Deleting it therefore counts as a flush. */
function usedByDelete(values: ValuesOf<typeof DELETE_FIELDS>): Used {
  const range = rangeOf(values);
  const { end, start } = range;
  const hasPrefix = (values.prefix ?? '') !== '' || (start !== '' && coversRange([start.charAt(0)], start, end));
  return { commands: ['scan', 'del', ...(hasPrefix ? [] : ['flushdb'])], access: 'write', range };
}

/** Deletes keys with one command. */
function deleteKeys(
  exchange: Exchange,
  keyspace: Keyspace,
  keys: readonly KeyString[],
  author: Author | undefined,
): Promise<CommandResult> {
  return new Promise((resolve, reject) => {
    const waiter: WriteWaiter = {
      author,
      onPut: () => reject(new KvorumError('internal', 'A delete got the result of a put')),
      onResult: (_token, result: CommandResult) => {
        observeWrite(exchange, keyspace, keys[0] ?? '', result);
        resolve(result);
      },
      onError: (_token, error) => reject(error),
    };
    const operations = keys.map((key) => ({ op: 'delete', key }) as const);
    keyspace.submit({ operations }, waiter, 0, writeOptions(exchange, keyspace));
  });
}

const PROGRESS = {
  complete: { ...part.FLAG, description: 'false: repeat the request with next_cursor, and add up the numbers' },
  next_cursor: part.MAYBE_TEXT,
} as const;

export const RANGE_ROUTES: readonly RouteSpec[] = [
  route('GET', '/range/count', {
    id: 'countRange',
    needs: 'read',
    uses: (values) => ({ commands: ['scan'], access: 'read', range: rangeOf(values) }),
    tag: 'kv',
    operation: 'count',
    summary: 'Count the keys of a range',
    description: `Reads pages of up to ${LIMITS.scanKeys} keys, each from one state; later pages may be newer.`,
    perKeyspace: true,
    fields: { ...WALK_FIELDS, shared: READ },
    response: part.readResponses([], { 200: part.json('The number of keys', { count: part.COUNT, ...PROGRESS }) }),
    handle: count,
  }),
  route('DELETE', '/range', {
    id: 'deleteRange',
    needs: 'write',
    uses: usedByDelete,
    tag: 'kv',
    operation: 'delete_range',
    summary: 'Delete the keys of a range',
    description:
      `Not atomic: lists up to ${DELETE_PAGE_KEYS} keys, deletes them as mdelete does, and goes on. ` +
      'A key that is created meanwhile may stay. Without a leader, deletes the keys that this replica knows.',
    perKeyspace: true,
    fields: DELETE_FIELDS,
    response: part.writeResponses([], {
      200: part.json('The number of deleted keys', { deleted: part.COUNT, ...PROGRESS }),
    }),
    handle: deleteRange,
  }),
];
