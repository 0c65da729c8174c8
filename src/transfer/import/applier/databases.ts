/** The databases of the cluster that the importer owns, and so may empty. */
import { KvorumError } from '../../../base/errors/error.js';
import type { KeyString } from '../../../kv/types.js';
import type { Checkpoint, CheckpointState } from './checkpoint.js';
import { acrossSplits, allEnded, crossesPartitions, type TargetCluster, type TargetKeyspace } from './cluster.js';
import { Lane } from './lane.js';
import { flushAll, Lanes } from './lanes.js';
import { Partition, tagsIn } from './partition.js';

/** The keys of one hash slot range that a seeded hash is all but certain to scatter. */
const PROBE_KEYS = 32;

async function partitionsOf(cluster: TargetCluster, keyspace: TargetKeyspace): Promise<Partition[]> {
  const length = await keyspace.partitions();
  return Array.from({ length }, (_, at) => new Partition(cluster, keyspace, at, length));
}

/** Whether the keyspace places keys by their Redis hash slots, as the lanes do. */
async function usesHashSlots(keyspace: TargetKeyspace): Promise<boolean> {
  // The keys share a slot range that is small enough to stay in one partition through two unnoticed splits.
  const keys = tagsIn(0, 4 * (await keyspace.partitions()), PROBE_KEYS);
  try {
    await keyspace.run([['EXISTS', ...keys]]);
    return true;
  } catch (error) {
    if (crossesPartitions(error)) return false;
    throw error;
  }
}

/** Throws for a keyspace that the importer cannot write. It changes nothing. */
export async function checkHashSlots(keyspace: TargetKeyspace): Promise<void> {
  if (!(await usesHashSlots(keyspace)))
    throw new KvorumError('follow_stopped', `--follow cannot write to keyspace ${keyspace.name}, which has a hashSeed`);
}

export function keyspaceInUse(name: string, isInSnapshot: boolean): KvorumError {
  const remedy = isInSnapshot ? 'add --overwrite to delete them' : 'delete them, and run it again';
  return new KvorumError(
    'follow_stopped',
    `Keyspace ${name} has keys. --follow makes it equal to the source: ${remedy}`,
  );
}

/** Whether any partition of a keyspace is in import mode. */
export async function isImporting(cluster: TargetCluster, keyspace: TargetKeyspace): Promise<boolean> {
  const ask = async (): Promise<boolean[]> =>
    await allEnded((await partitionsOf(cluster, keyspace)).map((partition) => partition.isImporting()));
  return (await usesHashSlots(keyspace)) && (await acrossSplits(cluster, ask)).includes(true);
}

export class Database extends Lanes {
  readonly keyspace: TargetKeyspace;
  readonly #cluster: TargetCluster;
  readonly #checkpoint: Checkpoint;
  #partitions: readonly Partition[] = [];

  constructor(cluster: TargetCluster, checkpoint: Checkpoint, keyspace: TargetKeyspace) {
    super();
    this.keyspace = keyspace;
    this.#cluster = cluster;
    this.#checkpoint = checkpoint;
  }

  /** For each partition, a number that grows with its offsets. */
  get progress(): number[] {
    return this.#partitions.map(({ offsets }) => Object.values(offsets).reduce((sum, offset) => sum + offset, 0));
  }

  /** Takes over the present partitions, and drops the queued writes. */
  async claim(): Promise<void> {
    const partitions = await partitionsOf(this.#cluster, this.keyspace);
    await allEnded(partitions.map((partition) => partition.claim(() => this.#checkpoint.save())));
    this.#partitions = partitions;
    this.lanes = partitions.map((partition) => new Lane(partition));
  }

  /** Runs a repeatable task at each partition. No write may be queued. */
  each<Result>(task: (partition: Partition) => Promise<Result>): Promise<Result[]> {
    return acrossSplits(
      this.#cluster,
      () => allEnded(this.#partitions.map(task)),
      () => this.claim(),
    );
  }

  /** Empties the database and enters import mode. Unless it `overwrites`, returns false if there is a key. */
  async begin(overwrites: boolean): Promise<boolean> {
    const isBegun = !(await this.each((partition) => partition.begin(overwrites))).includes(false);
    await this.each((partition) => (isBegun ? partition.adopt() : partition.end()));
    return isBegun;
  }

  keys(): AsyncIterable<readonly KeyString[]> {
    return this.keyspace.keys();
  }

  override async empty(isDeleted?: (key: KeyString) => boolean): Promise<void> {
    if (isDeleted !== undefined) return await super.empty(isDeleted);
    for (const lane of this.lanes) lane.add({ key: '', command: ['FLUSHDB'] });
    await flushAll([this]);
  }
}

export class Databases {
  readonly open = new Map<number, Database>();
  readonly #cluster: TargetCluster;
  readonly #checkpoint: Checkpoint;

  constructor(cluster: TargetCluster, checkpoint: Checkpoint) {
    this.#cluster = cluster;
    this.#checkpoint = checkpoint;
  }

  get progress(): CheckpointState['databases'] {
    return Object.fromEntries([...this.open].map(([number, { progress }]) => [number, progress]));
  }

  /** Claims the databases of the checkpoint, also those that are open. */
  async reopen(): Promise<void> {
    for (const number of Object.keys(this.#checkpoint.state.databases).map(Number))
      this.open.set(
        number,
        await this.#claimed(this.open.get(number)?.keyspace ?? (await this.#cluster.open(number, false))),
      );
  }

  async #claimed(keyspace: TargetKeyspace): Promise<Database> {
    const database = new Database(this.#cluster, this.#checkpoint, keyspace);
    await acrossSplits(this.#cluster, () => database.claim());
    return database;
  }

  /**
   * Returns a database, whose import the first call begins. `overwrites` is given for those of a snapshot: `--overwrite`
   * empties only what a dry run lists.
   */
  async get(number: number, overwrites?: boolean): Promise<Database> {
    const known = this.open.get(number);
    if (known !== undefined) return known;
    const keyspace = await this.#cluster.open(number, true);
    const { name } = keyspace;
    await checkHashSlots(keyspace);
    const inUse = keyspaceInUse(name, overwrites !== undefined);
    // The listing spares the empty partitions of a keyspace in use.
    if (overwrites !== true) for await (const { length } of keyspace.keys()) if (length > 0) throw inUse;
    const database = await this.#claimed(keyspace);
    if (!(await database.begin(overwrites === true))) throw inUse;
    this.open.set(number, database);
    await this.#checkpoint.save({ databases: { ...this.#checkpoint.state.databases, [number]: [] } });
    return database;
  }

  /** Empties all databases and forgets their offsets, before a new snapshot. */
  async discard(): Promise<void> {
    const databases = Object.fromEntries([...this.open.keys()].map((number) => [number, []]));
    await this.#checkpoint.save({
      databases,
      positions: null,
      batch: null,
      isCaughtUp: false,
      isConflictReported: false,
    });
    for (const database of this.open.values()) await database.begin(true);
  }

  /** Takes all writes so far for those of the load. */
  async adopt(): Promise<void> {
    for (const database of this.open.values()) await database.each((partition) => partition.adopt());
  }

  /** Says which database has changed other than by the stream; null if none has. */
  async foreignChange(): Promise<string | null> {
    for (const [number, database] of this.open) {
      const { name } = database.keyspace;
      if ((await database.each((partition) => partition.isChanged())).includes(true))
        return `Keyspace ${name} was changed by another client or a restore`;
      const noted = this.#checkpoint.state.databases[number] ?? [];
      // A child of a split continues from its parent.
      const isBehind = database.progress.some(
        (own, at, { length }) => own < (noted[Math.floor((at * noted.length) / length)] ?? 0),
      );
      if (isBehind) return `Keyspace ${name} has lost writes of the import, as in a recovery`;
    }
    return null;
  }
}
