/** Finds, in the replay of an archive, the keys of the selected writes, what they held before, and who has written them since. */
import { EVICTION, EXPIRY, type Author } from '../../base/author.js';
import { hasLeader } from '../../base/engines.js';
import { LIMITS } from '../../base/limits.js';
import type { KeyString } from '../../kv/types.js';
import { recordsOf, type Chain } from '../archive/contents.js';
import type { ReplayedPartition, ReplayedWrite } from '../archive/replayed-partition.js';
import type { ArchiveTail } from './archive-tail.js';
import { holds, LogFollower, type FollowerOptions, type Track } from './log-follower.js';
import { authorTest, type Selection } from './selection.js';
import type { Entry, Obstacle, UndoLedger } from './undo-ledger.js';
import { isLock, readIn } from './values.js';
import type { CopiedKey } from '../../replica/group-admin.js';

export interface UndoReplayOptions extends Pick<FollowerOptions, 'onProgress' | 'scratch'> {
  readonly tail: ArchiveTail;
  readonly ledger: UndoLedger;
  readonly selection: Selection & { readonly untilMs: number };
}

interface Flush extends Obstacle {
  readonly place: Chain['place'];
  readonly ordinal: number;
}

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

  constructor(options: UndoReplayOptions) {
    const { keyspaces, sinceMs, untilMs } = options.selection;
    const needsTwin = ({ fromMs, place }: Chain): boolean => hasLeader(place) && fromMs <= untilMs;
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
      const isInSpan = timeMs <= selection.untilMs;
      const trailing = isInSpan ? twin?.steps(payload) : undefined;
      for (const writes of partition.steps(payload)) {
        for (const write of writes) {
          if (!track.isNew(write)) continue;
          this.#ordinal++;
          if (isInSpan && write.author === null) this.unnamed++;
          if (isInSpan && this.#isSelected(write.author)) await this.#select(track, write, timeMs);
          else if (this.writes > 0) this.#pass(partition.chain.place, write, timeMs);
        }
        trailing?.next();
      }
      await ledger.flushIfFull();
    }
  }

  /** An expired key cannot come back, and evicted keys would only be evicted again, so those need to be asked for by name. */
  #isSelected(author: Author | null): boolean {
    if (author === EXPIRY || (author === EVICTION && this.#options.selection.by.length === 0)) return false;
    return this.#isByAuthor(author);
  }

  async #select({ partition, twin }: Track, write: ReplayedWrite, timeMs: number): Promise<void> {
    const { ledger, selection } = this.#options;
    const { author, changes, isFlush, position } = write;
    const { keyspace } = partition.chain.place;
    const inside = changes.filter(({ key }) => key.startsWith(selection.prefix));
    if (inside.length === 0 && !isFlush) return;
    this.writes++;
    if (isFlush && twin !== null) await this.#selectAll(twin, timeMs);
    const entries: Entry[] = [];
    for (const { key } of inside) entries.push(await this.#entryOf(keyspace, key, twin, timeMs));
    const isAtomic = changes.length > 1 && author !== EVICTION;
    const group = isAtomic && inside.length > 1 ? ledger.join(entries.map((entry) => entry.group)) : 0;
    const isPart = isAtomic && inside.length < changes.length;
    for (const [at, entry] of entries.entries()) {
      const obstacle = entry.obstacle ?? (isPart ? { reason: 'outside_prefix', timeMs, author } : null);
      const revision = inside[at]?.kind === 'delete' ? 0 : position;
      ledger.set(keyspace, { ...entry, revision, group: group || entry.group, obstacle });
    }
  }

  /** Selects the keys that a flush deletes. They form no group: one new key would keep all others deleted. */
  async #selectAll(twin: ReplayedPartition, timeMs: number): Promise<void> {
    const { ledger, selection } = this.#options;
    const { keyspace } = twin.chain.place;
    for (let start: KeyString | null = selection.prefix; start?.startsWith(selection.prefix) === true;) {
      const page: ReturnType<NonNullable<typeof twin.reader>['scan']> | undefined = twin.reader?.scan({
        start,
        end: null,
        limit: LIMITS.scanKeys,
        maxBytes: LIMITS.scanBytes,
      });
      for (const [key] of page?.items ?? []) {
        if (key.startsWith(selection.prefix))
          ledger.set(keyspace, { ...(await this.#entryOf(keyspace, key, twin, timeMs)), revision: 0 });
      }
      await ledger.flushIfFull();
      start = page?.next ?? null;
    }
  }

  /** The key's entry, which its first selected write begins. */
  async #entryOf(keyspace: string, key: KeyString, twin: ReplayedPartition | null, timeMs: number): Promise<Entry> {
    const { ledger } = this.#options;
    const known = ledger.get(keyspace, key);
    if (known !== null) return known;
    const before = twin?.read(key) ?? null;
    if (before !== null && !isLock(before)) await ledger.save(keyspace, before);
    const obstacle = twin === null ? ({ reason: 'no_leader' } as const) : null;
    return { key, firstMs: timeMs, firstOrdinal: this.#ordinal, revision: 0, group: 0, obstacle };
  }

  /** Notes a write that stays. An expiry or eviction is in nobody's way: the selected write may well have caused it. */
  #pass(place: Chain['place'], { author, changes, isFlush, position }: ReplayedWrite, timeMs: number): void {
    const { ledger, selection } = this.#options;
    const obstacle = { reason: 'written', timeMs, author } as const;
    if (isFlush) this.#flushes.set(JSON.stringify(place), { ...obstacle, place, ordinal: this.#ordinal });
    for (const { key, kind } of changes) {
      const entry = key.startsWith(selection.prefix) ? ledger.get(place.keyspace, key) : null;
      if (entry?.obstacle !== null) continue;
      const isOwn = author === EXPIRY || author === EVICTION;
      ledger.set(
        place.keyspace,
        isOwn ? { ...entry, revision: kind === 'delete' ? 0 : position } : { ...entry, obstacle },
      );
    }
  }

  /** What a key holds at the end of the archive. */
  present(keyspace: string, key: KeyString): CopiedKey | null {
    return readIn(this.#follower.partitionsOf(keyspace), key);
  }

  /** What keeps a key from being undone, if anything does. */
  obstacleOf(
    keyspace: string,
    { firstMs, firstOrdinal, key, obstacle, revision }: Entry,
    present: CopiedKey | null,
  ): Obstacle | null {
    if (obstacle !== null) return obstacle;
    const flush = [...this.#flushes.values()].find(
      ({ ordinal, place }) => ordinal > firstOrdinal && place.keyspace === keyspace && holds(place, key),
    );
    if (flush !== undefined) return flush;
    if (this.#droppedMs(keyspace) >= firstMs) return { reason: 'written', timeMs: this.#droppedMs(keyspace) };
    // A write in a gap of the archive shows only in the revision.
    if ((present?.revision ?? 0) !== revision) return { reason: 'written' };
    return isLock(present) ? { reason: 'lock' } : null;
  }

  #droppedMs(keyspace: string): number {
    const lifetimes = recordsOf(this.#options.tail.contents, 'lifetime');
    return lifetimes.findLast((each) => each.keyspace === keyspace && each.toMs !== null)?.toMs ?? 0;
  }
}
