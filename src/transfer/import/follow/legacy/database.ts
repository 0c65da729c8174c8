/** A database of an import of 0.5: its markers are keys, and it holds an expiry back by adding HOLD_MS. Frozen. */
import { randomUUID } from 'node:crypto';
import type { KvorumClient } from '../../../../client/client.js';
import type { Checkpoint } from '../../applier/checkpoint.js';
import type { Command, Replies } from '../../applier/cluster.js';
import { keyBytes, Lane, type Offsets } from '../../applier/lane.js';
import { flushAll, Lanes } from '../../applier/lanes.js';
import { Fenced, type Swapped } from '../../applier/marker.js';
import { tagsIn } from '../../applier/partition.js';
import { elementsOf } from '../../../../kv/collections/chunk.js';
import { IMPORT_PREFIX_OF_05 as PREFIX } from '../../../../kv/legacy/state-keys.js';
import type { KeyString } from '../../../../kv/types.js';
import { chosenKeyspace, copyKeyspace } from '../../../shared/cluster/keyspace-copy.js';
import { withRetries } from '../../../shared/retries.js';
import { RETRY_MS } from '../context.js';
import type { HttpKeyspace } from '../target.js';

/** About 4,460 years. */
const HOLD_MS = 2 ** 47;
/** The year 2248. No later time is held. */
const HELD_BELOW_MS = 2 ** 43;

const RELEASED_MAX = 2000;

/** A key, or one of its fields, whose expiry is held. */
interface HeldTime {
  readonly key: KeyString;
  readonly field?: Uint8Array;
}

export function held(atMs: number): number {
  return atMs < HELD_BELOW_MS ? atMs + HOLD_MS : atMs;
}

function isHeld(atMs: number): boolean {
  return atMs > HOLD_MS && atMs < HOLD_MS + HELD_BELOW_MS;
}

interface Stored<State> {
  readonly state: State;
  /** The number of the marker's commits, each of which took one revision of its partition. */
  readonly commits: number;
}

function commitsOf(text: string | null | undefined): number {
  return typeof text === 'string' ? (JSON.parse(text) as Stored<unknown>).commits : 0;
}

/** Runs commands of one partition through its log. */
export function logged(client: KvorumClient, ...commands: readonly Command[]): Promise<Replies> {
  return withRetries(RETRY_MS, () => client.commands(commands));
}

export class KeyMarker<State> implements Swapped<State> {
  readonly #client: KvorumClient;
  readonly #key: string;
  #text: string | null = null;

  constructor(client: KvorumClient, key: string) {
    this.#client = client;
    this.#key = key;
  }

  async #stored(): Promise<string | null> {
    const [text] = await logged(this.#client, ['GET', this.#key]);
    return typeof text === 'string' ? text : null;
  }

  async read(): Promise<State | null> {
    this.#text = await this.#stored();
    return this.#text === null ? null : (JSON.parse(this.#text) as Stored<State>).state;
  }

  async commit(state: State | null, commands: readonly Command[] = []): Promise<Replies> {
    const key = this.#key;
    const text =
      state === null ? null : JSON.stringify({ id: randomUUID(), commits: commitsOf(this.#text) + 1, state });
    const condition = this.#text === null ? { key, exists: false } : { key, value: this.#text };
    const all: readonly Command[] = [...commands, text === null ? ['DEL', key] : ['SET', key, text]];
    const replies = await withRetries(RETRY_MS, () => this.#client.commandsIf(condition, all));
    if (replies === null && (await this.#stored()) !== text) throw new Fenced();
    this.#text = text;
    return replies ?? [];
  }
}

async function claimLane(client: KvorumClient, key: string, checkpoint: Checkpoint): Promise<Lane> {
  const marker = new KeyMarker<Offsets>(client, key);
  let offsets = (await marker.read()) ?? {};
  await checkpoint.save();
  await marker.commit(offsets);
  return new Lane({
    get offsets() {
      return offsets;
    },
    async commit(next, commands) {
      const replies = await marker.commit(next, commands);
      offsets = next;
      return replies;
    },
    transit(source, { master, offset }, isCopy) {
      const transit = `${key}:${master}:${offset}`;
      return {
        park: [isCopy ? 'COPY' : 'RENAME', keyBytes(source), transit],
        drop: ['DEL', transit],
        read: () => logged(client, ['DUMP', transit], ['PEXPIRETIME', transit]),
      };
    },
  });
}

export class DatabaseOf05 extends Lanes {
  readonly keyspace: HttpKeyspace;
  /** True if the keyspace holds the checkpoint. */
  readonly #isHome: boolean;
  #markers: readonly string[] = [];

  constructor(keyspace: HttpKeyspace, isHome: boolean) {
    super();
    this.keyspace = keyspace;
    this.#isHome = isHome;
  }

  async claim(checkpoint: Checkpoint): Promise<void> {
    const length = await this.keyspace.partitions();
    this.#markers = Array.from({ length }, (_, partition) => PREFIX + tagsIn(partition, length).join(''));
    this.lanes = await Promise.all(this.#markers.map((key) => claimLane(this.keyspace.client, key, checkpoint)));
  }

  async *keys(): AsyncGenerator<readonly KeyString[], void, undefined> {
    for await (const keys of this.keyspace.keys()) yield keys.filter((key) => !key.startsWith(PREFIX));
  }

  /** For each partition, the revisions that none of its markers has committed. */
  unmarkedRevisions(): Promise<number[]> {
    const groups = this.byPartition([...this.#markers, ...(this.#isHome ? [PREFIX] : [])], (key) => key);
    return Promise.all(
      groups.map(async (keys) => {
        // oxlint-disable-next-line unicorn/no-thenable
        const txn = { then: keys.map((key) => ({ op: 'get', key }) as const) };
        const { results, revision } = await withRetries(RETRY_MS, () => this.keyspace.client.txn(txn));
        return results.reduce((rest, result) => rest - commitsOf(result.item?.value), revision);
      }),
    );
  }

  /** Gives all keys and fields their true expiries. Each is read again, since a client may have set it after the snapshot. */
  async release(): Promise<void> {
    const { client, name } = this.keyspace;
    await withRetries(RETRY_MS, async () => {
      for await (const items of copyKeyspace(client, await chosenKeyspace(client, name))) {
        const heldTimes = items.flatMap(({ chunk, key, values }): HeldTime[] => [
          ...(isHeld((chunk ?? values[0])?.expiresAtMs ?? 0) ? [{ key }] : []),
          ...(chunk?.type === 'hash' ? elementsOf(chunk) : []).flatMap((element) =>
            element.kind === 'field' && isHeld(element.expiresAtMs ?? 0) ? { key, field: element.field } : [],
          ),
        ]);
        for (const group of this.byPartition(heldTimes, ({ key }) => key))
          while (group.length > 0) await this.#releaseAll(group.splice(-RELEASED_MAX));
      }
    });
  }

  async #releaseAll(times: readonly HeldTime[]): Promise<void> {
    const commandOf = (name: string, { field, key }: HeldTime, ...atMs: number[]): Command =>
      field === undefined ? [name, keyBytes(key), ...atMs] : [`H${name}`, keyBytes(key), ...atMs, 'FIELDS', 1, field];
    const stored = await logged(this.keyspace.client, ...times.map((time) => commandOf('PEXPIRETIME', time)));
    for (const [at, time] of times.entries()) {
      const atMs = Number(stored[at]);
      if (isHeld(atMs)) this.add({ key: time.key, command: commandOf('PEXPIREAT', time, atMs - HOLD_MS) });
    }
    await flushAll([this]);
  }

  /** Deletes the markers, and what an interrupted batch or a split has left. */
  async removeMarkers(): Promise<void> {
    // The home keyspace's checkpoint goes last. Elsewhere, a checkpoint stems from a backup.
    const prefix = this.#isHome ? `${PREFIX}{` : PREFIX;
    await withRetries(RETRY_MS, () => this.keyspace.client.deleteRange({ prefix }));
  }
}
