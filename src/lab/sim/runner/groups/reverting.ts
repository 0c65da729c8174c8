import { createPrng, type Prng } from '../../../../base/prng.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import { SUPPORTED_LEVEL } from '../../../../state-machine/supported-level.js';
import type { PartitionHistories } from '../../checks/archive/histories.js';
import { Copies } from '../../checks/revert/copies.js';
import { Lanes } from '../../checks/revert/lanes.js';
import { REVERTED_SHAPE, type RewindModel } from '../../checks/revert/values.js';
import type { Bucket } from '../../clients/archive/target.js';
import type { ClientParts } from '../../clients/mixed/client.js';
import type { Cluster } from '../../clients/mixed/cluster.js';
import { Connection } from '../../clients/mixed/connection.js';
import type { Request } from '../../clients/revert/command.js';
import { Jobs } from '../../clients/revert/jobs.js';
import { Operator } from '../../clients/revert/operator.js';
import { Pipeliner, RewindLog } from '../../clients/revert/pipeliner.js';
import { Shop } from '../../clients/revert/shop.js';
import { flushedCopiesOf, REVERTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { Violation, type Observer } from '../../world/types.js';
import type { ClientsOptions } from './clients.js';

const POLL_MS = 50;
/** The longest delay of a rewind's request, in which the shops meet the state between two requests. */
const REQUEST_DELAY_MS = 80;
/** The time after healing in which the commands must end. A cut-off archiver and its claim take a third of it. */
const ENDED_WITHIN_MS = 90_000;
/** The chance that the keyspace is split beside a rewind, and the longest delay of that. */
const SPLIT = { chance: 0.3, withinMs: 300 } as const;
/** The share of undos beside which the shops may flush. No model can judge the keys of such an undo once they have. */
const FLUSHED_UNDO_CHANCE = 0.15;

/** Undoes and rewinds a keyspace of its own in an archived world, while a shop uses that keyspace. */
export class Reverting {
  readonly #parts: ClientsOptions;
  readonly #cluster: Cluster;
  readonly #prng: Prng;
  readonly #model: RewindModel;
  readonly #rewinds = new RewindLog();
  readonly #shops: readonly Pick<Shop, 'press' | 'run' | 'stop'>[];
  readonly #operator: Operator;
  #hasEnded = false;
  #hasSplit = false;
  #mayFlush = true;

  constructor(parts: ClientsOptions, cluster: Cluster, histories: PartitionHistories, bucket: Bucket) {
    const prng = (this.#prng = createPrng(parts.plan.seed).fork('reverts'));
    const lanes = new Lanes(histories);
    const model = (this.#model = cluster.isOrdered ? lanes : new Copies(histories, cluster));
    this.#parts = parts;
    this.#cluster = cluster;
    const partsOf = (name: string): ClientParts => ({
      cluster,
      connection: new Connection(name, cluster, prng),
      prng: prng.fork(name),
    });
    this.#shops = [
      ...['shop1', 'shop2'].map((name) => new Shop({ ...partsOf(name), model, mayFlush: () => this.#mayFlush })),
      ...['pipeliner1', 'pipeliner2'].map((name) => new Pipeliner(partsOf(name), this.#rewinds)),
      ...(cluster.isOrdered ? [new Jobs(partsOf('jobs'), lanes)] : []),
    ];
    const beforeRewinding = (request: Request): Promise<void> => {
      for (const shop of this.#shops) shop.press();
      if (request === 'close' && chance(prng, SPLIT.chance))
        cluster.after(prng.between(0, SPLIT.withinMs), () => this.#split());
      return cluster.sleep(prng.between(0, REQUEST_DELAY_MS));
    };
    const options = { cluster, time: parts.world.time, bucket, histories, lanes, beforeRewinding };
    this.#operator = new Operator({ ...options, prng: prng.fork('operator') });
  }

  get observers(): readonly Observer[] {
    return [this.#model, this.#rewinds];
  }

  start(): void {
    this.#run().then(
      () => (this.#hasEnded = true),
      (error: unknown) => this.#cluster.fail(error),
    );
  }

  /** Requires that the commands end in a healed cluster, and that every member is then open. Throws Violation. */
  async finish(): Promise<void> {
    const [cluster, { plan, run }] = [this.#cluster, this.#parts];
    await run(cluster.nowMs + ENDED_WITHIN_MS, () => this.#hasEnded);
    if (!this.#hasEnded)
      throw new Violation('revert-ends', `after healing, no command ends; the last error: ${this.#operator.lastError}`);
    const closed = (): readonly string[] =>
      cluster.replicas.flatMap(({ id, served }) =>
        [...(served?.members ?? [])].flatMap(([group, { reader }]) =>
          reader.isRewinding === true ? `${group} at ${id}` : [],
        ),
      );
    await run(cluster.nowMs + plan.livenessMs, () => closed().length === 0);
    if (closed().length > 0) throw new Violation('rewind-ends', `${closed().join(', ')} stay closed`);
    cluster.statistics.revert.lanesCompared = this.#model.compared;
  }

  /** The commands take turns while faults last. One of each kind completes in any case. */
  async #run(): Promise<void> {
    const cluster = this.#cluster;
    const { revert: statistics } = cluster.statistics;
    await this.#create();
    const shopping = Promise.all(this.#shops.map((shop) => shop.run()));
    shopping.catch((error: unknown) => cluster.fail(error));
    for (let isUndo = chance(this.#prng, 0.5); ; isUndo = !isUndo) {
      const [lacksUndo, lacksRewind] = [cluster.isOrdered && statistics.undos === 0, statistics.rewinds === 0];
      if (cluster.isDraining && !lacksUndo && !lacksRewind) break;
      this.#mayFlush = !isUndo || chance(this.#prng, FLUSHED_UNDO_CHANCE);
      if (isUndo && cluster.isOrdered && (lacksUndo || !cluster.isDraining)) await this.#operator.undo();
      if (!isUndo && (lacksRewind || !cluster.isDraining)) await this.#operator.rewind();
      await cluster.sleep(this.#prng.between(1, 10) * POLL_MS);
    }
    for (const shop of this.#shops) shop.stop();
    await shopping;
  }

  /** Resolves when the keyspace exists, and the cluster can undo. */
  async #create(): Promise<void> {
    const [cluster, { leaderless }] = [this.#cluster, this.#parts.plan];
    const options = {
      engine: cluster.engine,
      partitions: REVERTED_SHAPE.partitions,
      ...(leaderless?.reads !== undefined && { reads: leaderless.reads }),
      ...(leaderless?.conflicts === 'merge' && { conflicts: 'merge' }),
      ...(cluster.isPlaced && { replicationFactor: flushedCopiesOf(cluster) }),
    };
    const canUndo = (): boolean =>
      cluster.replicas.some(({ served }) => served?.level.current === SUPPORTED_LEVEL && served.router.isArchived);
    for (; this.#partitions === 0; await cluster.sleep(POLL_MS))
      if (canUndo()) this.#askAnyReplica((system) => system.create(REVERTED_KEYSPACE, options));
  }

  /** The highest number of partitions that a replica knows; 0 until the keyspace exists. */
  get #partitions(): number {
    const { replicas } = this.#cluster;
    return Math.max(...replicas.map(({ served }) => served?.router.configOf(REVERTED_KEYSPACE)?.partitions ?? 0));
  }

  /** A second request could split the keyspace beyond its hash tags. */
  #split(): void {
    if (!this.#hasSplit) this.#askAnyReplica((system) => system.split(REVERTED_KEYSPACE));
    this.#hasSplit = true;
  }

  #askAnyReplica(request: (system: SystemControl) => Promise<unknown>): void {
    const at = pick(this.#prng, this.#cluster.replicas);
    at.request(() => void (at.system && request(at.system).catch(() => undefined)));
  }
}
