/** Finds, in the replay of an archive, the keys of the selected writes, and passes every later write of them to their tracers. */
import { EVICTION, EXPIRY, type Author } from '../../base/author.js';
import { hasLeader } from '../../base/engines.js';
import { LIMITS } from '../../base/limits.js';
import { isExpired } from '../../kv/collections/field-expiry.js';
import type { KeyString } from '../../kv/types.js';
import { recordsOf, type Chain } from '../archive/contents.js';
import { OrderedReplay, type ReplayedPartition, type ReplayedWrite } from '../archive/replayed-partition.js';
import type { ArchiveTail } from './archive-tail.js';
import { isTransaction, moveIn, namedIn, replacedBy } from './key-writes.js';
import { holds, LogFollower, type FollowerOptions, type Track } from './log-follower.js';
import { authorTest, type Selection } from './selection.js';
import type { Entry, Obstacle, UndoLedger } from './undo-ledger.js';
import { KeyTracer, newTrace, type KeyStep } from './undo-traces.js';
import { isLock } from './values.js';

export interface UndoReplayOptions extends Pick<FollowerOptions, 'onProgress' | 'scratch'> {
  readonly tail: ArchiveTail;
  readonly ledger: UndoLedger;
  readonly selection: Selection & { readonly untilMs: number };
}

interface Flush extends Obstacle {
  readonly place: Chain['place'];
  readonly ordinal: number;
}

type Step = Omit<KeyStep, 'group' | 'isWhole' | 'named' | 'position'>;
type Touch = Pick<KeyStep, 'group' | 'isWhole' | 'position'>;

/**
 * Each partition is replayed twice, and the twin stays one step behind. The first state shows which keys a write has changed,
 * and the twin still has what they held before it.
 */
export class UndoReplay {
  /** The number of selected writes. */
  writes = 0;
  /** The number of writes in the span that name no author, and so match no name. */
  unnamed = 0;
  readonly #options: UndoReplayOptions;
  readonly #follower: LogFollower;
  readonly #isByAuthor: (author: Author | null) => boolean;
  /** The last flush of each partition that was not selected. */
  readonly #flushes = new Map<string, Flush>();
  #ordinal = 0;
  /** The time of each keyspace's last drop, as far as the replay has advanced. */
  #droppedMs: ReadonlyMap<string, number> = new Map();

  constructor(options: UndoReplayOptions) {
    const { keyspaces, sinceMs } = options.selection;
    const needsTwin = ({ place }: Chain): boolean => hasLeader(place);
    this.#options = options;
    this.#follower = new LogFollower({ ...options, keyspaces, fromMs: sinceMs - 1, toMs: Infinity, needsTwin });
    this.#isByAuthor = authorTest(options.selection);
  }

  /** Replays all that the archive has now. */
  async advance(): Promise<void> {
    const { ledger, selection } = this.#options;
    for await (const { payload, timeMs, track } of this.#follower.batches()) {
      const { partition, twin } = track;
      if (timeMs < selection.sinceMs) {
        partition.apply(payload);
        twin?.apply(payload);
        continue;
      }
      if (partition instanceof OrderedReplay) partition.explainSteps();
      const trailing = twin?.steps(payload);
      for (const writes of partition.steps(payload)) {
        const taken = this.#take(
          track,
          writes.filter((write) => track.isNew(write)),
          timeMs,
        );
        if (taken !== undefined) await taken;
        trailing?.next();
      }
      await ledger.flushIfFull();
    }
    await ledger.flush();
    const lifetimes = recordsOf(this.#options.tail.contents, 'lifetime');
    this.#droppedMs = new Map(lifetimes.flatMap(({ keyspace, toMs }) => (toMs === null ? [] : [[keyspace, toMs]])));
  }

  /** Takes the writes of one step, which have one author. Most steps concern no selected key, and need no promise. */
  #take({ partition, twin }: Track, writes: readonly ReplayedWrite[], timeMs: number): Promise<void> | undefined {
    const { ledger, selection } = this.#options;
    const [first] = writes;
    if (first === undefined) return undefined;
    const { author } = first;
    const { place } = partition.chain;
    const isInSpan = timeMs <= selection.untilMs;
    this.#ordinal++;
    if (isInSpan && author === null) this.unnamed += writes.length;
    const isSelected = isInSpan && this.#isSelected(author);
    if (!(partition instanceof OrderedReplay && twin instanceof OrderedReplay)) {
      if (isSelected) this.#selectLeaderless(place.keyspace, writes, timeMs);
      return undefined;
    }
    const step = { partition, twin, author, timeMs };
    // A replica that finishes an abandoned MOVE names no author.
    const move = author === null ? moveIn(first, partition) : null;
    if (isSelected || (move !== null && ledger.bar(move) !== null)) return this.#select(step, writes);
    if (this.writes === 0) return undefined;
    if (writes.some(({ isFlush }) => isFlush))
      this.#flushes.set(JSON.stringify(place), { reason: 'written', timeMs, author, place, ordinal: this.#ordinal });
    const isTraced = ({ key }: { readonly key: KeyString }): boolean =>
      key.startsWith(selection.prefix) && ledger.has(place.keyspace, key);
    return writes.some(({ changes }) => changes.some(isTraced)) ? this.#pass(step, writes) : undefined;
  }

  /** An expired key cannot come back, and evicted keys would only be evicted again, so those need to be asked for by name. */
  #isSelected(author: Author | null): boolean {
    if (author === EXPIRY || (author === EVICTION && this.#options.selection.by.length === 0)) return false;
    return this.#isByAuthor(author);
  }

  #keysOf({ changes }: ReplayedWrite): readonly KeyString[] {
    return changes.flatMap(({ key }) => (key.startsWith(this.#options.selection.prefix) ? key : []));
  }

  #newEntry(keyspace: string, key: KeyString, timeMs: number, position: number, more: Partial<Entry>): Entry {
    const { ledger } = this.#options;
    const firsts = { firstMs: timeMs, firstOrdinal: this.#ordinal, id: ++ledger.lastId };
    const states = {
      isCreated: true,
      hasElements: false,
      revision: 0,
      type: null,
      isReplaced: false,
      leftMs: 0,
      isMovedOut: null,
    };
    return Object.assign(newTrace(position), { keyspace, key }, firsts, states, more);
  }

  #selectLeaderless(keyspace: string, writes: readonly ReplayedWrite[], timeMs: number): void {
    const { ledger } = this.#options;
    for (const keys of writes.map((write) => this.#keysOf(write))) {
      this.writes += Number(keys.length > 0);
      for (const key of keys.filter((each) => !ledger.has(keyspace, each))) {
        ledger.keys++;
        ledger.set(this.#newEntry(keyspace, key, timeMs, 0, { obstacle: { reason: 'no_leader' }, amount: null }));
      }
    }
  }

  /** The step's change of each key. Only the last state of a change set is known, so its writes of a key are one. */
  #stepsOf(
    step: Step,
    writes: readonly ReplayedWrite[],
    groupOf: (write: ReplayedWrite, keys: readonly KeyString[]) => number,
  ): ReadonlyMap<KeyString, KeyStep> {
    const touches = new Map<KeyString, Touch>();
    for (const write of writes) {
      const [keys, replaced] = [this.#keysOf(write), replacedBy(write)];
      const group = groupOf(write, keys);
      for (const key of keys) {
        const known = touches.get(key);
        const isWhole = known?.isWhole === true || (replaced?.has(key) ?? true);
        touches.set(key, {
          group: this.#options.ledger.join(known?.group ?? 0, group),
          isWhole,
          position: write.position,
        });
      }
    }
    let named: ReturnType<typeof namedIn> | undefined;
    const namedOf = (key: KeyString) => (): ReturnType<KeyStep['named']> =>
      (named ??= namedIn(step.partition.calls(), writes[0]?.cause)).get(key);
    return new Map([...touches].map(([key, touch]) => [key, { ...step, ...touch, named: namedOf(key) }]));
  }

  async #select(step: Step, writes: readonly ReplayedWrite[]): Promise<void> {
    const { ledger } = this.#options;
    const { author, partition, timeMs } = step;
    const isMove = moveIn(writes[0] as ReplayedWrite, partition) !== null;
    const steps = this.#stepsOf(step, writes, (write, keys) => {
      this.writes += Number(keys.length > 0 || write.isFlush);
      const move = moveIn(write, partition);
      if (keys.length === 0 || author === EVICTION || (move === null && !isTransaction(write))) return 0;
      const half = move === null ? null : ledger.bar(move);
      const group = half?.group ?? ledger.newGroup();
      if (move !== null)
        ledger.setBar(move, { group, obstacle: half === null ? { reason: 'half_move', timeMs, author } : null });
      else if (keys.length < write.changes.length)
        ledger.setBar(`#${group}`, { group, obstacle: { reason: 'outside_prefix', timeMs, author } });
      return group;
    });
    const flush = writes.find(({ isFlush }) => isFlush);
    if (flush !== undefined) await this.#selectAll(step, flush.position, steps);
    for (const [key, keyStep] of steps) await this.#selectKey(key, keyStep, isMove);
  }

  /** Selects the keys that a flush deletes. They form no group: one new key would keep all others deleted. */
  async #selectAll(step: Step, position: number, others: ReadonlyMap<KeyString, unknown>): Promise<void> {
    const { prefix } = this.#options.selection;
    const keyStep = { ...step, position, group: 0, isWhole: true, named: () => undefined };
    for (let start: KeyString | null = prefix; start?.startsWith(prefix) === true;) {
      const page = step.twin.reader.scan({ start, end: null, limit: LIMITS.scanKeys, maxBytes: LIMITS.scanBytes });
      for (const [key] of page.items)
        if (key.startsWith(prefix) && !others.has(key)) await this.#selectKey(key, keyStep);
      start = page.next;
    }
  }

  async #selectKey(key: KeyString, step: KeyStep, isMove = false): Promise<void> {
    const { ledger } = this.#options;
    const known = ledger.get(step.partition.place.keyspace, key);
    let [entry, tracer] = [known, known && new KeyTracer(ledger, known, step)];
    await tracer?.begin();
    if (entry === null || tracer === null || entry.isSettled) {
      ledger.keys += Number(known === null);
      entry = await this.#firstEntry(key, step);
      tracer = new KeyTracer(ledger, entry, step);
      tracer.beginAnew();
    }
    await tracer.select();
    if (isMove) entry.isMovedOut ??= entry.revision === 0;
    ledger.set(entry);
    await ledger.flushIfFull();
  }

  /** The entry that a key's first selected write begins. */
  async #firstEntry(key: KeyString, { partition, position, timeMs, twin }: KeyStep): Promise<Entry> {
    const { item = null } = twin.stored(key) ?? {};
    const before = item === null || isExpired(item, partition.expiryMs) ? null : twin.read(key);
    const { type = 'list' } = (before === null ? partition.stored(key)?.item : item) ?? {};
    const more = { isCreated: before === null, hasElements: type !== 'list', type: type === 'list' ? null : type };
    const entry = this.#newEntry(partition.place.keyspace, key, timeMs, position, more);
    if (before !== null && !isLock(before)) await this.#options.ledger.save(entry, before);
    return entry;
  }

  async #pass(step: Step, writes: readonly ReplayedWrite[]): Promise<void> {
    const { ledger } = this.#options;
    for (const [key, keyStep] of this.#stepsOf(step, writes, () => 0)) {
      const entry = ledger.get(step.partition.place.keyspace, key);
      if (entry === null) continue;
      const tracer = new KeyTracer(ledger, entry, keyStep);
      await tracer.begin();
      await tracer.pass();
      ledger.set(entry);
    }
  }

  /** The partition that has a key at the end of the archive. */
  partitionOf({ key, keyspace }: Entry): ReplayedPartition | undefined {
    return this.#follower.partitionsOf(keyspace).find(({ chain }) => holds(chain.place, key));
  }

  /** A later write of somebody else that the key's entry does not show; null if there is none. */
  unseenWrite({ firstMs, firstOrdinal, key, keyspace }: Entry): Obstacle | null {
    for (const { ordinal, place, ...flush } of this.#flushes.values())
      if (ordinal > firstOrdinal && place.keyspace === keyspace && holds(place, key)) return flush;
    const droppedMs = this.#droppedMs.get(keyspace) ?? 0;
    return droppedMs >= firstMs ? { reason: 'written', timeMs: droppedMs } : null;
  }
}
