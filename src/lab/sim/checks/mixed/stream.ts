import { Violation } from '../../world/types.js';
import { tagOf } from './ledger.js';

/** The keys that one connection writes in one round. A value is the numbers of its writes, joined by `+`. */
export class WriteStream {
  readonly keys: readonly string[];
  /** The key of each acknowledged write, by its number. */
  readonly acknowledged = new Map<number, string>();

  constructor(keys: readonly string[]) {
    this.keys = keys;
  }
}

interface Sighting {
  readonly stream: WriteStream;
  readonly key: string;
  readonly writes: readonly number[];
  /** The writes that the reader had made or seen before, within the scope of the key. */
  readonly known: readonly number[];
}

/**
 * Checks what one connection reads of any stream: acknowledged writes have taken effect in the order sent, and the reads
 * never go back. With a leader that holds among the keys of a hash tag, and otherwise for each key.
 */
export class StreamCheck {
  readonly #isOrdered: boolean;
  readonly #known = new Map<string, readonly number[]>();
  readonly #sightings: Sighting[] = [];

  constructor(isOrdered: boolean) {
    this.#isOrdered = isOrdered;
  }

  /** Records a write that the connection has made or seen, and returns the earlier ones of its scope. */
  #learn(stream: WriteStream, key: string, number: number): readonly number[] {
    const scope = this.#isOrdered ? `${tagOf(key)} ${stream.keys[0]}` : key;
    const known = this.#known.get(scope) ?? [];
    if (!known.includes(number)) this.#known.set(scope, [...known, number]);
    return known;
  }

  wrote(stream: WriteStream, key: string, number: number): void {
    stream.acknowledged.set(number, key);
    this.#learn(stream, key, number);
  }

  /** Records a read. `before` is the number of the command if the connection reads its own stream. */
  read(stream: WriteStream, key: string, value: string, before = Number.POSITIVE_INFINITY): void {
    const writes = value.split('+').filter(Boolean).map(Number);
    if (writes.some((write) => write > before))
      throw new Violation('pipeline-order', `command ${before} finds the later write of ${value} in ${key}`);
    this.#sightings.push({ stream, key, writes, known: this.#learn(stream, key, writes.at(-1) ?? 0) });
  }

  /** Throws Violation. A write without an acknowledgement may take effect at any time, so this waits for all replies. */
  verify(): void {
    for (const { key, known, stream, writes } of this.#sightings) {
      const { acknowledged } = stream;
      const ordered = writes.filter((write) => acknowledged.has(write));
      if (ordered.some((write, at) => write <= (ordered[at - 1] ?? 0)))
        throw new Violation(
          'pipeline-order',
          `the writes of one connection took effect as ${ordered.join(' ')} in ${key}`,
        );
      if (!this.#isOrdered && ordered.length < writes.length) continue;
      const floor = Math.max(0, ...known.filter((write) => acknowledged.has(write)));
      for (const [number, written] of acknowledged) {
        if (written !== key || number > floor || number <= (ordered.at(-1) ?? 0)) continue;
        const detail = `a connection that knows write ${floor} finds "${writes.join(' ')}" in ${key}, without write ${number}`;
        throw new Violation('pipeline-monotonic', detail);
      }
    }
  }
}
