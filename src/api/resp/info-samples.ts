/** The bytes transferred by all connections since the start. */
export interface Traffic {
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

/** The shortest period of a rate. */
const PERIOD_MS = 1000;

/** The fields of INFO that need a history. Only INFO takes samples, so that other commands pay nothing for them. */
export class InfoSamples {
  readonly startupBytes: number;
  #peaks = new WeakMap<object, number>();
  readonly #downSinceMs = new WeakMap<object, number>();
  #traffic = { uptimeMs: 0, receivedBytes: 0, sentBytes: 0 };
  #rates: Traffic = { receivedBytes: 0, sentBytes: 0 };

  constructor(startupBytes: number) {
    this.startupBytes = startupBytes;
  }

  /** The most bytes that were seen for `owner`, including these. */
  peak(owner: object, bytes: number): number {
    const peak = Math.max(bytes, this.#peaks.get(owner) ?? 0);
    this.#peaks.set(owner, peak);
    return peak;
  }

  resetPeaks(): void {
    this.#peaks = new WeakMap();
  }

  /** The seconds for which every sample has found the keyspace without a master. */
  downSeconds(keyspace: object, isDown: boolean, uptimeMs: number): number {
    if (!isDown) this.#downSinceMs.delete(keyspace);
    else if (!this.#downSinceMs.has(keyspace)) this.#downSinceMs.set(keyspace, uptimeMs);
    return Math.floor((uptimeMs - (this.#downSinceMs.get(keyspace) ?? uptimeMs)) / 1000);
  }

  /** The bytes per second between the last two samples. */
  rates(traffic: Traffic, uptimeMs: number): Traffic {
    const before = this.#traffic;
    const elapsedMs = uptimeMs - before.uptimeMs;
    if (elapsedMs < PERIOD_MS) return this.#rates;
    const rateOf = (field: keyof Traffic): number => (1000 * Math.max(0, traffic[field] - before[field])) / elapsedMs;
    this.#traffic = { ...traffic, uptimeMs };
    return (this.#rates = { receivedBytes: rateOf('receivedBytes'), sentBytes: rateOf('sentBytes') });
  }
}
