import type { Reply } from '../../../../commands/index.js';
import { SCRIPT } from '../../checks/merging/commands.js';
import { chance, pick } from '../../plan/random.js';
import { Violation, type SimProcess } from '../../world/types.js';
import { partsOf, type Words } from '../collection-calls.js';
import { TAGS, type ClientParts, type MixedClient } from '../mixed/client.js';
import { shown } from '../mixed/redis.js';
import type { Library } from './discovery.js';
import { LibraryClient } from './library-client.js';

/** The share of rounds that are skipped while nothing changes, since their requests would only cost time. */
const SKIP_CHANCE = 0.85;
const RESUBSCRIBE_MS = 50;
const BLOCK_SECONDS = 1;
/** Messages may be lost while a subscriber reconnects. A subscriber that misses all of them for this many election timeouts is deaf. */
const DEAF_TIMEOUTS = 10;
/** The fewest missed messages of a deaf subscriber, because a publisher that pauses proves nothing. */
const DEAF_MESSAGES = 4;
const INCREMENT_SCRIPT = "return redis.call('incr', KEYS[1])";

/** An application that handles no errors. It has a writer, a subscriber and, with a leader, a worker that blocks on a queue. */
export class Application implements MixedClient {
  readonly #parts: ClientParts;
  readonly #name: string;
  readonly #writer: LibraryClient;
  readonly #subscriber: LibraryClient;
  readonly #worker: LibraryClient;
  /** The acknowledged value of each key. No other client writes these keys. */
  readonly #values = new Map<string, number>();
  readonly #jobs = { pushed: 0, popped: 0 };
  /** The times of the publications since the subscriber last heard one. */
  #unheardMs: number[] = [];
  #seen = { state: '', sinceMs: 0 };
  #rounds = 0;
  #working: Promise<void> | null = null;
  #isFinishing = false;

  constructor(parts: ClientParts, libraryOf: (parts: ClientParts) => Library) {
    this.#parts = parts;
    this.#name = parts.connection.name;
    this.#writer = new LibraryClient(parts, libraryOf(parts));
    this.#subscriber = new LibraryClient(parts, libraryOf(parts));
    this.#worker = new LibraryClient(parts, libraryOf(parts));
    this.#subscriber.onMessage = () => {
      this.#unheardMs = [];
      parts.cluster.statistics.calm.messages++;
    };
  }

  async round(): Promise<void> {
    const { cluster, prng } = this.#parts;
    if (this.#rounds++ === 0) {
      this.#subscribe().catch((error: unknown) => cluster.fail(error));
      if (cluster.isOrdered) this.#working = this.#work().catch((error: unknown) => cluster.fail(error));
    }
    if (!this.#isEventful() && chance(prng, SKIP_CHANCE)) return;
    const key = pick(prng, TAGS) + this.#name;
    const steps = [() => this.#set(`${key}:${this.#rounds}`), () => this.#publish()];
    if (cluster.isOrdered || cluster.merges) steps.push(() => this.#increment(key));
    if (cluster.isOrdered) steps.push(() => this.#push());
    await pick(prng, steps)();
  }

  async finish(): Promise<void> {
    this.#isFinishing = true;
    await this.#working;
    this.#expect('the last job', this.#jobs.popped, this.#jobs.pushed);
    const values = [...this.#values];
    const replies = await this.#writer.call(values.map(([key]) => ['get', key]));
    for (const [at, [key, value]] of values.entries()) this.#expect(key, replies[at], value);
  }

  /** Whether the cluster's metadata, a leader or a departure has just changed. */
  #isEventful(): boolean {
    const { knobs, nowMs, replicas } = this.#parts.cluster;
    const stateOf = ({ member, served }: SimProcess): unknown[] => [
      member?.appliedIndex,
      served?.router.departure.stage,
      served?.router.groups.map((group) => group.leader()?.id),
    ];
    const state = JSON.stringify(replicas.map(stateOf));
    if (state !== this.#seen.state) this.#seen = { state, sinceMs: nowMs };
    return nowMs - this.#seen.sinceMs < knobs.electionTimeoutMs[0];
  }

  /** Each key is set once, so that no later write hides a lost one. */
  async #set(key: string): Promise<void> {
    const [, read] = await this.#writer.call([
      ['set', key, '1'],
      ['get', key],
    ]);
    this.#values.set(key, 1);
    // A leaderless session ends with its connection, and the GET may have been sent again on another.
    if (this.#parts.cluster.isOrdered) this.#expect(key, read, 1);
  }

  async #increment(key: string): Promise<void> {
    const { cluster, prng } = this.#parts;
    // The specification of merging keyspaces knows only its own script.
    const script = cluster.isOrdered
      ? ['eval', INCREMENT_SCRIPT, '1', key]
      : ['eval', SCRIPT, '1', key, `incrby ${key} 1`];
    const command = pick<Words>(prng, [['incrby', key, '1'], script]);
    for (const reply of await this.#writer.call(Array.from({ length: prng.between(1, 3) }, () => command))) {
      const value = (this.#values.get(key) ?? 0) + 1;
      this.#values.set(key, value);
      if (cluster.isOrdered) this.#expect(key, reply, value);
    }
  }

  async #push(): Promise<void> {
    await this.#writer.call([['rpush', `${this.#name}:jobs`, String(++this.#jobs.pushed)]]);
  }

  async #work(): Promise<void> {
    for (;;) {
      const isLast = this.#isFinishing;
      const [reply = null] = await this.#worker.call(
        [['blpop', `${this.#name}:jobs`, String(BLOCK_SECONDS)]],
        1000 * BLOCK_SECONDS,
      );
      if (reply !== null) this.#expect('the next job', partsOf(reply)[1], ++this.#jobs.popped);
      else if (isLast) return;
    }
  }

  async #publish(): Promise<void> {
    const { cluster } = this.#parts;
    const deafMs = cluster.nowMs - (this.#unheardMs[0] ?? cluster.nowMs);
    if (this.#unheardMs.length >= DEAF_MESSAGES && deafMs > DEAF_TIMEOUTS * cluster.knobs.electionTimeoutMs[1]) {
      const detail = `${this.#name} at ${this.#subscriber.where} has heard no message for ${Math.round(deafMs)} ms`;
      throw new Violation('subscriber-hears', detail);
    }
    this.#unheardMs.push(cluster.nowMs);
    await this.#writer.call([['publish', this.#name, String(this.#rounds)]]);
  }

  async #subscribe(): Promise<void> {
    while (!this.#isFinishing) {
      if (!this.#subscriber.isConnected) await this.#subscriber.call([['subscribe', this.#name]]);
      await this.#parts.cluster.sleep(RESUBSCRIBE_MS);
    }
  }

  #expect(what: string, found: Reply | undefined, expected: number): void {
    if (shown(found) === String(expected)) return;
    throw new Violation('applied-once', `${this.#name} finds that ${what} is ${shown(found)}, and not ${expected}`);
  }
}
