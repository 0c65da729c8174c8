import { latin1Slice } from '../../../../native-like/bytes/index.js';
import type { Revision } from '../../../base/brand.js';
import type { BudgetLimits } from '../../../commands/budget.js';
import { stageCalls, type CallOptions, type ScriptContext, type StagedCalls } from '../../../commands/execute.js';
import { ELEMENT_CHANGE_BYTES } from '../../../commands/metered-elements.js';
import { passesRewind } from '../../../commands/revert-calls.js';
import { LEADER_EVENTS_MAX, type StagedTransaction } from '../../../commands/transaction.js';
import { BatchReader } from '../../../kv/batch-reader.js';
import { idOf, recordOf, type ElementReader } from '../../../kv/collections/elements.js';
import { isExpired } from '../../../kv/collections/field-expiry.js';
import type { RecordLoad } from '../../../kv/collections/record-load.js';
import { renewSlabs } from '../../../kv/collections/record-slabs.js';
import type { DecodedCommand } from '../../../kv/command-decoder.js';
import { CommandFailure, contained } from '../../../kv/containment.js';
import { areRenewals, joinsQueue, prolonged, renewed } from '../../../kv/locks.js';
import { CHANGE_BYTES, Overlay, PROGRESS_CHANGES } from '../../../kv/overlay.js';
import { lengthOf } from '../../../kv/paged-string.js';
import { IMPORT_MODE, privateItem, REWIND, rewindStateOf } from '../../../kv/private-records.js';
import type {
  Calls,
  Guard,
  Item,
  KeyString,
  Operation,
  Renewal,
  ScanOptions,
  ScanPage,
  Command,
} from '../../../kv/types.js';
import { isMet, stageOperations } from '../../../state-machine/operations.js';
import type { ProjectionBase } from '../../../state-machine/state-machine.js';

/** The predicted changes of one entry. */
interface Layer {
  /** The entry's index; Infinity until it is appended. */
  index: number;
  keys: Overlay<Item>;
  /** The changes to the element map; null if there are none. Released records stay, since ids are never reused. */
  elements: Overlay<Uint8Array> | null;
  /** The records of new collections by their ids, beneath `elements`; null if there are none. */
  loads: Map<number, RecordLoad> | null;
  /** The change in the number of live keys; counted from 0 if `keys` hides the layers below. */
  sizeDelta: number;
  /** Keys that the entry's lookups found expired. A lookup precedes every write. */
  expired: Set<KeyString> | null;
  /** The time of the state after the entry; 0 while no command has needed one. */
  timeMs: number;
  /** The sum of the group's downtimes after the entry (kv/LEASES.md). */
  downtimeMs: number;
  /** True if the entry creates a registration. Its predicted item has no mark, so no downtime would prolong it. */
  registers: boolean;
  /** Whether the group is in import mode after the entry. */
  isImporting: boolean;
  /** Whether a rewind has closed the group after the entry. */
  isRewinding: boolean;
  /** The memory that the layer and its entry hold. */
  bytes: number;
}

function emptyLayer(timeMs: number, downtimeMs = 0, isImporting = false, isRewinding = false): Layer {
  const index = Number.POSITIVE_INFINITY;
  return {
    index,
    keys: new Overlay(),
    elements: null,
    loads: null,
    sizeDelta: 0,
    expired: null,
    timeMs,
    downtimeMs,
    registers: false,
    isImporting,
    isRewinding,
    bytes: 0,
  };
}

/** Predicted items get revisions above all real ones, so no condition on an applied revision matches them. */
const FIRST_REVISION = 2 ** 52;

/**
 * The keys as they will be once the leader's unapplied entries are applied: one layer per entry over the applied state.
 * Values, versions, elements and expiry times are exact. Revisions are not predicted, and `size` counts expired keys until
 * their removal is applied.
 */
export class Projection {
  /** The time of the topmost entry; 0 if it has none. */
  entryMs = 0;
  leadMs = 0;
  revision = FIRST_REVISION as Revision;
  readonly #applied: ProjectionBase;
  readonly onProgress: () => void;
  /** One layer per unapplied batch, oldest first. */
  readonly #layers: Layer[] = [];
  #top: Layer = emptyLayer(0);
  #bytes = 0;
  readonly elements: ElementReader = {
    get: (key) => this.#record(key, false),
    borrow: (key) => this.#record(key, true),
    scan: (range, above = []) => {
      const layers = this.#layers.flatMap(({ elements }) => elements ?? []).reverse();
      const loaded = this.#layers.flatMap((layer) => this.#loaded(layer, range.start) ?? []);
      return this.#applied.elements.scan(range, [...above, ...layers, ...loaded]);
    },
  };

  /** `applied` is only read. `onProgress` is called every few milliseconds during long commands. */
  constructor(applied: ProjectionBase, onProgress: () => void) {
    this.#applied = applied;
    this.onProgress = onProgress;
  }

  #record(key: string, borrows: boolean): Uint8Array | null {
    for (let at = this.#layers.length - 1; at >= 0; at--) {
      const layer = this.#layers[at] as Layer;
      const value = layer.elements?.items.get(key);
      if (value !== undefined) return value;
      const loaded = this.#loaded(layer, key);
      if (loaded !== undefined) return loaded.items.get(key) ?? null;
    }
    return recordOf(this.#applied.elements, key, borrows);
  }

  /** A layer's load of the collection to which a key belongs. A scan that may meet a load stays within its collection. */
  #loaded({ loads }: Layer, key: string): Overlay<Uint8Array> | undefined {
    return loads?.get(idOf(key))?.indexed(this.onProgress);
  }

  /** The index of the topmost layer; 0 if there is none. */
  get index(): number {
    return this.#layers.at(-1)?.index ?? 0;
  }

  /** The memory that all layers hold. */
  get bytes(): number {
    return this.#bytes;
  }

  /** A closed group applies no command, and only an unpredictable one reopens it. */
  get isClosed(): boolean {
    return this.#applied.closed !== 0;
  }

  /** False if the state machine will refuse the command, because of a split or a rewind. */
  admits(command: Pick<Command, 'calls' | 'operations'>): boolean {
    return !this.isClosed && (!this.#top.isRewinding || passesRewind(command));
  }

  /** Drops the layers of applied entries. */
  dropUpTo(index: number): void {
    const layers = this.#layers;
    while (layers[0] !== undefined && layers[0].index <= index) this.#bytes -= layers.shift()?.bytes ?? 0;
  }

  /** Adds the layer of an appended batch. Returns false, and leaves the projection unusable, if it is unpredictable. */
  addEntry(index: number, payload: Uint8Array): boolean {
    const reader = new BatchReader(payload);
    const { source } = reader;
    this.begin(reader.timeMs, reader.leadMs);
    this.hold(source.length);
    for (let form = reader.next(); form !== 'end'; form = reader.next()) {
      if (form === 'put') this.#put(source, reader);
      else if (reader.changeSet() !== null || !this.addCommand(reader.decode(this.onProgress))) return false;
    }
    this.end(index);
    return true;
  }

  /** Starts the layer of an entry with the time `entryMs`. The time passes as in KvState. */
  begin(entryMs: number, leadMs = 0): void {
    const { downtimeMs, isImporting, isRewinding, timeMs: beforeMs } = this.#layers.at(-1) ?? this.#applied;
    const timeMs = beforeMs === 0 || this.isClosed ? beforeMs : Math.max(beforeMs, entryMs);
    renewSlabs();
    this.entryMs = entryMs;
    this.leadMs = leadMs;
    this.#top = emptyLayer(timeMs, downtimeMs, isImporting, isRewinding);
    this.#layers.push(this.#top);
  }

  /** Records the index at which the entry of the topmost layer was appended. */
  end(index: number): void {
    this.#top.index = index;
  }

  /** Counts memory that stays in use until the entry of the topmost layer is applied. */
  hold(bytes: number): void {
    this.#top.bytes += bytes;
    this.#bytes += bytes;
  }

  #put(source: Uint8Array, { keyEnd, keyStart, valueEnd, valueStart }: BatchReader): void {
    if (this.isClosed || this.#top.isRewinding) return;
    const key = latin1Slice(source, keyStart, keyEnd);
    const modRevision = ++this.revision as Revision;
    const before = this.find(key);
    if (before === null) this.#top.sizeDelta++;
    this.#top.keys.set(key, {
      source,
      start: valueStart,
      end: valueEnd,
      createRevision: modRevision,
      modRevision,
      version: (before?.version ?? 0) + 1,
    });
  }

  /** Predicts a command as the state machine will apply it. Returns false if that is not possible. */
  addCommand(command: DecodedCommand): boolean {
    if (!isPredictable(command)) return false;
    if (this.isClosed) return true;
    const { calls, downtimeMs, guards, operations, otherwise = [] } = command;
    if (downtimeMs !== undefined) return this.#addDowntime(downtimeMs);
    if (!this.admits(command)) return true;
    if (joinsQueue(operations)) return false;
    this.#top.registers ||= operations[0]?.op === 'put' && operations[0].lease === 'registered';
    if (areRenewals(operations)) return this.#addRenewals(operations);
    const held = this.holds(guards);
    if (held === null) return false;
    if (!held) return this.#addOperations(otherwise);
    if (calls === undefined) return this.#addOperations(operations);
    this.commit(this.stage(calls).tx);
    return true;
  }

  /** Evaluates guards. Returns null if the result depends on the revision of an unapplied change. */
  holds(guards: readonly Guard[] | undefined): boolean | null {
    if (guards === undefined) return true;
    if (!guards.every((guard) => this.#isDecidable(guard))) return null;
    return guards.every(({ condition, key }) => isMet(condition, this.find(key)));
  }

  /** Evaluates the `unwrittenFrom` of guards. Returns null while an unapplied entry changes one of their keys. */
  areUnwritten(guards: readonly Guard[] = []): boolean | null {
    const keys = new Map(
      guards.flatMap(({ key, unwrittenFrom }) => (unwrittenFrom ? [[key, unwrittenFrom] as const] : [])),
    );
    if (keys.size === 0) return true;
    for (const key of keys.keys()) if (this.#inLayers(key) !== undefined) return null;
    return this.#applied.history?.mayHaveWritten(keys, this.onProgress) === false;
  }

  /** A client may know a revision that the leader has not applied yet, from a follower that has. */
  #isDecidable({ condition, key }: Guard): boolean {
    if (condition.kind !== 'revision' || condition.revision <= this.#applied.revision) return true;
    return this.#inLayers(key) === undefined;
  }

  /** While the disks are full, downtime precedes every slice, so a request that waited for it would wait for ever. */
  #addDowntime(downtimeMs: number): boolean {
    if (this.#layers.some(({ registers }) => registers)) return false;
    const { timeMs } = this.#layers.at(-2) ?? this.#applied;
    this.#top.downtimeMs += Math.min(downtimeMs, this.#top.timeMs - timeMs);
    return true;
  }

  /** Renewals pass the queue, so requests would starve if each renewal made them wait. */
  #addRenewals(renewals: readonly Renewal[]): boolean {
    for (const renewal of renewals) {
      const { key, revision } = renewal;
      if (!this.#isDecidable({ key, condition: { kind: 'revision', revision } })) return false;
      const item = renewed(this.find(key), renewal, this.#top.timeMs + this.leadMs);
      if (item !== null) this.#top.keys.set(key, item);
    }
    return true;
  }

  #addOperations(operations: readonly Operation[]): boolean {
    for (const operation of operations) {
      const condition = 'condition' in operation ? operation.condition : undefined;
      if (condition?.kind === 'revision' && condition.revision > this.#applied.revision) return false;
    }
    const staged = contained(() => stageOperations(this, operations, Number.POSITIVE_INFINITY, this.onProgress));
    if (!(staged instanceof CommandFailure)) this.commit(staged.tx);
    return true;
  }

  /** Runs calls without changing the projection: under the leader's `limits`, or else as every replica will. */
  stage(calls: Calls, limits?: BudgetLimits, full?: CallOptions['full'], context?: ScriptContext): StagedCalls {
    const keepsEvents = limits !== undefined; // A change set carries them.
    return stageCalls(this, calls, {
      wantsReplies: false,
      keepsEvents,
      eventsMax: LEADER_EVENTS_MAX,
      onProgress: this.onProgress,
      limits,
      full,
      context,
    });
  }

  /** Adds the changes of one command to the topmost layer. */
  commit({
    changes,
    clears,
    elementChanges,
    elementLoads,
    hasChanges,
    privateChanges,
    sizeDelta,
  }: StagedTransaction): void {
    const top = this.#top;
    if (clears) {
      top.keys = new Overlay(true);
      top.sizeDelta = 0;
    }
    let bytes = 0;
    let count = 0;
    changes.forEach((item, key) => {
      if (++count % PROGRESS_CHANGES === 0) this.onProgress();
      // A queue rewrites the same header and tree nodes in every command, and the layer holds only the last version.
      const before = top.keys.items.get(key);
      top.keys.set(key, item);
      bytes += before === undefined ? CHANGE_BYTES : 0;
      bytes +=
        item?.pages?.takeNewBytes() ??
        Math.max(0, lengthOf(item) - (before?.type === undefined ? 0 : lengthOf(before)));
    });
    for (const load of hasChanges ? elementLoads : []) {
      (top.loads ??= new Map()).set(load.id, load);
      bytes += load.bytes + ELEMENT_CHANGE_BYTES * load.length;
    }
    if (hasChanges)
      elementChanges.forEach((value, key) => {
        if (++count % PROGRESS_CHANGES === 0) this.onProgress();
        const before = (top.elements ??= new Overlay()).items.get(key);
        top.elements.set(key, value);
        bytes +=
          (before === undefined ? ELEMENT_CHANGE_BYTES : 0) + Math.max(0, (value?.length ?? 0) - (before?.length ?? 0));
      });
    if (privateChanges.includes(IMPORT_MODE)) top.isImporting = privateItem(this.elements, IMPORT_MODE) !== null;
    if (privateChanges.includes(REWIND)) top.isRewinding = rewindStateOf(privateItem(this.elements, REWIND)).isClosed;
    top.sizeDelta += sizeDelta;
    this.revision++;
    this.hold(bytes);
  }

  /** True if a command has needed the time, which is then part of the state. */
  get usesTime(): boolean {
    return this.#top.timeMs !== 0;
  }

  get isImporting(): boolean {
    return this.#top.isImporting;
  }

  get #expiryMs(): number {
    return this.#top.isImporting ? 0 : this.#top.timeMs;
  }

  useTime(): number {
    if (this.#top.timeMs === 0) this.#top.timeMs = Math.max(1, this.entryMs);
    return this.#top.timeMs;
  }

  get size(): number {
    let size = 0;
    for (let at = this.#layers.length - 1; at >= 0; at--) {
      const { expired, keys, sizeDelta } = this.#layers[at] as Layer;
      size += sizeDelta;
      if (keys.hidesBelow) return size;
      // A rewritten expired key is also counted below, unless an entry applied since the write has removed it.
      for (const key of expired ?? []) if (keys.items.has(key) && this.#stored(key, at) !== null) size--;
    }
    return size + this.#applied.size;
  }

  find(key: KeyString): Item | null {
    const item = this.#stored(key);
    if (!this.#isExpired(item)) return item;
    (this.#top.expired ??= new Set()).add(key);
    return null;
  }

  countsExpired(key: KeyString): boolean {
    return this.#isExpired(this.#stored(key));
  }

  #isExpired(item: Item | null): boolean {
    return isExpired(item, this.#expiryMs);
  }

  /** The item of a key, expired or not, after the oldest `layers` layers. */
  #stored(key: KeyString, layers = this.#layers.length): Item | null {
    const item = this.#inLayers(key, layers);
    const { downtimeMs } = this.#top;
    return item === undefined ? this.#applied.useAt(key, 0, downtimeMs) : item && prolonged(item, downtimeMs);
  }

  /** The newest change of a key in the oldest `layers` layers; undefined if there is none. */
  #inLayers(key: KeyString, layers = this.#layers.length): Item | null | undefined {
    for (let at = layers - 1; at >= 0; at--) {
      const { keys } = this.#layers[at] as Layer;
      const item = keys.items.get(key);
      if (item !== undefined) return item;
      if (keys.hidesBelow) return null;
    }
    return undefined;
  }

  scan(options: ScanOptions, above: Overlay<Item>): ScanPage {
    const layers = this.#layers.map(({ keys }) => keys).reverse();
    return this.#applied.scanAt(options, [above, ...layers], this.#expiryMs, this.#top.downtimeMs);
  }
}

/** Client sessions, closing levels and revisions are not projected, and a logged script may depend on the revision. */
function isPredictable({ calls, closes, minRevision, session }: DecodedCommand): boolean {
  if (session !== null || closes !== undefined || minRevision !== undefined) return false;
  return calls === undefined || calls.isEffects === true || !calls.list.some(({ name }) => name.startsWith('eval'));
}
