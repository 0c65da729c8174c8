/** The databases of the cluster that the importer owns, and so may empty. */
import { Buffer } from 'node:buffer';
import { assertDefined } from '../../../base/assert.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { partitionOf } from '../../../base/hash-slot.js';
import type { KvorumClient } from '../../../client/client.js';
import type { Command } from '../../../client/collections.js';
import type { KeyspaceView } from '../../../client/status.js';
import { stringOf } from '../../../commands/arguments.js';
import type { KeyString } from '../../../kv/types.js';
import { withRetries } from '../retries.js';
import type { Checkpoint } from './checkpoint.js';
import { RETRY_MS, StartOver, type FollowContext } from './context.js';
import { Lane, type Offsets, type Write } from './lane.js';
import { Marker, MARKER_PREFIX, type Replies } from './marker.js';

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

export class Database {
  readonly client: KvorumClient;
  readonly view: KeyspaceView;
  readonly lanes: Lane[] = [];
  /** Supersets of the keys with a held expiry, and of the hashes with held expiries of fields. */
  readonly held = { keys: new Set<KeyString>(), hashes: new Set<KeyString>() } as const;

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

  /** Returns whether each partition took its writes in one log entry. */
  async flush(): Promise<boolean> {
    return (await Promise.all(this.lanes.map((lane) => lane.flush()))).every((entries) => entries <= 1);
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
      yield items.map((item) => stringOf(item.keyBytes)).filter((key) => !key.startsWith(MARKER_PREFIX));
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
    this.held.keys.delete(key);
    this.held.hashes.delete(key);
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
    for (const number of Object.keys(this.#checkpoint.state.partitions)) await this.get(Number(number));
  }

  /** Returns a database. The first call claims it, and empties it unless the import resumes there. */
  async get(number: number): Promise<Database> {
    const known = this.open.get(number);
    if (known !== undefined) return known;
    const database = await this.#connect(number);
    const { partitions: owned, positions } = this.#checkpoint.state;
    const { keyspace, partitions } = database.view;
    const resumes = positions !== null && number in owned;
    if (resumes && owned[number] !== partitions) throw new StartOver(`keyspace ${keyspace} has been split`);
    if (!(number in owned)) await this.#checkUsable(database);
    for (let partition = 0; partition < partitions; partition++) {
      const marker = new Marker<Offsets>(database.client, tagsIn(partition, partitions, 1).join(''));
      if (resumes && (await marker.read()) === null) throw new StartOver(`keyspace ${keyspace} has lost its offset`);
      database.lanes.push(await Lane.claim(marker, this.#checkpoint, resumes));
    }
    if (!resumes) await database.empty();
    await this.#checkpoint.save({ partitions: { ...owned, [number]: partitions } });
    return database;
  }

  async #connect(number: number): Promise<Database> {
    const { client, progress, targets } = this.#context;
    const target = (await targets.byNumber([number])).get(number);
    if (target?.hasLeader !== true)
      throw new KvorumError('usage', `--follow needs a raft or semisync keyspace as database ${number}`);
    for (const line of targets.planOf(target)) progress.line(line);
    const view = await withRetries(RETRY_MS, () => target.open(client));
    const database = new Database(targets.connect(view.keyspace), view);
    this.open.set(number, database);
    return database;
  }

  async #checkUsable(database: Database): Promise<void> {
    const { keyspace, partitions } = database.view;
    await database.read(tagsIn(0, partitions, PROBE_KEYS).map((key) => ['EXISTS', key])).catch((error: unknown) => {
      if (!isKvorumError(error) || error.code !== 'crosses_partitions') throw error;
      throw new KvorumError('usage', `--follow cannot write to keyspace ${keyspace}, which has a hashSeed`);
    });
    if (this.#context.overwrite) return;
    for await (const { length } of database.keys()) {
      if (length > 0)
        throw new KvorumError(
          'usage',
          `Keyspace ${keyspace} has keys. --follow makes it equal to the source: add --overwrite to delete them`,
        );
    }
  }

  /** Returns whether each partition took its writes in one log entry. */
  async flush(): Promise<boolean> {
    return (await Promise.all([...this.open.values()].map((database) => database.flush()))).every(Boolean);
  }

  [Symbol.dispose](): void {
    for (const { client } of this.open.values()) client.close();
  }
}
