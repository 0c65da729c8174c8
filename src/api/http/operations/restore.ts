import { Buffer } from 'node:buffer';
import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { BackupItem, BackupValue } from '../../../backup/items.js';
import { PEER_CAPABILITY } from '../../../base/releases.js';
import { elementsOf, isWhole, sizeProblemOf } from '../../../kv/collections/chunk.js';
import type { KeyString } from '../../../kv/types.js';
import { merges } from '../../../replica/capabilities.js';
import { CollectionLoad, collectionsRefusal, loadOutcomeOf } from '../../../replica/routing/collection-load.js';
import type { Keyspace, WriteOptions, WriteWaiter } from '../../../replica/router.js';
import { textOfBytes } from '../format/bytes.js';
import type { Exchange } from '../exchange.js';
import { failOrForward, forwardedToLeader } from '../peers/forward.js';

const REPLACING: WriteOptions = { replacesAll: true };
const UNBOUNDED: WriteOptions = { ignoresBound: true };

/**
 * Writes backup items as ordinary logged commands. Responds when all are written, or with the first error. `load`
 * identifies the copy of a collection that has several chunks. Throws DecodeError before the first write.
 */
export function restoreItems(
  exchange: Exchange,
  keyspace: Keyspace,
  items: readonly BackupItem[],
  load: number | undefined,
  isImporting = false,
): void {
  const { router } = exchange;
  const nowMs = isImporting ? 0 : router.nowMs();
  for (const item of items) check(keyspace, item, load);
  const refusal = collectionsRefusal(
    router,
    keyspace,
    items.flatMap(({ chunk }) => chunk ?? []),
  );
  if (refusal !== null) throw refusal;
  exchange.isRepeatable = true;
  if (forwardedToLeader(exchange, keyspace, 'write')) return;
  let waiting = 1;
  let [keys, expired] = [0, 0];
  let failure: KvorumError | null = null;
  let isOvertaken = false;
  const done = (): void => {
    waiting--;
    if (waiting > 0) return;
    const error =
      failure ?? (isOvertaken ? new KvorumError('busy', 'A chunk was applied before an earlier one') : null);
    if (error !== null) exchange.run(() => failOrForward(exchange, keyspace, 'write', error));
    else exchange.json(200, { keys, expired });
  };
  const waiter: WriteWaiter = {
    onPut: done,
    onResult: done,
    onError: (_token, error) => {
      failure ??= error;
      done();
    },
  };
  const chunkWaiter: WriteWaiter = {
    ...waiter,
    onResult: (at, result) => {
      const { chunk, key } = items[at] as BackupItem;
      const outcome = loadOutcomeOf(result, shownKey(key));
      if (outcome instanceof KvorumError) {
        // A failover may drop or delay the preceding chunk of this request. A retry of the request fills that gap.
        // In a merging keyspace, the earlier chunks may still be on their way from another replica.
        if (outcome.code === 'collection_incomplete' && (items[at - 1]?.key === key || merges(keyspace)))
          isOvertaken = true;
        else failure ??= outcome;
      } else if (chunk?.isLast === true && outcome === 'expired') expired++;
      else if (chunk?.isLast === true) keys++;
      done();
    },
  };
  const loads = new Map<KeyString, CollectionLoad>();
  for (const [position, { chunk, key, values }] of items.entries()) {
    if (chunk !== undefined) {
      const loading = loads.get(key) ?? new CollectionLoad(router, keyspace, { key, id: load ?? 0, replaces: true });
      loads.set(key, loading);
      waiting++;
      keyspace.submit(loading.commandOf(chunk), chunkWaiter, position);
      continue;
    }
    const left = values.filter(({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > nowMs);
    if (left.length === 0) expired++;
    else keys++;
    const written = chosen(keyspace, left);
    waiting += written.length; // Counted before the writes, since a refusal is reported synchronously.
    for (const [at, value] of written.entries()) write(keyspace, key, value, waiter, at === 0);
  }
  done();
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

function write(keyspace: Keyspace, key: string, value: BackupValue, waiter: WriteWaiter, isFirst: boolean): void {
  const { expiresAtMs } = value;
  const replacing = isFirst && keyspace.leaderless?.conflicts === 'siblings' ? REPLACING : undefined;
  const options = keyspace.can.order ? UNBOUNDED : replacing;
  if (expiresAtMs === null) {
    const source = Buffer.from(key, 'latin1');
    keyspace.put({ source, start: 0, end: source.length }, value, waiter, 0, options);
  } else if (!keyspace.can.expiry) {
    const detail = `The engine ${keyspace.engine} of keyspace ${keyspace.name} keeps no time of expiry, which the backup has: restore into a keyspace that does`;
    waiter.onError(0, new KvorumError('unsupported_by_engine', detail));
  } else {
    const bytes = value.source.slice(value.start, value.end);
    const isLock = value.isLock === true && keyspace.can.order;
    keyspace.submit({ operations: [{ op: 'put', key, value: bytes, expiresAtMs, isLock }] }, waiter, 0, options);
  }
}

/** Raises the revision of every partition of the keyspace to at least `revision`. */
export function raiseRevision(exchange: Exchange, keyspace: Keyspace, revision: number): void {
  const { router } = exchange;
  if (!keyspace.can.order) {
    throw new KvorumError('unsupported_by_engine', `Keyspace ${keyspace.name} has no leader, and no fencing tokens`);
  }
  // An older replica would stop at the log entry, and the version of a disconnected one is unknown.
  const lacking = router.system?.lacking(PEER_CAPABILITY.minRevision) ?? [];
  if (lacking.length > 0) {
    const detail = `All replicas must run this version. Down or older: ${lacking.join(', ')}`;
    throw new KvorumError('unsupported_operation', detail);
  }
  exchange.isRepeatable = true;
  if (forwardedToLeader(exchange, keyspace, 'write')) return;
  const done = (): void => exchange.json(200, { keyspace: keyspace.name, revision });
  const waiter: WriteWaiter = {
    onPut: done,
    onResult: done,
    onError: (_token, error) => exchange.run(() => failOrForward(exchange, keyspace, 'write', error)),
  };
  keyspace.submit({ operations: [], minRevision: revision as Revision }, waiter, 0);
}
