import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError, toKvorumError, type KvorumError } from '../../base/errors/error.js';
import { MirrorFeed, type FeedSource, type OnCollection } from './mirror-feed.js';
import type { MirrorTarget } from './mirror-target.js';

/** The backoff between attempts, which doubles while they make no progress. */
const PAUSE_MS = { min: 200, max: 10_000 };
/** The minimum interval between checks of the target. */
const CHECK_MS = 1000;
/**
 * The check interval as a multiple of the last check's duration, which limits checks and repairs to 5 % of the time.
 */
const CHECK_SPACING = 20;
/** The interval between probe reads, which distinguish an idle keyspace from an unreachable one. */
const PROBE_MS = 10_000;
/** Errors that only a full copy resolves: the stored position is unusable, or the target does not match it. */
const NEEDS_COPY: ReadonlySet<string> = new Set(['compacted', 'causal_history_lost', 'mirror_target_changed']);

export interface MirrorOptions {
  readonly source: FeedSource;
  readonly target: MirrorTarget;
  /** Whether to start with a full copy, whatever position the target has. */
  readonly full: boolean;
  readonly signal: AbortSignal;
  /** Without it, a collection ends the mirror. */
  readonly onCollection?: OnCollection | undefined;
  readonly onCopied: (keys: number) => void;
  readonly onApplied: (changes: number) => void;
  /** A test read that rejects while the keyspace is unreachable. */
  readonly probe: (signal: AbortSignal) => Promise<unknown>;
  /** Reports the start of a source outage, or with null its end. */
  readonly onOutage: (error: KvorumError | null) => void;
  /** Reports an error after which the mirror backs off and retries. */
  readonly onTrouble: (error: KvorumError, willCopy: boolean) => void;
}

/** Keeps the target equal to the keyspace until aborted. Rejects on a permanent error. */
export async function runMirror(options: MirrorOptions): Promise<void> {
  await new Mirror(options).run();
}

class Mirror {
  readonly #options: MirrorOptions;
  #needsCopy: boolean;
  #pauseMs = PAUSE_MS.min;
  /** The last attempt ended because a check found the target changed. */
  #isRepairing = false;

  constructor(options: MirrorOptions) {
    this.#options = options;
    this.#needsCopy = options.full;
  }

  async run(): Promise<void> {
    const { onTrouble, signal } = this.#options;
    while (!signal.aborted) {
      const error = await this.#attempt();
      if (signal.aborted) return;
      if (!isKvorumError(error)) throw error;
      const willCopy = NEEDS_COPY.has(error.code);
      if (error.spec.retry === 'never' && !willCopy) throw error;
      this.#needsCopy ||= willCopy;
      onTrouble(error, willCopy);
      await sleep(this.#pauseMs, undefined, { signal }).catch(() => undefined);
      this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS.max);
    }
  }

  /** Mirrors over one connection to the target, and returns the error that has ended it. */
  async #attempt(): Promise<unknown> {
    const { onCollection, onCopied, signal: outer, source, target } = this.#options;
    const ending = new AbortController();
    const { signal } = ending;
    setMaxListeners(0, signal); // Each watch adds a listener.
    const end = (): void => ending.abort();
    outer.addEventListener('abort', end, { once: true });
    try {
      const stored = await target.open();
      const position = this.#needsCopy ? null : stored;
      const feed = new MirrorFeed(source, position, signal, onCollection);
      const startMs = performance.now();
      if (position === null) {
        onCopied(await target.replace(feed.state(), () => feed.position));
        this.#needsCopy = false;
        this.#pauseMs = PAUSE_MS.min;
      }
      const firstDelayMs = this.#isRepairing ? CHECK_SPACING * (performance.now() - startMs) : 0;
      this.#isRepairing = false;
      return await Promise.race([
        this.#follow(feed),
        this.#keepChecking(firstDelayMs, signal),
        this.#keepProbing(signal),
      ]);
    } catch (error) {
      return error;
    } finally {
      outer.removeEventListener('abort', end);
      end();
      target.close();
    }
  }

  async #follow(feed: MirrorFeed): Promise<never> {
    const { onApplied, target } = this.#options;
    for (;;) {
      const before = feed.position;
      const changes = await feed.next();
      if (changes.length > 0 || feed.position !== before) await target.apply(changes, feed.position);
      if (changes.length > 0) onApplied(changes.length);
      this.#pauseMs = PAUSE_MS.min;
    }
  }

  /** Probes the source periodically: a watch reconnects silently, so an outage would look like an idle keyspace. */
  async #keepProbing(signal: AbortSignal): Promise<never> {
    const { onOutage, probe } = this.#options;
    for (let wasDown = false; ;) {
      await sleep(PROBE_MS, undefined, { signal });
      const failure = await probe(signal).then(() => null, toKvorumError);
      signal.throwIfAborted();
      if (wasDown !== (failure !== null)) onOutage(failure);
      wasDown = failure !== null;
    }
  }

  /** Checks the target periodically, which also detects a broken connection while the keyspace is idle. */
  async #keepChecking(firstDelayMs: number, signal: AbortSignal): Promise<never> {
    for (let pauseMs = firstDelayMs; ;) {
      await sleep(Math.min(pauseMs, 2 ** 31 - 1), undefined, { signal });
      const startMs = performance.now();
      await this.#options.target.check().catch((error: unknown) => {
        this.#isRepairing = isKvorumError(error) && error.code === 'mirror_target_changed';
        throw error;
      });
      pauseMs = Math.max(CHECK_MS, CHECK_SPACING * (performance.now() - startMs));
    }
  }
}
