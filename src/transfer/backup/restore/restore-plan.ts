/** Tells what a restore would do, and writes nothing. */
import type { KvorumClient } from '../../../client/client.js';
import type { KeyspaceView } from '../../../client/status.js';
import { ScratchDisk } from '../../shared/files/scratch-disk.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../../shared/retries.js';
import type { BackupChain } from '../backup-chain.js';
import type { BackupItem } from '../format/items.js';
import { librariesToLoad } from '../saved-libraries.js';
import { examine, type RestoreOptions } from './restore-backup.js';
import { foreseenNames } from './restore-databases.js';
import { clusterTimeOf } from './restore-keyspaces.js';
import type { RestoreLogin } from './restore-users.js';
import { compareSaved, savedItems } from './saved-comparison.js';

interface KeyCounts {
  /** The keys to write. */
  readonly keys: number;
  /** Those of `keys` that exist with other content, which is lost. */
  readonly replaced: number;
  /** The keys that exist, and so are not written. */
  readonly kept: number;
}

export interface KeyspacePlan extends KeyCounts {
  readonly keyspace: string;
  readonly created: boolean;
}

export interface RestorePlan {
  readonly keyspaces: readonly KeyspacePlan[];
  /** The names of the users to add. */
  readonly users: readonly string[];
  readonly tokens: number;
  /** The names of the function libraries to load. */
  readonly libraries: readonly string[];
}

const NO_KEYS: KeyCounts = { keys: 0, replaced: 0, kept: 0 };

/** Throws what `restoreBackup` throws before its first write. */
export async function planRestore(
  chain: BackupChain,
  login: RestoreLogin,
  given: RestoreOptions,
): Promise<RestorePlan> {
  const { summary } = chain;
  const client = login.client();
  for (const warning of chain.warnings ?? []) given.warn(warning);
  const nowMs = await clusterTimeOf(client);
  const views = await withRetries(RETRY_TIMEOUT_MS, () => client.keyspaces());
  const options = { ...given, names: foreseenNames(given.names, views) };
  const { filled, plan } = await examine(summary, login, options);
  const libraries = options.isWhole ? await librariesToLoad(client, summary.functions ?? [], options) : [];
  const keyspaces: KeyspacePlan[] = [];
  for (const [saved, keyspace] of options.names) {
    const view = views.find((each) => each.keyspace === keyspace);
    const items = savedItems(chain, saved, options.prefix);
    const count = (): Promise<KeyCounts> =>
      view !== undefined && filled.has(keyspace) ? compared(client, view, items, options) : counted(items, nowMs);
    keyspaces.push({ keyspace, created: view === undefined, ...(options.keys ? await count() : NO_KEYS) });
  }
  return {
    keyspaces,
    users: plan.users.map(({ name }) => name),
    tokens: plan.tokens.length,
    libraries: libraries.map(({ name }) => name),
  };
}

/** The counts for an empty keyspace. */
async function counted(items: AsyncIterable<BackupItem>, nowMs: number): Promise<KeyCounts> {
  let keys = 0;
  for await (const { chunk, values } of items) {
    const ends = chunk?.isLast === true ? [chunk] : values;
    if (ends.some(({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > nowMs)) keys++;
  }
  return { ...NO_KEYS, keys };
}

async function compared(
  client: KvorumClient,
  view: KeyspaceView,
  items: AsyncIterable<BackupItem>,
  { missing = false, onDiffering, prefix = '' }: RestoreOptions,
): Promise<KeyCounts> {
  let [keys, replaced, kept] = [0, 0, 0];
  const disk = await ScratchDisk.create();
  try {
    const all = compareSaved(client, disk, view, items, (key) => key.startsWith(prefix));
    for await (const { isInTarget, key, verdict } of all) {
      if (missing && isInTarget) kept++;
      else keys++;
      if (!isInTarget || verdict === 'equal') continue;
      if (missing) await onDiffering?.(view.keyspace, key, verdict);
      else replaced++;
    }
  } finally {
    await disk.close();
  }
  return { keys, replaced, kept };
}
