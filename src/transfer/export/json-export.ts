import { KvorumError } from '../../base/errors/error.js';
import { beginsKey } from '../backup/format/items.js';
import { EXPORTED_UNFINISHED, isMarkerItem } from '../import/follow/legacy/marks.js';
import { lineOf } from '../shared/json/json-lines.js';
import type { ExportedPage, ExportOptions } from './export-source.js';

export interface JsonExport extends ExportOptions {
  /** Takes whole lines, and resolves when the output has room for more. */
  readonly write: (lines: string) => Promise<void>;
}

/** Writes pages as JSON lines, and reports the number of keys of each keyspace. */
export async function exportPages(
  pages: AsyncIterable<ExportedPage>,
  { keyspace: only, prefix, progress, write }: JsonExport,
): Promise<void> {
  const counts = new Map<string, number>();
  let isFollowed = false;
  for await (const { items: all, keyspace } of pages) {
    const items = all.filter(({ key }) => key.startsWith(prefix));
    counts.set(keyspace, (counts.get(keyspace) ?? 0) + items.filter(beginsKey).length);
    isFollowed ||= all.some(isMarkerItem);
    await write(items.map((item) => lineOf(keyspace, item)).join(''));
  }
  if (only !== undefined && counts.size === 0)
    throw new KvorumError('unknown_keyspace', `There is no keyspace ${only} in it`);
  for (const [keyspace, keys] of counts) progress.line(`${keyspace}: ${keys} keys`);
  if (isFollowed) progress.line(`warning: ${EXPORTED_UNFINISHED}`);
}
