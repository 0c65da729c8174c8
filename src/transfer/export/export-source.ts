import type { KvorumClient } from '../../client/client.js';
import { itemsOf, readChain, type NamedFile } from '../backup/backup-chain.js';
import { ITEMS_BYTES } from '../backup/format/frames.js';
import type { BackupItem } from '../backup/format/items.js';
import { LIST_UNCONFIRMED, settingsOf } from '../backup/take-backup.js';
import { openCut } from '../shared/cluster/cut.js';
import { copyKeyspace } from '../shared/cluster/keyspace-copy.js';
import type { Findings } from '../shared/findings.js';
import type { Progress } from '../shared/progress.js';

/** An item keeps its frame in memory, and those of a chain may each have another frame. */
const PAGE_ITEMS = 64;

export interface ExportOptions {
  /** The only keyspace to export; all keyspaces if undefined. */
  readonly keyspace: string | undefined;
  readonly prefix: string;
  readonly findings: Findings;
  readonly progress: Progress;
}

/** The keys of a keyspace, page by page. */
export interface ExportedPage {
  readonly keyspace: string;
  readonly items: readonly BackupItem[];
}

/** Exports a running cluster, each partition from a consistent snapshot. */
export async function* exportCluster(
  client: KvorumClient,
  names: readonly string[],
  findings?: Findings,
): AsyncGenerator<ExportedPage, void, undefined> {
  using cut = await openCut(client, names);
  for (const view of cut.views) {
    const { keyspace } = view;
    yield { keyspace, items: [] }; // An empty keyspace is reported too.
    for await (const items of copyKeyspace(client, view, { cut, findings })) yield { keyspace, items };
  }
  await cut.confirm();
}

/** Exports a backup and its increments. They are verified in a first pass, so that a damaged file produces no output. */
export async function* exportBackup(
  files: readonly NamedFile[],
  only: string | undefined,
  warn: (warning: string) => void,
): AsyncGenerator<ExportedPage, void, undefined> {
  const { links, summary, warnings = [] } = await readChain(files);
  for (const warning of warnings) warn(warning);
  for (const [at, { keyspace }] of summary.parts.entries()) {
    if (only !== undefined && keyspace !== only) continue;
    let [items, bytes] = [[] as BackupItem[], 0];
    for await (const item of itemsOf(links[at] ?? [])) {
      items.push(item);
      bytes += item.key.length + (item.chunk?.elements.length ?? 0);
      for (const { end, start } of item.values) bytes += end - start;
      if (bytes < ITEMS_BYTES && items.length < PAGE_ITEMS) continue;
      yield { keyspace, items };
      [items, bytes] = [[], 0];
    }
    yield { keyspace, items };
  }
}

/** Lets the replica learn of all keyspaces that have been created, if it can. Reading its settings makes it catch up. */
export async function confirmKeyspaces(client: KvorumClient, findings: Findings): Promise<void> {
  await client.status(); // Outside the retries, a wrong address fails at once.
  const { access } = await settingsOf(client);
  if (!access.current) findings.omit(LIST_UNCONFIRMED);
}
