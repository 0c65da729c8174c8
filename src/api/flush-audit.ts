// The audit lines of flushes and range deletions. Unlike an administrative action, any client that may write can cause
// them at the rate of its writes, so a flood is summarised.

import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import type { Scheduler } from '../base/scheduler.js';
import type { CommandResult } from '../kv/types.js';

/** The period for which lines are counted, and after which the summaries are written. */
const WINDOW_MS = 10_000;
/** The lines that one client gets per window, for each action, keyspace and result. */
const LINES_MAX = 10;
/** The bound on those combinations per window. Further ones are summarised without their address and token. */
const SOURCES_MAX = 200;

export interface Flush {
  /** `flushdb`, `flushall` or `deleteRange`. */
  readonly action: string;
  readonly user: string | null;
  readonly token: string | null;
  /** The client's host, and its address as the protocol's other audit lines give it. */
  readonly host: string;
  readonly from: string;
  readonly keyspace: string;
  readonly details?: Readonly<Record<string, unknown>>;
  /** `ok`, or the code of an error after which keys may be gone. */
  readonly result: string;
  /** The revision after the flush; null if it is unknown. */
  readonly written: Pick<CommandResult, 'parts' | 'revision'> | null;
}

interface Source {
  linesLeft: number;
  /** The flushes without a line of their own. */
  omitted: { count: number; readonly first: Timed; last: Timed } | null;
}

interface Timed {
  readonly flush: Flush;
  readonly atMs: number;
}

/** Invariant: every recorded flush has a line, or is counted in a summary that is written within WINDOW_MS. */
export class FlushAudit {
  readonly #logger: Logger;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #scheduler: Pick<Scheduler, 'after'>;
  readonly #sources = new Map<string, Source>();
  #stopTimer: (() => void) | null = null;
  #isClosed = false;

  constructor(logger: Logger, clock: Pick<Clock, 'wallMs'>, scheduler: Pick<Scheduler, 'after'>) {
    this.#logger = logger;
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  record(flush: Flush): void {
    if (this.#isClosed) return this.#logger.warn('audit', fieldsOf(flush));
    this.#stopTimer ??= this.#scheduler.after(WINDOW_MS, () => this.#summarise());
    const source = this.#sourceOf(flush);
    if (source.linesLeft > 0) {
      source.linesLeft--;
      this.#logger.warn('audit', fieldsOf(flush));
      return;
    }
    const timed = { flush, atMs: Math.floor(this.#clock.wallMs()) };
    source.omitted ??= { count: 0, first: timed, last: timed };
    source.omitted.count++;
    source.omitted.last = timed;
  }

  /** Writes the outstanding summaries. A flush that ends later gets a line at once. */
  close(): void {
    this.#isClosed = true;
    this.#summarise();
  }

  #sourceOf({ action, host, keyspace, result, token, user }: Flush): Source {
    const sources = this.#sources;
    const own = JSON.stringify([action, user, keyspace, result, token, host]);
    const name =
      sources.has(own) || sources.size < SOURCES_MAX ? own : JSON.stringify([action, user, keyspace, result]);
    let source = sources.get(name);
    if (source === undefined) sources.set(name, (source = { linesLeft: name === own ? LINES_MAX : 1, omitted: null }));
    return source;
  }

  /** Ends the window. A summary describes the last flush that it counts, and gives the time and revision of the first. */
  #summarise(): void {
    this.#stopTimer?.();
    this.#stopTimer = null;
    for (const { omitted } of this.#sources.values()) {
      if (omitted === null) continue;
      const { count, first, last } = omitted;
      this.#logger.warn('audit', {
        ...fieldsOf(last.flush),
        count,
        first_revision: first.flush.written?.revision ?? null,
        first_time: new Date(first.atMs).toISOString(),
        last_time: new Date(last.atMs).toISOString(),
      });
    }
    this.#sources.clear();
  }
}

function fieldsOf({
  action,
  details = {},
  from,
  keyspace,
  result,
  token,
  user,
  written,
}: Flush): Record<string, unknown> {
  const parts = written?.parts?.map(({ partition, revision }) => [partition, revision]);
  return {
    action,
    user,
    ...(token !== null && { token }),
    from,
    keyspace,
    revision: written?.revision ?? null,
    ...(parts !== undefined && { partition_revisions: Object.fromEntries(parts) }),
    details,
    result,
  };
}
