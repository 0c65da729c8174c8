import { assertDefined } from '../../../../base/assert.js';
import { isKvorumError } from '../../../../base/errors/error.js';
import { Applier, type ApplierContext } from '../../../../transfer/import/applier/applier.js';
import { Checkpoint } from '../../../../transfer/import/applier/checkpoint.js';
import { allEnded, crossesPartitions } from '../../../../transfer/import/applier/cluster.js';
import { Databases } from '../../../../transfer/import/applier/databases.js';
import { completeBatch, handOver } from '../../../../transfer/import/applier/finish.js';
import { readJournal } from '../../../../transfer/import/applier/journal.js';
import type { Position, StreamCommand } from '../../../../transfer/import/applier/stream.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import { ImportCheck } from '../../checks/mixed/import.js';
import { flushedCopiesOf, IMPORTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { TAGS, type ClientParts, type MixedClient } from './client.js';
import { SimulatedTarget } from './import-target.js';

const PARTITIONS = { first: 2, max: 4, splitChance: 0.15 } as const;
/** One tag for each final partition. Each has a string, `s`, and a list, `l`. */
const OWN_TAGS = TAGS.filter((_, at) => at % 2 === 0);
/** The number of requests after which a run is killed. Retries and the requests before the faults do not count. */
const LIFE = [20, 140] as const;
const END_CHANCE = 0.08;
/** Far below the data, so that only import mode keeps the overdue keys from being evicted. */
const BOUND = { maxBytes: 2000, eviction: 'volatile-lru' } as const;
/** Pads some elements, so that their lists are unpacked. */
const LARGE = { chance: 0.1, bytes: 3000 } as const;
const START: Position = { replicationId: 'source', offset: 0, database: 0 };

type Context = Omit<ApplierContext, 'master'> & { readonly databases: Databases };

/** Runs the production importer on a generated stream. Each round is one run, until a kill, and splits come at any time. */
export class ImportClient implements MixedClient {
  readonly #parts: ClientParts;
  #check = new ImportCheck();
  #backlog: StreamCommand[] = [];
  #writes = 0;
  /** The offset at which the import is being ended; null while it follows. */
  #endOffset: number | null = null;

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  get isSetUp(): boolean {
    return this.#parts.cluster.statistics.mixed.commandsImported > 0;
  }

  async round(): Promise<void> {
    const { cluster, prng } = this.#parts;
    if (this.#partitions > 0)
      return await this.#run(prng.between(...LIFE), this.#backlog.length > 0 && chance(prng, END_CHANCE));
    const placed = cluster.isPlaced && { replicationFactor: flushedCopiesOf(cluster) };
    const options = { engine: cluster.engine, partitions: PARTITIONS.first, ...BOUND, ...placed };
    this.#operate((system) => system.create(IMPORTED_KEYSPACE, options));
  }

  async finish(): Promise<void> {
    const { connection } = this.#parts;
    // Many upgrades reach feature level 5 only after the faults.
    if (!this.isSetUp && this.#partitions > 0) await connection.retryUntilDone(() => this.#run(Infinity, false));
    if (this.#backlog.length > 0) await connection.retryUntilDone(() => this.#run(Infinity, true));
  }

  get #partitions(): number {
    const { replicas } = this.#parts.cluster;
    return Math.max(...replicas.map(({ served }) => served?.router.configOf(IMPORTED_KEYSPACE)?.partitions ?? 0));
  }

  #operate(request: (system: SystemControl) => Promise<unknown>): void {
    const at = pick(this.#parts.prng, this.#parts.cluster.replicas);
    at.request(() => void (at.system && request(at.system).catch(() => undefined)));
  }

  async #run(requests: number, ends: boolean): Promise<void> {
    const cluster = new SimulatedTarget(this.#parts, requests);
    using checkpoint = await Checkpoint.claim(cluster, true);
    const databases = new Databases(cluster, checkpoint);
    const runFunction = (): Promise<void> => Promise.reject(new Error('the stream has no FUNCTION'));
    const context = { checkpoint, cluster, databases, runFunction, nowMs: () => cluster.monotonicMs() };
    try {
      await databases.reopen();
      if (this.#endOffset === null) {
        const start = await (checkpoint.state.positions === null ? this.#begin(context) : this.#resume(context));
        if (!ends) return await this.#follow(context, start);
        this.#endOffset = start.offset;
      }
      await handOver(checkpoint, databases);
      await this.#compare(context, this.#endOffset, true);
      this.#parts.cluster.statistics.mixed.importsEnded++;
      [this.#check, this.#backlog, this.#endOffset] = [new ImportCheck(), [], null];
    } catch (error) {
      if (!isKvorumError(error) || error.code === 'cannot_connect' || crossesPartitions(error)) throw error;
      throw new Violation('import-continues', error.message);
    } finally {
      cluster.kill();
    }
  }

  async #begin({ checkpoint, databases }: Context): Promise<Position> {
    if (this.#backlog.length > 0) throw new Violation('import-continues', 'the checkpoint has lost its position');
    await databases.discard();
    await databases.get(0, true);
    await checkpoint.save({ positions: [START] });
    return START;
  }

  /** Completes the journal's batch, as `--finish` and a restart do, after which the copy must be a state of the source. */
  async #resume(context: Context): Promise<Position> {
    const { checkpoint, cluster, databases } = context;
    const defect =
      (await databases.foreignChange()) ?? (await completeBatch(context, await readJournal(cluster, checkpoint), true));
    if (defect !== null) throw new Violation('import-continues', defect);
    const position = assertDefined(checkpoint.state.positions?.[0], 'a resumed import has a position');
    await this.#compare(context, position.offset, false);
    this.#parts.cluster.statistics.mixed.importsResumed++;
    return position;
  }

  async #follow(context: Context, start: Position): Promise<void> {
    const { cluster, prng } = this.#parts;
    let next = this.#backlog.findLastIndex(({ offset }) => offset <= start.offset) + 1;
    const spool = { received: 0, next: () => (next < this.#backlog.length ? (this.#backlog[next++] ?? null) : null) };
    const applier = new Applier({ start, spool }, { ...context, master: 0 });
    while (!cluster.isDraining || !this.isSetUp) {
      for (let count = prng.between(1, 4); count > 0; count--) this.#addTransaction();
      if (cluster.isAmidFaults && this.#partitions < PARTITIONS.max && chance(prng, PARTITIONS.splitChance))
        this.#operate((system) => system.split(IMPORTED_KEYSPACE));
      const [{ commands }, lanes] = [applier, context.databases.open.get(0)?.lanes.length];
      await applier.step();
      if (applier.commands > commands && cluster.isAmidFaults) cluster.statistics.mixed.worldsImporting = 1;
      cluster.statistics.mixed.commandsImported += applier.commands - commands;
      if (context.databases.open.get(0)?.lanes.length !== lanes) cluster.statistics.mixed.importsSplit++;
    }
  }

  #addTransaction(): void {
    const count = this.#parts.prng.between(1, 3);
    if (count > 1) this.#add(['multi']);
    for (let at = 0; at < count; at++) this.#add(this.#draw());
    if (count > 1) this.#add(['exec']);
    this.#check.endTransaction(this.#backlog.at(-1)?.offset ?? 0);
  }

  #add(words: readonly string[]): void {
    const encoded = Buffer.from(
      `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`,
    );
    const offset = (this.#backlog.at(-1)?.offset ?? 0) + encoded.length;
    this.#backlog.push({ words: words.map((word) => Buffer.from(word)), encoded, offset, arrivalMs: 0 });
    this.#check.apply(words);
  }

  #draw(): readonly string[] {
    const { prng } = this.#parts;
    const type = pick(prng, ['s', 'l']);
    const [key, other] = [pick(prng, OWN_TAGS) + type, pick(prng, OWN_TAGS) + type];
    if (chance(prng, 0.01)) return ['flushdb'];
    if (this.#check.has(key) && key !== other && chance(prng, 0.5)) {
      const carried = [
        ['rename', key, other],
        ['copy', key, other, 'replace'],
      ];
      return pick(prng, [...carried, ['del', key, other], ['pexpireat', key, '2'], ['persist', key]]);
    }
    const text = `${++this.#writes},`;
    return type === 's'
      ? ['append', key, text]
      : ['rpush', key, text.padEnd(chance(prng, LARGE.chance) ? LARGE.bytes : 0, '.')];
  }

  async #compare({ cluster }: Context, offset: number, hasEnded: boolean): Promise<void> {
    const compare = async (tag: string): Promise<void> => {
      const reads = [
        ['GET', `${tag}s`],
        ['LRANGE', `${tag}l`, 0, -1],
      ] as const;
      const { replies } = await cluster.home.run(reads);
      for (const [at, [, key]] of reads.entries()) {
        const text = [replies[at] ?? ''].flat().map(String).join('');
        this.#parts.cluster.guard(() => this.#check.compare(offset, key, text, hasEnded));
      }
    };
    await allEnded(OWN_TAGS.map(compare));
  }
}
