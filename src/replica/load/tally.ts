/** Sums of load by cause, in bounded memory. All names are byte strings. */
import {
  CAUSE_NAMES,
  MEASURES,
  ROWS_MAX,
  type Cause,
  type Load,
  type Measure,
  type SlowRequest,
} from '../../base/load-view.js';

/** The rows at which a table is pruned, and those that each measure keeps then. */
const TABLE_ROWS_MAX = 4096;
const KEPT_ROWS = 512;

export type Sums = { -readonly [Field in keyof Load]: number };
/** A row's id is its columns (CAUSES), joined by line feeds. */
export type Row = readonly [id: string, load: Load];

export function addTo(sums: Sums, timeMs: number, requests: number, bytes: number): void {
  sums.time_ms += timeMs;
  sums.requests += requests;
  sums.bytes += bytes;
}

export function noLoad(): Sums {
  return { time_ms: 0, requests: 0, bytes: 0 };
}

/** Orders rows by a measure, the heaviest first. */
export function heaviest<R extends readonly [...Row, ...unknown[]]>(
  rows: Iterable<R>,
  by: Measure,
  count: number,
): R[] {
  const field = MEASURES[by];
  return [...rows].sort(([, one], [, other]) => other[field] - one[field]).slice(0, count);
}

/** Finds heavy hitters. A full table drops its light rows, so a sum may lack what its row had before it became heavy. */
export class Table {
  rows = new Map<string, Sums>();

  add(id: string, timeMs: number, requests: number, bytes: number): void {
    const sums = this.rows.get(id);
    if (sums !== undefined) return addTo(sums, timeMs, requests, bytes);
    if (this.rows.size >= TABLE_ROWS_MAX) this.rows = this.top(KEPT_ROWS);
    this.rows.set(id, { time_ms: timeMs, requests, bytes });
  }

  /** The rows that are among the `count` heaviest by any measure. */
  top(count: number): Map<string, Sums> {
    const { rows } = this;
    if (rows.size <= count) return new Map(rows);
    const kept = new Map<string, Sums>();
    const values = new Float64Array(rows.size);
    for (const field of Object.values(MEASURES)) {
      let at = 0;
      for (const sums of rows.values()) values[at++] = sums[field];
      const least = values.sort()[rows.size - count] as number;
      let ties = values.lastIndexOf(least) + 1 - (rows.size - count);
      rows.forEach((sums, id) => {
        if (sums[field] > least || (sums[field] === least && ties-- > 0)) kept.set(id, sums);
      });
    }
    return kept;
  }
}

/** The part of a tally that a replica sends. */
export interface Report {
  readonly total: Load;
  /** The load of all keys that the window counts. */
  readonly selected: Load;
  readonly tables: Readonly<Record<Cause, readonly Row[]>>;
  readonly slowest: readonly SlowRequest[];
}

/** A request that has arrived at an unknown moment of a block has on average waited for half of it. */
export function slownessOf(request: Pick<SlowRequest, 'total_ms' | 'unread_ms'>): number {
  return request.total_ms + request.unread_ms / 2;
}

export class Tally {
  readonly total = noLoad();
  readonly selected = noLoad();
  readonly tables: Readonly<Record<Cause, Table>> = {
    users: new Table(),
    clients: new Table(),
    commands: new Table(),
    keys: new Table(),
    prefixes: new Table(),
  };
  /** The slowest requests, the slowest first. */
  readonly #slowest: SlowRequest[] = [];

  /** The slowness that a request must exceed to be kept. */
  get slowFromMs(): number {
    const last = this.#slowest[ROWS_MAX - 1];
    return last === undefined ? 0 : slownessOf(last);
  }

  addSlow(request: SlowRequest): void {
    const slowest = this.#slowest;
    slowest.splice(slowest.findLastIndex((other) => slownessOf(other) >= slownessOf(request)) + 1, 0, request);
    if (slowest.length > ROWS_MAX) slowest.pop();
  }

  addKey(id: string, timeMs: number, requests: number, bytes: number): void {
    addTo(this.selected, timeMs, requests, bytes);
    this.tables.keys.add(id, timeMs, requests, bytes);
  }

  add(other: Tally, isTotalOnly: boolean): void {
    addTo(this.total, other.total.time_ms, other.total.requests, other.total.bytes);
    if (isTotalOnly) return;
    addTo(this.selected, other.selected.time_ms, other.selected.requests, other.selected.bytes);
    for (const cause of CAUSE_NAMES)
      for (const [id, sums] of other.tables[cause].rows)
        this.tables[cause].add(id, sums.time_ms, sums.requests, sums.bytes);
    for (const request of other.#slowest) this.addSlow(request);
  }

  report(): Report {
    const tables = Object.fromEntries(CAUSE_NAMES.map((cause) => [cause, [...this.tables[cause].top(ROWS_MAX)]]));
    return {
      total: this.total,
      selected: this.selected,
      tables: tables as Record<Cause, [string, Sums][]>,
      slowest: this.#slowest,
    };
  }
}
