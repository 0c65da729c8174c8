import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError, toKvorumError, type KvorumError } from '../../base/errors/error.js';
import { MirrorFeed, type FeedSource } from './mirror-feed.js';
import type { MirrorTarget } from './mirror-target.js';

/** Between two attempts: it doubles while they achieve nothing. */
const PAUSE_MS = { min: 200, max: 10_000 };
/** Between two checks of the target, at least ... */
const CHECK_MS = 1000;
/** ... and so many times the duration of the last one: checks, and the copies that they cause, take 5 % of the time. */
const CHECK_SPACING = 20;
/** Between two reads that tell an idle keyspace from an unreachable one. */
const PROBE_MS = 10_000;
/** The stored position leads nowhere, or the target is not what the position says: only a full copy helps. */
const NEEDS_COPY: ReadonlySet<string> = new Set(['compacted', 'causal_history_lost', 'mirror_target_changed']);

export interface MirrorOptions {
  readonly source: FeedSource;
  readonly target: MirrorTarget;
  /** Copies everything first, whatever the target has. */
  readonly full: boolean;
  readonly signal: AbortSignal;
  readonly onCopied: (keys: number) => void;
  readonly onApplied: (changes: number) => void;
  /** Rejects while the keyspace cannot be read. */
  readonly probe: (signal: AbortSignal) => Promise<unknown>;
  /** The keyspace cannot be read; null: it can again. */
  readonly onOutage: (error: KvorumError | null) => void;
  /** The mirror goes on after a pause. */
  readonly onTrouble: (error: KvorumError, willCopy: boolean) => void;
}

/** Keeps the target equal to the keyspace until the signal comes. Rejects with an error that does not pass by itself. */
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
    const { onCopied, signal: outer, source, target } = this.#options;
    const ending = new AbortController();
    const { signal } = ending;
    setMaxListeners(0, signal); // One for each watch.
    const end = (): void => ending.abort();
    outer.addEventListener('abort', end, { once: true });
    try {
      const stored = await target.open();
      const position = this.#needsCopy ? null : stored;
      const feed = new MirrorFeed(source, position, signal);
      const startMs = performance.now();
      if (position === null) {
        onCopied(await target.replace(feed.state(), () => feed.position));
        this.#needsCopy = false;
        this.#pauseMs = PAUSE_MS.min;
      }
      const restMs = this.#isRepairing ? CHECK_SPACING * (performance.now() - startMs) : 0;
      this.#isRepairing = false;
      return await Promise.race([this.#follow(feed), this.#keepChecking(restMs, signal), this.#keepProbing(signal)]);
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

  /** A watch waits for the cluster in silence, so an outage looks like an idle keyspace. */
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

  /** Also notices a broken connection while the keyspace is idle. */
  async #keepChecking(restMs: number, signal: AbortSignal): Promise<never> {
    for (let pauseMs = restMs; ;) {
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
