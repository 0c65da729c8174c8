import type { BackupItem } from '../../backup/items.js';
import { readItems } from '../../backup/items.js';
import { readBackup } from '../../backup/checker.js';
import { FRAME, type Frame } from '../../backup/frames.js';
import type { KvorumClient } from '../../client/client.js';
import { readChain } from './backup-chain.js';
import { openCut } from './cut.js';
import { chunksOf, withFiles } from './input-file.js';
import { copyKeyspace } from './keyspace-copy.js';

/** The keys of a keyspace, page by page. */
export interface ExportedPage {
  readonly keyspace: string;
  readonly items: readonly BackupItem[];
}

/** Exports a running cluster, each partition from a consistent snapshot. */
export async function* exportCluster(
  client: KvorumClient,
  names: readonly string[],
): AsyncGenerator<ExportedPage, void, undefined> {
  using cut = await openCut(client, names);
  for (const view of cut.views) {
    const { keyspace } = view;
    yield { keyspace, items: [] }; // An empty keyspace is reported too.
    for await (const items of copyKeyspace(client, view, { cut })) yield { keyspace, items };
  }
  await cut.confirm();
}

/** Exports a backup file. It is verified in a first pass, so that a damaged file produces no output. */
export async function exportBackup(
  path: string,
  write: (pages: AsyncIterable<ExportedPage>) => Promise<void>,
): Promise<void> {
  await withFiles([path], async ([file = path]) => {
    await readChain([{ file, name: path }]);
    await write(pagesOf(file));
  });
}

async function* pagesOf(path: string): AsyncGenerator<ExportedPage, void, undefined> {
  for await (const { frame, part } of readBackup(chunksOf(path))) {
    if (part !== null) yield { keyspace: part.keyspace, items: itemsOf(frame) };
  }
}

function itemsOf({ body, kind }: Frame): readonly BackupItem[] {
  return kind === FRAME.items ? [...readItems(body)] : [];
}
