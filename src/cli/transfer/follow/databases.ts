/** The databases of the cluster that the importer owns, and so may empty. */
import { Buffer } from 'node:buffer';
import { assertDefined } from '../../../base/assert.js';
import { DATABASES } from '../../../base/databases.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { partitionOf } from '../../../base/hash-slot.js';
import { FOLLOW_PREFIX } from '../../../base/reserved-keys.js';
import type { KvorumClient } from '../../../client/client.js';
import type { Command } from '../../../client/collections.js';
import type { KeyspaceView } from '../../../client/status.js';
import { stringOf } from '../../../commands/arguments.js';
import type { KeyString } from '../../../kv/types.js';
import { withRetries } from '../retries.js';
import type { Checkpoint } from './checkpoint.js';
import { RETRY_MS, type FollowContext } from './context.js';
import { Lane, type Offsets, type Write } from './lane.js';
import { Marker, unmarkedRevisions, type Replies } from './marker.js';

/** The keys of one hash slot range that a seeded hash is all but certain to scatter. */
const PROBE_KEYS = 32;
const PAGE_KEYS = 2000;

export function keyBytes(key: KeyString): Buffer {
  return Buffer.from(key, 'latin1');
}

function tagsIn(partition: number, partitions: number, count: number): string[] {
  const tags: string[] = [];
  for (let at = 0; tags.length < count; at++)
    if (partitionOf(`{${at}}`, partitions) === partition) tags.push(`{${at}}`);
  return tags;
}

async function flushAll(lanes: readonly Lane[]): Promise<void> {
  while (!lanes.every(({ isFlushed }) => isFlushed)) await Promise.all(lanes.map((lane) => lane.flush()));
}

export class Database {
  readonly client: KvorumClient;
  readonly view: KeyspaceView;
  readonly lanes: Lane[] = [];
  /** Supersets of the expiring keys, with their true expiries, and of the hashes with expiring fields. */
  readonly expiring = { keys: new Map<KeyString, number>(), hashes: new Set<KeyString>() } as const;

  constructor(client: KvorumClient, view: KeyspaceView) {
    this.client = client;
    this.view = view;
  }

  laneOf(key: KeyString): Lane {
    return assertDefined(this.lanes[partitionOf(key, this.view.partitions)], 'each partition has a lane');
  }

  add(write: Write): void {
    this.laneOf(write.key).add(write);
  }

  /** Groups items by the partition of their key. */
  byPartition<Item>(items: Iterable<Item>, keyOf: (item: Item) => KeyString): Item[][] {
    const groups = this.lanes.map((): Item[] => []);
    for (const item of items) groups[partitionOf(keyOf(item), groups.length)]?.push(item);
    return groups.filter(({ length }) => length > 0);
  }

  async flush(): Promise<void> {
    await flushAll(this.lanes);
  }

  /** For each partition, a count that changes with every write but those of the lanes and the checkpoint. */
  unmarkedRevisions(): Promise<number[]> {
    const { client, view } = this;
    const keys = this.lanes.map((_, partition) => `${FOLLOW_PREFIX}${tagsIn(partition, view.partitions, 1).join('')}`);
    if (view.default) keys.push(FOLLOW_PREFIX);
    return Promise.all(this.byPartition(keys, (key) => key).map((group) => unmarkedRevisions(client, group)));
  }

  /** Deletes the markers, and what an interrupted batch or a split has left. */
  async removeMarkers(): Promise<void> {
    // The default keyspace's checkpoint goes last. Elsewhere, a checkpoint stems from a backup.
    const prefix = this.view.default ? `${FOLLOW_PREFIX}{` : FOLLOW_PREFIX;
    await withRetries(RETRY_MS, () => this.client.deleteRange({ prefix }));
  }

  /** Runs reads of one partition through its log. */
  read(commands: readonly Command[]): Promise<Replies> {
    return withRetries(RETRY_MS, () => this.client.commands(commands));
  }

  /** Yields pages of all keys but the markers. */
  async *keys(): AsyncGenerator<readonly KeyString[], void, undefined> {
    let from: { readonly cursor?: string } = {};
    for (;;) {
      const options = { limit: PAGE_KEYS, ...from };
      const { cursor, items } = await withRetries(RETRY_MS, () => this.client.scanKeys(options));
      yield items.map((item) => stringOf(item.keyBytes)).filter((key) => !key.startsWith(FOLLOW_PREFIX));
      if (cursor === null) return;
      from = { cursor };
    }
  }

  async empty(isDeleted: (key: KeyString) => boolean = () => true): Promise<void> {
    for await (const keys of this.keys()) {
      for (const key of keys.filter(isDeleted)) {
        this.add({ key, command: ['DEL', keyBytes(key)] });
        this.forget(key);
      }
      await this.flush();
    }
  }

  forget(key: KeyString): void {
    this.expiring.keys.delete(key);
    this.expiring.hashes.delete(key);
  }
}

export class Databases implements Disposable {
  readonly open = new Map<number, Database>();
  readonly #context: FollowContext;
  readonly #checkpoint: Checkpoint;

  constructor(context: FollowContext, checkpoint: Checkpoint) {
    this.#context = context;
    this.#checkpoint = checkpoint;
  }

  /** Opens the databases of the checkpoint. */
  async reopen(): Promise<void> {
    for (const number of Object.keys(this.#checkpoint.state.databases)) await this.get(Number(number));
  }

  /** Returns a database, which the first call claims. `--overwrite` empties only those that a dry run lists, as in the snapshot. */
  async get(number: number, isInSnapshot = false): Promise<Database> {
    const known = this.open.get(number);
    if (known !== undefined) return known;
    const database = await this.#connect(number);
    const { databases } = this.#checkpoint.state;
    const { partitions } = database.view;
    const isOwned = number in databases;
    if (!isOwned) await this.#checkUsable(database, isInSnapshot);
    for (let partition = 0; partition < partitions; partition++) {
      const marker = new Marker<Offsets>(database.client, tagsIn(partition, partitions, 1).join(''));
      database.lanes.push(await Lane.claim(marker, this.#checkpoint, isOwned));
    }
    if (isOwned) return database;
    if (isInSnapshot && this.#context.overwrite) await database.empty();
    await this.#checkpoint.save({ databases: { ...databases, [number]: await database.unmarkedRevisions() } });
    return database;
  }

  /** Warns of keys, such as the jobs of a rehearsal, in the databases that are empty at the source. */
  async warnOfOthers(): Promise<void> {
    const { client, progress, targets } = this.#context;
    for (const { database = DATABASES, keyspace } of await withRetries(RETRY_MS, () => client.keyspaces())) {
      if (database >= DATABASES || this.open.has(database)) continue;
      const other = targets.connect(keyspace);
      const page = await other
        .scanKeys({ limit: 3 })
        .catch(() => null)
        .finally(() => other.close());
      // The page has three keys, because the checkpoint and the journal may take two of its places.
      if (page?.items.some((item) => !stringOf(item.keyBytes).startsWith(FOLLOW_PREFIX)) === true)
        progress.line(`warning: database ${database} is empty at the source, and keyspace ${keyspace} keeps its keys`);
    }
  }

  /** Says which database has changed other than by the stream; null if none has. */
  async foreignChange(): Promise<string | null> {
    for (const [number, database] of this.open) {
      if ((await database.unmarkedRevisions()).join() !== this.#checkpoint.state.databases[number]?.join())
        return `Keyspace ${database.view.keyspace} was changed by another client, a restore, an expiry or a split`;
    }
    return null;
  }

  async #connect(number: number): Promise<Database> {
    const { client, progress, targets } = this.#context;
    const target = (await targets.byNumber([number])).get(number);
    if (target?.hasLeader !== true)
      throw new KvorumError('follow_stopped', `--follow needs a raft or semisync keyspace as database ${number}`);
    if (!(number in this.#checkpoint.state.databases)) for (const line of targets.planOf(target)) progress.line(line);
    const view = await withRetries(RETRY_MS, () => target.open(client));
    const database = new Database(targets.connect(view.keyspace), view);
    this.open.set(number, database);
    return database;
  }

  async #checkUsable(database: Database, isInSnapshot: boolean): Promise<void> {
    const { keyspace, partitions } = database.view;
    await database.read(tagsIn(0, partitions, PROBE_KEYS).map((key) => ['EXISTS', key])).catch((error: unknown) => {
      if (!isKvorumError(error) || error.code !== 'crosses_partitions') throw error;
      throw new KvorumError('follow_stopped', `--follow cannot write to keyspace ${keyspace}, which has a hashSeed`);
    });
    if (isInSnapshot && this.#context.overwrite) return;
    const remedy = isInSnapshot ? 'add --overwrite to delete them' : 'delete them, and run it again';
    for await (const { length } of database.keys()) {
      if (length > 0)
        throw new KvorumError(
          'follow_stopped',
          `Keyspace ${keyspace} has keys. --follow makes it equal to the source: ${remedy}`,
        );
    }
  }

  async flush(): Promise<void> {
    await flushAll([...this.open.values()].flatMap(({ lanes }) => lanes));
  }

  [Symbol.dispose](): void {
    for (const { client } of this.open.values()) client.close();
  }
}
