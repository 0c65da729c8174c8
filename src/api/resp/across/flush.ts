import { withDeletion } from '../../../base/author.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { partlyDone } from '../../../base/errors/partial.js';
import { LIMITS } from '../../../base/limits.js';
import { nextTurn } from '../../../base/timers.js';
import type { KeyString, KvReader, ScanOptions, ScanPage } from '../../../kv/types.js';
import { merges } from '../../../replica/capabilities.js';
import type { Keyspace, RequestOptions } from '../../../replica/router.js';
import type { Flush } from '../../flush-audit.js';
import { keyspaceOf, type Client } from '../client.js';
import { auditFlush } from '../flush-watch.js';
import { readOf, submittedBy } from '../keyspace-promises.js';
import { checkRightsKept } from '../rights.js';
import { ownPartitions } from '../shards.js';

/** The keys of one delete command, which takes a few milliseconds. */
const PAGE = { end: null, limit: 1000, maxBytes: LIMITS.scanBytes, expiredMax: LIMITS.scanKeys } as const;

/** Empties a keyspace, and audits that under the name of the client's command, which began at `startMs`. */
export async function flush(client: Client, action: string, keyspace: Keyspace, startMs: number): Promise<void> {
  try {
    auditFlush(client, {
      action,
      keyspace: keyspace.name,
      result: 'ok',
      written: await empty(client, keyspace, startMs),
    });
  } catch (error) {
    const { code, spec } = toKvorumError(error);
    if (spec.retry === 'outcome-unknown')
      auditFlush(client, { action, keyspace: keyspace.name, result: code, written: null });
    throw error;
  }
}

/** Resolves to the result of the last write, or to the revision at which the keyspace was found empty. */
async function empty(client: Client, keyspace: Keyspace, startMs: number): Promise<Flush['written']> {
  // A cluster client knows the masters of the selected keyspace only.
  const shard = keyspace === keyspaceOf(client) ? ownPartitions(client.server, keyspace) : undefined;
  if (merges(keyspace)) return await deleteInPages(client, keyspace, shard, startMs);
  const { keyBytes, valueBytes } = keyspace.limits;
  const calls = { list: [{ name: 'flushdb', args: [] }], keyBytes, valueBytes };
  return await submittedBy(client, keyspace, { operations: [], calls }, shard);
}

/** A merging keyspace logs the removal of each key, so one command could not empty a large one. */
async function deleteInPages(
  client: Client,
  keyspace: Keyspace,
  shard: RequestOptions | undefined,
  startMs: number,
): Promise<Flush['written']> {
  const author = withDeletion(client.author, { startMs });
  let deleted = 0;
  let last: Flush['written'] = null;
  const remove = async (keys: readonly KeyString[]): Promise<void> => {
    try {
      const operations = keys.map((key) => ({ op: 'delete', key }) as const);
      last = await submittedBy(client, keyspace, { operations }, undefined, author);
      deleted += keys.length;
    } catch (error) {
      // The removal of a collection lists its incremented elements, so a page may not fit one log entry.
      if (keys.length === 1 || !isTooLarge(error)) throw error;
      await remove(keys.slice(0, keys.length >> 1));
      await remove(keys.slice(keys.length >> 1));
    }
  };
  try {
    for (let start: KeyString | null = ''; start !== null; await nextTurn()) {
      const range: ScanOptions = { ...PAGE, start };
      const scope = { ...shard, ...client.sessionIn(keyspace)?.request().options, range, keysOnly: true } as const;
      const look = (reader: KvReader): ScanPage => {
        last ??= { revision: reader.revision };
        return reader.scan(range);
      };
      const { items, next }: ScanPage = await readOf(keyspace, keyspace.defaultConsistency, scope, look);
      checkRightsKept(client);
      if (items.length > 0) await remove(items.map(([key]) => key));
      start = next;
    }
    return last;
  } catch (error) {
    throw deleted === 0 ? error : partlyDone(`${deleted} keys of ${keyspace.name} are deleted`, toKvorumError(error));
  }
}

/** A write that only some partitions have refused has their error as its cause. */
function isTooLarge(error: unknown): boolean {
  return error instanceof KvorumError && (error.code === 'request_too_large' || isTooLarge(error.cause));
}
