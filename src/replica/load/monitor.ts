/**
 * Counts the load of this replica's clients while somebody looks. A request counts at the replica that has received it,
 * with the time that other replicas report for executing it.
 */
import { KvorumError } from '../../base/errors/error.js';
import type { Phases } from '../../base/load-view.js';
import { createPrng } from '../../base/prng.js';
import type { KeyString } from '../../kv/types.js';
import { addTo, slownessOf, Tally, type Report } from './tally.js';
import { Timeline, type TimelineOptions, type Wait } from './timeline.js';

/** The samples that may run at a time. Each has a tally of at most a few megabytes. */
const SAMPLES_MAX = 16;
/** How long counting goes on after the last window, so that a viewer's next sample has the requests that began in between. */
const LINGER_MS = 1000;
/** The cheap requests that are traced in each period. Of more, a random share is traced, and weighted accordingly. */
const SAMPLING = { periodMs: 250, requests: 100 } as const;
/** The most time that a sampled request, or a small GET or SET, is charged. A longer time is mostly a pause of the thread. */
export const CHEAP_MS_MAX = 0.5;
/** The samples in the moving average of a cheap command's time. */
const MEAN_SAMPLES = 1024;
/** The latency from which a request is slow, as in SLOWLOG by default. */
const SLOW_MS = 10;
/** The bytes that are kept of a key or a client's name. */
export const NAME_BYTES_MAX = 256;
/** The keys of one request that are counted. */
export const KEYS_MAX = 128;
/** The first segment of a key, and the second one unless it looks like an id. */
const PREFIXES = /^([:/]?[^:/]+[:/])([^:/\d]+[:/])?/;

/** An answered request, which stands for `weight` ones. Names are byte strings. */
export interface Counted {
  readonly protocol: 'redis' | 'http';
  readonly user: string;
  readonly address: string;
  readonly name: string;
  readonly command: string;
  readonly keyspace: string;
  /** At most KEYS_MAX keys, as `keptName` returns them, out of `keyCount`. */
  readonly keys: readonly KeyString[];
  readonly keyCount: number;
  readonly weight: number;
  readonly timeMs: number;
  readonly bytes: number;
}

/** The latency of a request, of which `wait` is the part that is not known to be its connection's or its own. */
export interface Latency {
  readonly wait: Wait;
  readonly connectionMs: number;
  readonly executingMs: number;
  readonly unreadMs: number;
}

/** A tally from its opening on. Windows are independent of each other. */
export interface Window {
  report(): Report;
  close(): void;
}

/** Shortens a key or name, and marks the cut. The result is a copy, because a slice would keep the whole string alive. */
export function keptName(name: string): string {
  return name.length <= NAME_BYTES_MAX ? name : [name.slice(0, NAME_BYTES_MAX), '...'].join('');
}

export class LoadMonitor {
  /** True while requests are counted. The request path reads nothing else otherwise. */
  isOn = false;
  /** Null unless a viewer wants slow requests explained. */
  timeline: Timeline | null = null;
  readonly options: TimelineOptions;
  /** The load since a window was last opened or read. One tally serves all windows, so more viewers cost no more. */
  #recent = new Tally();
  readonly #windows = new Set<Tally>();
  /** The windows that count only some keys, by themselves. */
  readonly #selective = new Map<Tally, (key: KeyString) => boolean>();
  /** The functions that end the running samples. */
  readonly #samples = new Set<() => void>();
  #cancelLinger: () => void = () => undefined;
  readonly #prng = createPrng(1);
  readonly #means = new Map<string, { ms: number; samples: number }>();
  #periodEndMs = 0;
  /** The cheap requests of this period and of the one before. */
  #seen = 0;
  #seenBefore = 0;
  /** The requests until the next traced one, and the number that it stands for. */
  #skip = 0;
  #weight = 1;

  constructor(options: TimelineOptions) {
    this.options = options;
  }

  /** With `selects`, the window has only the total and the selected keys. */
  open(selects?: (key: KeyString) => boolean): Window {
    this.#distribute();
    const tally = new Tally();
    this.#windows.add(tally);
    if (selects !== undefined) this.#selective.set(tally, selects);
    this.isOn = this.options.share.reportsTimes = true;
    return {
      report: () => {
        this.#distribute();
        return tally.report();
      },
      close: () => {
        if (!this.#windows.delete(tally)) return;
        this.#selective.delete(tally);
        this.#cancelLinger();
        this.#cancelLinger = this.options.scheduler.after(LINGER_MS, () => this.#stopIfUnused());
      },
    };
  }

  /** Counts for `durationMs`. Nobody has to end a sample, so a viewer may vanish. Rejects with `busy`. */
  async sample(durationMs: number): Promise<Report> {
    if (this.#samples.size >= SAMPLES_MAX) throw new KvorumError('busy', `it has ${SAMPLES_MAX} viewers already`);
    const window = this.open();
    this.timeline ??= new Timeline(this.options);
    return await new Promise((resolve) => {
      const end = (): void => {
        cancel();
        this.#samples.delete(end);
        resolve(window.report());
        window.close();
      };
      const cancel = this.options.scheduler.after(durationMs, end);
      this.#samples.add(end);
    });
  }

  /** Ends all samples, and leaves no timer. */
  close(): void {
    for (const end of this.#samples) end();
    this.#windows.clear();
    this.#cancelLinger();
    this.#stopIfUnused();
  }

  #stopIfUnused(): void {
    if (this.#samples.size > 0) return;
    this.timeline?.close();
    this.timeline = null;
    this.#distribute();
    this.isOn = this.options.share.reportsTimes = this.#windows.size > 0;
  }

  #distribute(): void {
    for (const tally of this.#windows) tally.add(this.#recent, this.#selective.has(tally));
    this.#recent = new Tally();
  }

  /** The number of requests for which a cheap request is traced; 0 if it is not traced. */
  weightOfCheap(nowMs: number): number {
    if (nowMs >= this.#periodEndMs) {
      this.#seenBefore = nowMs < this.#periodEndMs + SAMPLING.periodMs ? this.#seen : 0;
      this.#periodEndMs = nowMs + SAMPLING.periodMs;
      this.#seen = 0;
      this.#draw();
    }
    this.#seen++;
    if (this.#skip-- > 0) return 0;
    const weight = this.#weight;
    this.#draw();
    return weight;
  }

  /** Draws a geometric gap, because a fixed one could keep hitting the same client of a cycle. */
  #draw(): void {
    const weight = (this.#weight = Math.max(1, Math.max(this.#seen, this.#seenBefore) / SAMPLING.requests));
    this.#skip = weight === 1 ? 0 : Math.floor(Math.log(1 - this.#prng.float()) / Math.log(1 - 1 / weight));
  }

  /** `latency` is null for a request that waits by design. */
  count(request: Counted, latency: Latency | null): void {
    if (!this.isOn) return;
    const { address, command, name, protocol, user, weight } = request;
    const timeMs = weight === 1 ? request.timeMs : this.#meanMs(request) * weight;
    const bytes = request.bytes * weight;
    const { tables, total } = this.#recent;
    addTo(total, timeMs, weight, bytes);
    tables.users.add(user, timeMs, weight, bytes);
    tables.clients.add(`${protocol}\n${user}\n${address}\n${name}`, timeMs, weight, bytes);
    tables.commands.add(`${protocol}\n${command}`, timeMs, weight, bytes);
    this.#countKeys(request, timeMs, bytes);
    if (latency !== null) this.#countLatency(request, latency);
  }

  /** The mean time of a sampled command. One request's own time, times its weight, would blame its client for any pause of the thread. */
  #meanMs({ command, timeMs }: Counted): number {
    const mean = this.#means.get(command) ?? { ms: 0, samples: 0 };
    this.#means.set(command, mean);
    mean.samples = Math.min(mean.samples + 1, MEAN_SAMPLES);
    return (mean.ms += (Math.min(timeMs, CHEAP_MS_MAX) - mean.ms) / mean.samples);
  }

  /** As in Redis, the keys of a request share its time and bytes. */
  #countKeys({ keyCount, keys, keyspace, weight }: Counted, timeMs: number, bytes: number): void {
    const { tables } = this.#recent;
    const seen: string[] = [];
    const countPrefix = (prefix: string): void => {
      const isNew = !seen.includes(prefix);
      if (isNew) seen.push(prefix);
      tables.prefixes.add(`${keyspace}\n${prefix}`, timeMs / keys.length, isNew ? weight : 0, bytes / keys.length);
    };
    for (const key of keys) {
      const id = `${keyspace}\n${key}`;
      this.#recent.addKey(id, timeMs / keyCount, weight, bytes / keyCount);
      for (const [tally, selects] of this.#selective)
        if (selects(key)) tally.addKey(id, timeMs / keyCount, weight, bytes / keyCount);
      const [whole, first, second] = PREFIXES.exec(key) ?? [];
      if (first !== undefined) countPrefix(first);
      if (whole !== undefined && second !== undefined) countPrefix(whole);
    }
  }

  #countLatency(request: Counted, { connectionMs, executingMs, unreadMs, wait }: Latency): void {
    const times = { total_ms: connectionMs + executingMs + wait.endMs - wait.startMs, unread_ms: unreadMs };
    if (this.timeline === null || slownessOf(times) <= Math.max(SLOW_MS, this.#recent.slowFromMs)) return;
    const waited = this.timeline.explain(wait);
    const phases: Phases = {
      ...waited,
      connection_ms: waited.connection_ms + connectionMs,
      executing_ms: waited.executing_ms + executingMs,
    };
    const { address, command, keys, keyspace, name, protocol, user } = request;
    const key = keys[0] ?? null;
    this.#recent.addSlow({ replica: '', protocol, user, address, name, command, keyspace, key, ...times, ...phases });
  }
}
