/** Recognizes an `import --follow` of 0.5, which keeps its state in keys, in a cluster, a backup or an export. Frozen. */
import { hasLeader } from '../../../../base/engines.js';
import type { BackupItem } from '../../../backup/format/items.js';
import type { KvorumClient } from '../../../../client/client.js';
import type { KeyspaceView } from '../../../../client/status.js';
import { stringOf } from '../../../../commands/arguments.js';
import { IMPORT_PREFIX_OF_05, isImportKeyOf05, isImportMarkerOf05 } from '../../../../kv/legacy/state-keys.js';
import { withRetries } from '../../../shared/retries.js';
import { RETRY_MS } from '../context.js';

export const JOURNAL_KEY = `${IMPORT_PREFIX_OF_05}:journal{${IMPORT_PREFIX_OF_05}}`;
export const UNFINISHED_05 =
  'An import --follow of 0.5 has not finished, so some keys do not expire, and none is evicted. Let that version catch up and exit, or run `kvorum import --finish`';
export const EXPORTED_UNFINISHED =
  'These keys were exported during an import --follow of 0.5, which holds expiries back: run `kvorum import --finish` after importing them';

const PROBE = { prefix: IMPORT_PREFIX_OF_05, limit: 16, timeoutMs: 3000 } as const;

export function isMarkerItem({ key, values }: BackupItem): boolean {
  return isImportMarkerOf05(key, values[0]);
}

/** Whether an item is the checkpoint or its journal. They describe all partitions at one instant, which no backup or export does. */
export function isCheckpointItem(item: BackupItem): boolean {
  return item.key === IMPORT_PREFIX_OF_05
    ? isMarkerItem(item)
    : item.key === JOURNAL_KEY && item.chunk?.type === 'list';
}

export function isImporterItem(item: BackupItem): boolean {
  return isMarkerItem(item) || isImportKeyOf05(item.key);
}

/**
 * The keyspaces that have markers, also from a backup. Unless `isStrict`, it needs no quorum, and skips a keyspace that
 * cannot be read.
 */
export async function keyspacesMarkedBy05(
  client: KvorumClient,
  connect: (keyspace: string) => KvorumClient,
  isStrict = false,
): Promise<KeyspaceView[]> {
  const ask = <Answer>(call: () => Promise<Answer>): Promise<Answer | null> =>
    isStrict ? withRetries(RETRY_MS, call) : call().catch(() => null);
  const all = (await ask(() => client.keyspaces({ timeoutMs: PROBE.timeoutMs }))) ?? [];
  // An import writes only to numbered databases, so another keyspace without a leader must not block its end.
  const views = all.filter((view) => hasLeader(view) && (!isStrict || view.database !== undefined));
  const pages = await Promise.all(
    views.map(({ keyspace }) => {
      const each = connect(keyspace);
      return ask(() => each.scan({ ...PROBE, consistency: isStrict ? 'strong' : 'stale' })).finally(() => each.close());
    }),
  );
  return views.filter((_, at) =>
    pages[at]?.items.some(({ keyBytes, valueBytes: bytes }) =>
      isImportMarkerOf05(stringOf(keyBytes), { source: bytes, start: 0, end: bytes.length }),
    ),
  );
}
