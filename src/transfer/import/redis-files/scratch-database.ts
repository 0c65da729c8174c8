import { randomBytes } from 'node:crypto';
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import { ChunkCutter } from '../../backup/format/chunks.js';
import { assertDefined } from '../../../base/assert.js';
import type { Revision } from '../../../base/brand.js';
import { LIMITS } from '../../../base/limits.js';
import { ElementTooLong } from '../../../commands/algorithms/rdb.js';
import { valueOf } from '../../../commands/arguments.js';
import { DEFAULT_POLICY, limitsOf } from '../../../commands/budget.js';
import { abandoning, loadCall } from '../../../commands/chunks.js';
import { stageCalls } from '../../../commands/execute.js';
import { readCollection } from '../../../commands/read.js';
import { isError } from '../../../commands/replies.js';
import { COMMANDS_LEVEL } from '../../../commands/table.js';
import type { Reply } from '../../../commands/types.js';
import { chunksOf } from '../../../kv/collections/chunk-copy.js';
import { elementsOf, type CollectionChunk, type Element } from '../../../kv/collections/chunk.js';
import { KvState } from '../../../kv/state.js';
import type { CallRequest, Item, KeyString } from '../../../kv/types.js';
import { itemsOf } from '../../../replica/control/offline/state.js';
import type { ScratchStore } from '../../shared/files/scratch-disk.js';
import { STRING_BYTES_MAX } from './file-reader.js';
import type { Loss, StoredElements, StoredKey } from './rdb-file.js';

/** The time by which a replay judges expiry. Redis expires nothing while it loads, as a later command may renew a key. */
export const BEFORE_ALL_EXPIRIES_MS = 1;
/** Bounds a script, so that one that does not end here cannot hang the import. */
const SCRIPT_LIMITS = limitsOf({ ...DEFAULT_POLICY, timeMs: 60_000 });
/** The changes and the bytes of arguments at which the memtables are flushed. */
const FLUSH = { changes: 50_000, bytes: 16 * 1024 * 1024 } as const;

/**
 * A key whose value is lost is a hash with this field, which holds the Loss. So it is deleted, renamed and moved like
 * any key, and the losses of a file need no memory. No logged command can name the field.
 */
const LOSS_FIELD = randomBytes(16);
const STAGING_KEY = randomBytes(16).toString('latin1');

/** A state whose keys never expire, while each command has a time of its own. */
class TimelessState extends KvState {
  commandMs = BEFORE_ALL_EXPIRIES_MS;

  override useTime(): number {
    return this.commandMs;
  }
}

/** One database of a replay: the production commands on a state whose checkpoint is on the temporary disk. */
export class ScratchDatabase {
  readonly #store: ScratchStore;
  readonly #state: TimelessState;
  #unflushedBytes = 0;
  #loads = 0;
  #hasLosses = false;

  constructor(store: ScratchStore) {
    this.#store = store;
    const meta = { revision: 0 as Revision, size: 0, timeMs: BEFORE_ALL_EXPIRIES_MS, level: COMMANDS_LEVEL };
    this.#state = new TimelessState(store.reader, meta);
  }

  get size(): number {
    return this.#state.size;
  }

  /** The share of a full memtable that awaits `flush`. */
  get fill(): number {
    return Math.max(this.#state.changes / FLUSH.changes, (this.#unflushedBytes + this.#state.valueBytes) / FLUSH.bytes);
  }

  async flush(): Promise<void> {
    if (this.fill === 0) return;
    const frozen = this.#state.freeze();
    await this.#store.write(frozen.changes(), frozen.dropped);
    this.#state.thaw();
    this.#unflushedBytes = 0;
  }

  has(key: KeyString): boolean {
    return this.#state.has(key);
  }

  /** Runs a call, which sees `nowMs` as the time. */
  run(call: CallRequest, nowMs = BEFORE_ALL_EXPIRIES_MS): Reply {
    const state = this.#state;
    state.commandMs = nowMs;
    state.begin(BEFORE_ALL_EXPIRIES_MS);
    const calls = {
      list: [call],
      keyBytes: LIMITS.keyBytesCeiling,
      valueBytes: STRING_BYTES_MAX,
      level: COMMANDS_LEVEL,
    };
    const limits = call.script === undefined ? undefined : SCRIPT_LIMITS;
    const { replies, tx } = stageCalls(state, calls, { wantsReplies: true, limits });
    if (tx.hasChanges) state.commit(tx);
    state.end();
    state.commandMs = BEFORE_ALL_EXPIRIES_MS;
    for (const { length } of call.args) this.#unflushedBytes += length;
    return replies[0] ?? null;
  }

  delete(key: KeyString): void {
    this.run({ name: 'del', args: [latin1ToBytes(key)] });
  }

  /** Replaces the value of a key by the reason why it is unknown, unless it has one. */
  lose(key: KeyString, loss: Loss): void {
    if (this.#lossOf(key, this.#state.get(key)) !== null) return;
    this.#hasLosses = true;
    this.delete(key);
    this.run({ name: 'hset', args: [latin1ToBytes(key), LOSS_FIELD, Buffer.from(JSON.stringify(loss))] });
  }

  #lossOf(key: KeyString, item: Item | undefined): Loss | null {
    if (!this.#hasLosses || item?.type !== 'hash') return null;
    const reply = this.run({ name: 'hget', args: [latin1ToBytes(key), LOSS_FIELD] });
    return reply instanceof Uint8Array ? (JSON.parse(Buffer.from(reply).toString()) as Loss) : null;
  }

  /** Replaces a key, whose name is within the limits. */
  async put({ expiresAtMs, key, value }: Pick<StoredKey, 'expiresAtMs' | 'key' | 'value'>): Promise<void> {
    if (value instanceof Uint8Array) this.run({ name: 'set', args: [latin1ToBytes(key), value] });
    else if ('loss' in value) {
      this.delete(key);
      this.lose(key, value);
    } else await this.#load(key, value);
    if (expiresAtMs !== null) this.run({ name: 'pexpireat', args: [key, String(expiresAtMs)].map(latin1ToBytes) });
  }

  async #load(key: KeyString, { elements, type }: StoredElements): Promise<void> {
    const target = { key, staging: STAGING_KEY, id: ++this.#loads, replaces: true };
    const load = (chunk: CollectionChunk | undefined): void => {
      const given = assertDefined(chunk, 'a cutter yields chunks');
      // Redis, too, passes over a collection without elements.
      if (given.elements.length === 0 && type !== 'stream') return;
      const reply = this.run(loadCall(target, given));
      if (isError(reply)) throw new ElementTooLong(reply.error);
    };
    // A collection that was loaded in another database may carry the same id.
    this.delete(key);
    const cutter = new ChunkCutter(key, type);
    try {
      for (const { chunk } of cutter.add(elements)) {
        load(chunk);
        if (this.fill >= 1) await this.flush();
      }
      load(cutter.end(null).chunk);
    } catch (error) {
      if (!(error instanceof ElementTooLong)) throw error;
      this.run(loadCall(target, abandoning(type)));
      this.lose(key, error.message === '' ? { loss: 'size' } : { loss: 'command', reason: error.message });
    }
  }

  /** Reads a key. The database must not change before its elements are taken. */
  get(key: KeyString, database: number, item = this.#state.get(key)): StoredKey | null {
    if (item === undefined) return null;
    const { expiresAtMs = null, type } = item;
    const value =
      type === undefined ? valueOf(item) : (this.#lossOf(key, item) ?? { type, elements: this.#elementsOf(key) });
    return { kind: 'key', database, key, expiresAtMs, value };
  }

  *#elementsOf(key: KeyString): Generator<Element, void, undefined> {
    const chunks = chunksOf(() => assertDefined(readCollection(this.#state, key), 'the key exists'), null);
    for (const chunk of chunks) yield* elementsOf(chunk);
  }

  *keys(database: number): Generator<StoredKey, void, undefined> {
    for (const [key, item] of itemsOf(this.#state))
      yield assertDefined(this.get(key, database, item), 'the key exists');
  }
}
