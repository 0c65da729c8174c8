import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Command, KeyString } from '../../../kv/types.js';
import type { Level, ReadWaiter } from '../../router.js';
import type { MergeRequest } from './merge-queue.js';

export interface FetchingWritesOptions {
  /** See `QuorumReads.fetch`. */
  fetch(level: Level, keys: readonly KeyString[], waiter: ReadWaiter): void;
  canMeet(level: Level): boolean;
}

interface Waiting {
  readonly request: MergeRequest;
  readonly readLevel: Level;
  readonly write: (command: Command) => void;
  /** The number of unanswered fetches. */
  fetches: number;
  error: KvorumError | null;
}

/**
 * The writes that wait until this member has the versions of their keys that a read at the keyspace's level would show.
 * Fetches run concurrently, and writes leave in arrival order, so a blind write queues here too unless the queue is empty.
 *
 * A failed fetch refuses a write whose own level needs the same members. A write at a weaker level has chosen
 * availability, and runs on the local state.
 */
export class FetchingWrites {
  readonly #options: FetchingWritesOptions;
  readonly #waiting = new Set<Waiting>();
  #bytes = 0;
  #isReleasing = false;

  constructor(options: FetchingWritesOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** False during a release: a write derives its causal context from the pending writes, which must all precede it. */
  get isPending(): boolean {
    return !this.isEmpty && !this.#isReleasing;
  }

  add(request: MergeRequest, readLevel: Level, keys: readonly KeyString[], write: Waiting['write']): void {
    if (!this.isEmpty && this.#bytes + request.bytes > LIMITS.uncommittedBytes)
      return request.onError(request.token, new KvorumError('busy', 'Too many writes are waiting'));
    const probes = splitIntoProbes(keys);
    const waiting: Waiting = { request, readLevel, write, fetches: probes.length, error: null };
    this.#bytes += request.bytes;
    this.#waiting.add(waiting);
    const onReadable = (): void => {
      waiting.fetches--;
      this.release();
    };
    const onError = (_token: number, error: KvorumError): void => {
      if (needsFetch(waiting)) waiting.error = error;
      onReadable();
    };
    // The writes of a rewind fetch too. Those of clients are refused when they leave the queue.
    for (const probe of probes) this.#options.fetch(readLevel, probe, { passesRewind: true, onReadable, onError });
  }

  /** Passes on the first writes that need not wait any longer. Also called at each tick, since members may have failed. */
  release(): void {
    if (this.#isReleasing) return;
    this.#isReleasing = true;
    try {
      for (const waiting of this.#waiting) {
        const { error, fetches, readLevel, request, write } = waiting;
        if (fetches > 0 && (needsFetch(waiting) || this.#options.canMeet(readLevel))) return;
        this.#remove(waiting);
        if (error === null) write(request.command);
        else request.onError(request.token, error);
      }
    } finally {
      this.#isReleasing = false;
    }
  }

  failAll(error: KvorumError): void {
    for (const waiting of this.#waiting) {
      this.#remove(waiting);
      waiting.request.onError(waiting.request.token, error);
    }
  }

  #remove(waiting: Waiting): void {
    this.#waiting.delete(waiting);
    this.#bytes -= waiting.request.bytes;
  }
}

function needsFetch({ readLevel, request: { level } }: Waiting): boolean {
  return level === readLevel || level === 'all';
}

function splitIntoProbes(keys: readonly KeyString[]): readonly KeyString[][] {
  const probes: KeyString[][] = [];
  let bytes = 0;
  for (const key of keys) {
    const last = probes.at(-1);
    bytes += key.length;
    if (last !== undefined && last.length < LIMITS.probeKeys && bytes <= LIMITS.probeBytes) last.push(key);
    else {
      probes.push([key]);
      bytes = key.length;
    }
  }
  return probes;
}
