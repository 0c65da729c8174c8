/** Faults of one part that last until the clients have found their way around them. */
import { isError } from '../../../../commands/replies.js';
import type { LastingFaultKind } from '../../plan/mixed-clients.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { chance, pick } from '../../plan/random.js';
import { MIXED_KEYSPACE } from '../../world/options.js';
import { isReady } from '../../world/served.js';
import { Violation, type SimProcess } from '../../world/types.js';
import { TAGS, type ClientParts, type MixedClient } from '../mixed/client.js';
import { RedisConnection, shown } from '../mixed/redis.js';
import { balanced, ioredis, jedis, redisPy, type Library } from './discovery.js';

/** The phases, in request timeouts. The bound covers the detection, and the timeout of a request that has met the fault. */
const TIMEOUTS = { before: 0.2, bound: 3, observed: 1, recovery: 8 } as const;
/** A client's pause between two writes, in heartbeat intervals. */
const PAUSE_HEARTBEATS = 3;

/** Each fault harms one of the replicas `among`, which have clients, and returns its repair. */
const FAULTS: Readonly<Record<LastingFaultKind, (parts: ClientParts, among: readonly SimProcess[]) => () => void>> = {
  'slow-disk': ({ cluster, prng }, among) => {
    const { disk } = pick(prng, among);
    const { faults } = disk;
    disk.faults = { syncMeanMs: pick(prng, [1, 2]) * cluster.knobs.diskStallMs, slowTail: 0 };
    return () => void (disk.faults = faults);
  },
  'cut-link': (parts, among) => {
    const [from, to] = linkAt(parts, among);
    return cut(parts, [
      [from, to],
      [to, from],
    ]);
  },
  'one-way-link': (parts, among) => cut(parts, [linkAt(parts, among)]),
  // One replica keeps its links, and no two others reach each other.
  star: (parts) => {
    const others = shuffled(parts.prng, parts.cluster.replicas).slice(1);
    return cut(
      parts,
      others.flatMap((from) => others.flatMap((to): Link[] => (from === to ? [] : [[from, to]]))),
    );
  },
};

type Link = readonly [from: SimProcess, to: SimProcess];

/** Draws a link from or to one of the replicas `among`. */
function linkAt({ cluster, prng }: ClientParts, among: readonly SimProcess[]): Link {
  const one = pick(prng, among);
  const other = pick(
    prng,
    cluster.replicas.filter((each) => each !== one),
  );
  return chance(prng, 0.5) ? [one, other] : [other, one];
}

/** Cuts the links, either silently or with errors at the sender, and returns their repair. */
function cut({ cluster: { network }, prng }: ClientParts, links: readonly Link[]): () => void {
  const isSilent = chance(prng, 0.5);
  for (const [from, to] of links) network.cut(from.id, to.id, isSilent);
  return () => network.healAll();
}

/** Writes steadily through one library, and goes on after errors. */
class Writer {
  /** The number of acknowledged writes. */
  done = 0;
  readonly #parts: ClientParts;
  readonly #name: string;
  readonly #library: Library;
  readonly #keepsConnection: boolean;
  #connection: RedisConnection | null = null;

  constructor(parts: ClientParts, libraryOf: (parts: ClientParts) => Library) {
    this.#parts = parts;
    this.#name = libraryOf.name;
    this.#library = libraryOf(parts);
    // A load balancer chooses only for new connections.
    this.#keepsConnection = libraryOf !== balanced;
  }

  get at(): SimProcess | undefined {
    return this.#connection?.at;
  }

  /** Writes one key, on a new connection if the old one was closed. Returns what went wrong, or null. */
  async write(limitMs: number): Promise<string | null> {
    const { cluster, prng } = this.#parts;
    const set = ['set', `${pick(prng, TAGS)}${this.#name}`, String(this.done)];
    let trouble = 'finds no replica';
    for (let attempts = 2; attempts > 0; attempts--) {
      const connection = this.#connection?.isOpen === true ? this.#connection : await this.#connect();
      if (connection === null) break;
      const sentMs = cluster.nowMs;
      const [reply] = await connection.exchange([set], cluster.attemptMs);
      const tookMs = Math.round(cluster.nowMs - sentMs);
      const isClosed = !connection.isOpen;
      if (!this.#keepsConnection || shown(reply).startsWith('READONLY ')) connection.close();
      if (!isError(reply)) this.done++;
      if (!isError(reply) && tookMs <= limitMs) return null;
      trouble = `at ${connection.at.id} is answered ${shown(reply)} after ${tookMs} ms`;
      if (!isClosed || tookMs > limitMs) break;
    }
    return `a write of ${this.#name} ${trouble}`;
  }

  async #connect(): Promise<RedisConnection | null> {
    const at = await this.#library.find(() => this.#connection?.end());
    if (at === undefined) return null;
    const connection = (this.#connection = new RedisConnection(this.#parts, at));
    await connection.exchange([['select', MIXED_KEYSPACE]], this.#parts.cluster.attemptMs);
    return connection;
  }
}

/**
 * Brings on one fault under steady writes. After a bound, and while the fault lasts, every write of every library must succeed
 * at the usual latency. All replicas must be ready despite a broken link, and after any repair.
 */
export class LastingFault implements MixedClient {
  readonly #parts: ClientParts;
  readonly #kind: LastingFaultKind;
  /** Whether a write that begins now must succeed. */
  #isStrict = false;
  #isOver = false;

  constructor(parts: ClientParts, kind: LastingFaultKind) {
    this.#parts = parts;
    this.#kind = kind;
  }

  async round(): Promise<void> {
    if (this.#isOver) return;
    const { cluster } = this.#parts;
    const { requestTimeoutMs } = cluster.knobs;
    // The followers of an unpartitioned semisync keyspace refuse writes, so its clients need Sentinel.
    const needsSentinel = cluster.engine === 'semisync' && cluster.firstPartitions === 1;
    const libraries = [ioredis, redisPy, jedis, ...(needsSentinel ? [] : [balanced])];
    const writers = libraries.map((libraryOf) => new Writer(this.#parts, libraryOf));
    const writing = writers.map((writer) => this.#keepWriting(writer).catch((error: unknown) => cluster.fail(error)));
    await this.#untilAllWrite(writers, TIMEOUTS.before * requestTimeoutMs);
    const repair = FAULTS[this.#kind](
      this.#parts,
      writers.flatMap(({ at }) => at ?? []),
    );
    await cluster.sleep(TIMEOUTS.bound * requestTimeoutMs);
    this.#isStrict = true;
    await this.#untilAllWrite(writers, TIMEOUTS.observed * requestTimeoutMs);
    this.#isStrict = false;
    if (this.#kind !== 'slow-disk') await this.#untilReady(0, 'with');
    repair();
    await this.#untilReady(TIMEOUTS.recovery * requestTimeoutMs, 'after');
    this.#isOver = true;
    await Promise.all(writing);
    cluster.statistics.calm.lastingFaults++;
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  async #keepWriting(writer: Writer): Promise<void> {
    const { cluster } = this.#parts;
    while (!this.#isOver) {
      const wasStrict = this.#isStrict;
      const trouble = await writer.write(cluster.knobs.electionTimeoutMs[1]);
      if (trouble === null) cluster.statistics.clients.ok++;
      else if (wasStrict && this.#isStrict) throw new Violation('fault-avoided', `with a ${this.#kind}, ${trouble}`);
      await cluster.sleep(PAUSE_HEARTBEATS * cluster.knobs.heartbeatMs);
    }
  }

  async #untilAllWrite(writers: readonly Writer[], durationMs: number): Promise<void> {
    const { cluster } = this.#parts;
    const before = writers.map(({ done }) => done);
    await cluster.sleep(durationMs);
    const stuck = writers.find(({ done }, at) => done === before[at]);
    if (stuck !== undefined && this.#isStrict)
      throw new Violation(
        'fault-avoided',
        `with a ${this.#kind}, a client at ${stuck.at?.id} writes nothing for ${durationMs} ms`,
      );
  }

  async #untilReady(withinMs: number, when: 'with' | 'after'): Promise<void> {
    const { cluster } = this.#parts;
    const untilMs = cluster.nowMs + withinMs;
    for (let late; (late = cluster.replicas.find((each) => !isReady(each))) !== undefined;) {
      const detail = late.served?.router.readiness().find(({ ok }) => !ok)?.detail;
      if (cluster.nowMs >= untilMs)
        throw new Violation('fault-avoided', `${when} a ${this.#kind}, ${late.id} stays unready: ${detail}`);
      await cluster.sleep(cluster.knobs.electionTimeoutMs[1]);
    }
  }
}
