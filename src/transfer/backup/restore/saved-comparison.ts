/** Compares the keys that a restore selects with those of the running cluster. */
import type { KvorumClient } from '../../../client/client.js';
import type { KeyspaceView } from '../../../client/status.js';
import type { KeyString } from '../../../kv/types.js';
import { isCheckpointItem } from '../../import/follow/legacy/marks.js';
import { copyKeyspace } from '../../shared/cluster/keyspace-copy.js';
import type { ScratchDisk } from '../../shared/files/scratch-disk.js';
import { comparedKeys, Recorder, type ComparedKey } from '../../shared/key-comparison.js';
import { itemsOf, type BackupChain } from '../backup-chain.js';
import type { BackupItem } from '../format/items.js';
import { clusterTimeOf } from './restore-keyspaces.js';

/** The items that a restore writes of the saved keyspace. */
export async function* savedItems(
  { links, summary }: BackupChain,
  saved: string,
  prefix = '',
): AsyncGenerator<BackupItem, void, undefined> {
  for (const [at, own] of links.entries()) {
    if (summary.parts[at]?.keyspace !== saved) continue;
    for await (const item of itemsOf(own)) if (item.key.startsWith(prefix) && !isCheckpointItem(item)) yield item;
  }
}

/** An item as a restore leaves it in the keyspace: without expired siblings, and with several only if the keyspace keeps them. */
function asRestored(item: BackupItem, { conflicts }: KeyspaceView, nowMs: number): BackupItem {
  if (item.values.length < 2) return item;
  const left = item.values.filter(({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > nowMs);
  return { ...item, values: conflicts === 'siblings' ? left : left.slice(0, 1) };
}

/** Yields each key of `items` that `isSelected` and has not expired, compared with a snapshot of the keyspace. */
export async function* compareSaved(
  client: KvorumClient,
  disk: ScratchDisk,
  view: KeyspaceView,
  items: AsyncIterable<BackupItem>,
  isSelected: (key: KeyString) => boolean,
): AsyncGenerator<ComparedKey, void, undefined> {
  const store = disk.newStore();
  const nowMs = await clusterTimeOf(client);
  const selected = (page: readonly BackupItem[]): readonly BackupItem[] =>
    page.flatMap((item) => (isSelected(item.key) ? asRestored(item, view, nowMs) : []));
  const [ofSource, ofTarget] = [new Recorder(store, 's', true), new Recorder(store, 't', true)];
  // The snapshot comes first, so that the application has little time to change what it shows.
  for await (const page of copyKeyspace(client, view, { moving: false })) await ofTarget.add(0, selected(page));
  await ofTarget.flush();
  for await (const item of items) await ofSource.add(0, selected([item]));
  await ofSource.flush();
  for await (const compared of comparedKeys(store, await clusterTimeOf(client), 0))
    if (compared.isInSource) yield compared;
}
