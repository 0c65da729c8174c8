import { systemClock } from '../../base/clock.js';
import { sleep } from '../../base/timers.js';
import { connect, type KvorumClient } from '../../client/client.js';

const MARKER_KEY = 'report:marker';
/** The pause between two reads of a replica that lacks the marker; it bounds the resolution of a sample. */
const POLL_MS = 2;
/** The pause between samples, which keeps the probe's own load negligible. */
const SAMPLE_PAUSE_MS = 20;
/** A replica that lags longer than this is not catching up. */
const LAG_MAX_MS = 30_000;

/**
 * Measures replication lag as a client sees it: the time from the acknowledgement of a marker write until the slowest
 * other replica returns the marker from its local state.
 */
export class LagProbe implements Disposable {
  readonly #writer: KvorumClient;
  readonly #readers: readonly KvorumClient[];

  /** `writer` is the HTTP address of the replica that takes the load, and `others` those of the remaining replicas. */
  constructor(writer: string, others: readonly string[], keyspace: string) {
    this.#writer = connect({ node: writer, keyspace });
    this.#readers = others.map((node) => connect({ node, keyspace }));
  }

  /**
   * Samples until `load` settles, then waits until every replica has caught up. Returns at least one sample in
   * milliseconds, or none without other replicas.
   */
  async sampleDuring(load: Promise<unknown>): Promise<number[]> {
    if (this.#readers.length === 0) return [];
    const ended = new AbortController();
    const end = (): void => ended.abort();
    load.then(end, end);
    const samples: number[] = [];
    do {
      samples.push(await this.#sample());
      await sleep(SAMPLE_PAUSE_MS);
    } while (!ended.signal.aborted);
    await this.#sample();
    return samples;
  }

  /** Takes one sample. Every engine applies one replica's writes in order, so all earlier writes have arrived too. */
  async #sample(): Promise<number> {
    const marker = String(systemClock.monotonicMs());
    await this.#writer.put(MARKER_KEY, marker);
    const startMs = systemClock.monotonicMs();
    const signal = AbortSignal.timeout(LAG_MAX_MS);
    await Promise.all(
      this.#readers.map(async (reader) => {
        while ((await reader.get(MARKER_KEY, { consistency: 'one', signal }))?.value !== marker) await sleep(POLL_MS);
      }),
    );
    return systemClock.monotonicMs() - startMs;
  }

  [Symbol.dispose](): void {
    for (const client of [this.#writer, ...this.#readers]) client.close();
  }
}
