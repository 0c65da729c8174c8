import { Buffer } from 'node:buffer';
import type { Author } from '../../../base/author.js';
import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { BackupItem, BackupValue } from '../../../transfer/backup/format/items.js';
import { elementsOf, isWhole, sizeProblemOf } from '../../../kv/collections/chunk.js';
import type { CommandResult, Condition, KeyString, Operation } from '../../../kv/types.js';
import { merges } from '../../../replica/capabilities.js';
import { CollectionLoad, collectionsRefusal, loadOutcomeOf } from '../../../replica/routing/collection-load.js';
import { raiseForRestore } from '../../../replica/routing/restored-revision.js';
import type { Keyspace, ReadWaiter, WriteOptions, WriteWaiter } from '../../../replica/router.js';
import { textOfBytes } from '../format/bytes.js';
import type { Exchange } from '../exchange.js';
import { failOrForward, forwardedToLeader } from '../peers/forward.js';

const REPLACING: WriteOptions = { replacesAll: true };
const UNBOUNDED: WriteOptions = { ignoresBound: true };
const ABSENT: Condition = { kind: 'absent' };
/** The keys of a leaderless keyspace that are looked up at once. A read above the level `one` takes a place in a queue. */
const LOOKUPS_MAX = 64;

export interface RestoreMode {
  /** Identifies the copy of a collection that has several chunks. */
  readonly load: number | undefined;
  readonly isImporting?: boolean;
  /** Whether keys that exist are kept. */
  readonly isMissingOnly?: boolean;
}

/**
 * Writes backup items as ordinary logged commands. Responds when all are written, or with the first error. Throws
 * DecodeError before the first write.
 */
export function restoreItems(
  exchange: Exchange,
  keyspace: Keyspace,
  items: readonly BackupItem[],
  mode: RestoreMode,
): void {
  for (const item of items) check(keyspace, item, mode.load);
  const refusal = collectionsRefusal(
    keyspace,
    items.flatMap(({ chunk }) => chunk ?? []),
  );
  if (refusal !== null) throw refusal;
  if (!forwardedToLeader(exchange, keyspace, 'write')) new FrameRestore(exchange, keyspace, items, mode).start();
}

/** The writes of one request. The token of a write is the position of its item. */
class FrameRestore implements WriteWaiter {
  readonly author: Author | undefined;
  readonly #exchange: Exchange;
  readonly #keyspace: Keyspace;
  readonly #items: readonly BackupItem[];
  readonly #mode: RestoreMode;
  readonly #kept = new Set<KeyString>();
  /** The errors of chunks whose predecessors are missing, by position. */
  readonly #gaps = new Map<number, KvorumError>();
  #waiting = 1;
  #keys = 0;
  #expired = 0;
  #failure: KvorumError | null = null;

  constructor(exchange: Exchange, keyspace: Keyspace, items: readonly BackupItem[], mode: RestoreMode) {
    this.author = exchange.author;
    this.#exchange = exchange;
    this.#keyspace = keyspace;
    this.#items = items;
    this.#mode = mode;
  }

  start(): void {
    const [keyspace, { router }] = [this.#keyspace, this.#exchange];
    const { isImporting = false, isMissingOnly = false, load: id = 0 } = this.#mode;
    const nowMs = isImporting ? 0 : router.nowMs();
    const loads = new Map<KeyString, CollectionLoad>();
    const unknown: (readonly [number, readonly BackupValue[]])[] = [];
    for (const [at, { chunk, key, values }] of this.#items.entries()) {
      if (chunk !== undefined) {
        const load = loads.get(key) ?? new CollectionLoad(router, keyspace, { key, id, replaces: !isMissingOnly });
        loads.set(key, load);
        this.#waiting++;
        keyspace.submit(load.commandOf(chunk), this, at);
        continue;
      }
      const left = values.filter(({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > nowMs);
      if (left.length === 0) this.#expired++;
      else if (isMissingOnly && !keyspace.can.order) unknown.push([at, left]);
      else this.#write(at, left);
    }
    if (unknown.length === 0) this.#done();
    else this.#exchange.later(this.#writeUnknown(unknown), () => this.#done());
  }

  /** A leaderless keyspace has no conditional write, so each key is read first, as a client would read it. */
  async #writeUnknown(strings: readonly (readonly [number, readonly BackupValue[]])[]): Promise<void> {
    for (let from = 0; from < strings.length && this.#failure === null; from += LOOKUPS_MAX) {
      await Promise.all(strings.slice(from, from + LOOKUPS_MAX).map((each) => this.#writeUnlessFound(...each)));
    }
  }

  #writeUnlessFound(at: number, values: readonly BackupValue[]): Promise<void> {
    const { key } = this.#items[at] as BackupItem;
    return new Promise((resolve) => {
      const waiter: ReadWaiter = {
        onReadable: (_token, reader) => {
          if (reader.has(key)) this.#kept.add(key);
          else this.#write(at, values);
          resolve();
        },
        onError: (_token, error) => {
          this.#failure ??= error;
          resolve();
        },
      };
      this.#keyspace.read(this.#keyspace.defaultConsistency, waiter, at, { keys: [key], noTouch: true });
    });
  }

  #write(at: number, values: readonly BackupValue[]): void {
    const [keyspace, { key }] = [this.#keyspace, this.#items[at] as BackupItem];
    const isMissingOnly = this.#mode.isMissingOnly === true;
    const written = chosen(keyspace, values);
    this.#keys++;
    this.#waiting += written.length; // Counted before the writes, since a refusal is reported synchronously.
    for (const [index, value] of written.entries()) {
      const { end, expiresAtMs, source, start } = value;
      const replaces = index === 0 && !isMissingOnly && keyspace.leaderless?.conflicts === 'siblings';
      const options = keyspace.can.order ? UNBOUNDED : replaces ? REPLACING : undefined;
      const isConditional = isMissingOnly && keyspace.can.order;
      if (expiresAtMs === null && !isConditional) {
        const name = Buffer.from(key, 'latin1');
        keyspace.put({ source: name, start: 0, end: name.length }, value, this, at, options);
      } else if (expiresAtMs !== null && !keyspace.can.expiry) {
        const detail = `The engine ${keyspace.engine} of keyspace ${keyspace.name} keeps no time of expiry, which the backup has: restore into a keyspace that does`;
        this.onError(at, new KvorumError('unsupported_by_engine', detail));
      } else {
        const put: Operation = {
          op: 'put',
          key,
          value: source.slice(start, end),
          ...(expiresAtMs !== null && { expiresAtMs, isLock: value.isLock === true && keyspace.can.order }),
          ...(isConditional && { condition: ABSENT }),
        };
        keyspace.submit({ operations: [put] }, this, at, options);
      }
    }
  }

  onPut(): void {
    this.#done();
  }

  onResult(at: number, result: CommandResult): void {
    const { chunk, key } = this.#items[at] as BackupItem;
    if (chunk !== undefined) {
      const outcome = loadOutcomeOf(result, shownKey(key));
      if (outcome instanceof KvorumError) {
        if (outcome.code === 'collection_incomplete') this.#gaps.set(at, outcome);
        else this.#failure ??= outcome;
      } else if (outcome === 'exists') this.#kept.add(key);
      else if (chunk.isLast && outcome === 'expired') this.#expired++;
      else if (chunk.isLast) this.#keys++;
    } else if (result.operations[0]?.status === 'unmet') {
      this.#keys--;
      this.#kept.add(key);
    }
    this.#done();
  }

  onError(_at: number, error: KvorumError): void {
    this.#failure ??= error;
    this.#done();
  }

  #done(): void {
    if (--this.#waiting > 0) return;
    const [exchange, error] = [this.#exchange, this.#failure ?? this.#gapError()];
    const kept = this.#mode.isMissingOnly === true && {
      kept: this.#kept.size,
      kept_keys_base64: Array.from(this.#kept, (key) => Buffer.from(key, 'latin1').toString('base64')),
    };
    if (error !== null) exchange.run(() => failOrForward(exchange, this.#keyspace, 'write', error));
    else exchange.json(200, { keys: this.#keys, expired: this.#expired, ...kept });
  }

  #gapError(): KvorumError | null {
    const keyAt = (at: number): KeyString => this.#items[at]?.key ?? '';
    // A load ends at the chunk that finds its key, so its later chunks have no predecessor.
    const gaps = [...this.#gaps].filter(([at]) => !this.#kept.has(keyAt(at)));
    if (gaps.length === 0) return null;
    // A failover may drop or delay the preceding chunk of this request. A retry of the request fills that gap.
    // In a merging keyspace, the earlier chunks may still be on their way from another replica.
    const final = merges(this.#keyspace) ? undefined : gaps.find(([at]) => keyAt(at - 1) !== keyAt(at));
    return final?.[1] ?? new KvorumError('busy', 'A chunk was applied before an earlier one');
  }
}

function shownKey(key: KeyString): string {
  return JSON.stringify(textOfBytes(key) ?? key);
}

function check({ limits, name }: Keyspace, { chunk, key, values }: BackupItem, load: number | undefined): void {
  if (key.length > limits.keyBytes) {
    throw new KvorumError(
      'key_too_large',
      `${shownKey(key)} has ${key.length} bytes, keyspace ${name} takes ${limits.keyBytes}`,
    );
  }
  if (chunk !== undefined) {
    if (load === undefined && !isWhole(chunk))
      throw new KvorumError(
        'bad_request',
        `The ${chunk.type} ${shownKey(key)} has several chunks, and "load" is missing`,
      );
    for (const element of elementsOf(chunk)) {
      const problem = sizeProblemOf(element, limits.valueBytes);
      if (problem !== null)
        throw new KvorumError('value_too_large', `The ${chunk.type} ${shownKey(key)} has ${problem}`);
    }
  }
  let longest = 0;
  for (const { end, start } of values) longest = Math.max(longest, end - start);
  if (longest <= limits.valueBytes) return;
  const detail = `The value of ${shownKey(key)} has ${longest} bytes, keyspace ${name} takes ${limits.valueBytes}`;
  throw new KvorumError('value_too_large', detail);
}

/**
 * Returns the values to restore, in write order. With siblings, the oldest replaces the key's present values and the
 * others are written beside it; otherwise only the newest is restored.
 */
function chosen({ leaderless }: Keyspace, values: readonly BackupValue[]): readonly BackupValue[] {
  return leaderless?.conflicts === 'siblings' ? values.toReversed() : values.slice(0, 1);
}

/** Raises the revision of every partition of the keyspace to at least `revision`. */
export function raiseRevision(exchange: Exchange, keyspace: Keyspace, revision: number): void {
  const { router } = exchange;
  if (!keyspace.can.order) {
    throw new KvorumError('unsupported_by_engine', `Keyspace ${keyspace.name} has no leader, and no fencing tokens`);
  }
  if (forwardedToLeader(exchange, keyspace, 'write')) return;
  const done = (): void => exchange.json(200, { keyspace: keyspace.name, revision });
  raiseForRestore(router, keyspace, revision as Revision, {
    onPut: done,
    onResult: done,
    onError: (_token, error) => exchange.run(() => failOrForward(exchange, keyspace, 'write', error)),
  });
}
