/** Counts the changes of an archive by minute and author. */
import { authorOf, hostOfAuthor, partsOf, type Author } from '../../base/author.js';
import type { ListedChange } from './changes.js';

const COLUMNS = {
  create: 'created',
  update: 'updated',
  delete: 'deleted',
  expire: 'deleted',
  evict: 'deleted',
  flush: 'flushes',
} as const;
const MINUTE_MS = 60_000;

export interface SummaryRow {
  readonly minuteMs: number;
  /** Without the port of its address, since each connection has another. */
  readonly author: Author | null;
  firstMs: number;
  lastMs: number;
  readonly counts: Record<(typeof COLUMNS)[ListedChange['kind']], number>;
}

function withoutPort(author: Author | null): Author | null {
  const { address, user } = partsOf(author);
  return address === null ? author : authorOf(user, '', hostOfAuthor(address));
}

export class ChangeSummary {
  readonly #rows = new Map<string, SummaryRow>();

  add(changes: readonly ListedChange[]): void {
    let row: SummaryRow | undefined;
    for (const [at, { author, kind, timeMs }] of changes.entries()) {
      const minuteMs = timeMs - (timeMs % MINUTE_MS);
      if (row?.minuteMs !== minuteMs || author !== changes[at - 1]?.author)
        row = this.#rowOf(minuteMs, withoutPort(author));
      row.firstMs = Math.min(row.firstMs, timeMs);
      row.lastMs = Math.max(row.lastMs, timeMs);
      row.counts[COLUMNS[kind]]++;
    }
  }

  #rowOf(minuteMs: number, author: Author | null): SummaryRow {
    const name = `${minuteMs} ${author ?? ''}`;
    const counts = { created: 0, updated: 0, deleted: 0, flushes: 0 };
    const row = this.#rows.get(name) ?? { minuteMs, author, firstMs: Infinity, lastMs: 0, counts };
    this.#rows.set(name, row);
    return row;
  }

  /** In the order of their first changes. */
  get rows(): readonly SummaryRow[] {
    return [...this.#rows.values()].sort((one, other) => one.firstMs - other.firstMs);
  }
}
