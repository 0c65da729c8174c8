import { isKvorumError } from '../../base/errors/error.js';
import type { ArchiveSource, Break, Cursor, LogPage } from './source.js';

/**
 * Reads the next page of a chain. If the replica of a leaderless partition has not heard some members, the page goes on at those
 * that the archiver reaches, since both sides of a network partition accept writes. `onCompacted` tells of one that cannot continue it.
 */
export async function readPage(
  source: ArchiveSource,
  name: string,
  cursor: Cursor,
  onCompacted: (members: readonly string[]) => void,
): Promise<LogPage | Break> {
  let page = await source.readLog(name, cursor);
  while (typeof page !== 'string' && page.completeMs > 0 && page.unheard !== undefined && page.unheard.length > 0) {
    const { batches, completeMs, unheard }: LogPage = page;
    const more: LogPage | Break | null = await source
      .readLog(name, page.cursor, unheard)
      .catch((error: Error) => (isKvorumError(error) ? null : Promise.reject(error)));
    if (more === 'compacted') onCompacted(unheard);
    if (more === null || typeof more === 'string') break;
    page = {
      ...page,
      batches: [...batches, ...more.batches],
      cursor: more.cursor,
      completeMs: Math.min(completeMs, more.completeMs),
      nowMs: Math.max(page.nowMs, more.nowMs),
      unheard: unheard.filter((id) => more.unheard?.includes(id) === true),
    };
  }
  return page;
}
