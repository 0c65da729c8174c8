import type { Revision } from '../../../base/brand.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { totalRevision } from '../../../base/revision-floor.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { Change } from '../../../state-machine/index.js';
import { asWatched } from '../../../kv/locks.js';
import type { KeyString, KvReader, ScanPage } from '../../../kv/types.js';
import { MergedReader } from '../../routing/partitioned/merged-reader.js';
import { lineageOf } from '../../routing/position/position.js';
import { frameText, markText } from '../../routing/position/text.js';
import type { Keyspace, Lineage } from '../../router.js';
import { rangeFrom } from './filter.js';
import { hubOf, type Watch, type Watcher, type WatchHub } from './hub.js';
import { foreignPosition, openedAt, openGroup, positionAt, type Opened } from './open.js';
import { findStart, type WatchRequest, type WatchStart } from './start.js';
import { asReadError } from '../../damage-errors.js';

/** The limits of one page of the initial state, similar to a lagging watcher's share of a turn. */
const STATE_PAGE = { limit: 1000, maxBytes: 1024 * 1024, expiredMax: LIMITS.scanKeys } as const;

export interface WatchOptions extends WatchRequest {
  readonly scheduler: Pick<Scheduler, 'nextTurn'>;
}

export type OpenedWatch = Pick<KeyspaceWatch, 'close' | 'progress' | 'resume' | 'start'>;

/** The callbacks for opening a watch, of which exactly one is called. */
export interface WatchOpening {
  /** Passes the opened watch, which must be started within this call or never. */
  onOpened(watch: OpenedWatch): void;
  /** Reports that this replica does not hold all of `groups`. */
  onElsewhere(groups: readonly Keyspace[]): void;
  onError(error: KvorumError): void;
}

/** Receives the events of a watch. Each `id` is the position just after its event. */
export interface WatchSink {
  /**
   * The watched changes of one revision. Watches with the same filter share the list. A large flush comes in pages, and
   * all but the last one have the id before the flush.
   */
  onChanges(id: string, changes: readonly Change[]): void;
  /** Delivers a page of the initial state, or a change of a key from an earlier page. `synced` marks the last page. */
  onState(id: string, changes: readonly Change[], synced: boolean): void;
  /**
   * Reports progress. `revision` is the sum over all partitions; `synced` is false until the initial state is complete.
   */
  onProgress(id: string, revision: number, synced: boolean): void;
  /** Called after a batch of events. Returning false applies backpressure until `resume`. */
  flush(): boolean;
  /** Ends the watch with an error; no event follows. */
  onEnd(error: KvorumError): void;
}

/** The partitions of a watch that is not local, by which its client can divide it. */
export function watchedPartitions(
  keyspace: Keyspace,
  groups: readonly Keyspace[],
): { partitions: number; watched: number[] } {
  const all = keyspace.partitions?.groups ?? groups;
  const first = all.findIndex((group) => group === groups[0]);
  return { partitions: all.length, watched: groups.map((_, at) => first + at) };
}

/** Opens a watch once this replica has applied all previously acknowledged writes in every watched partition. */
export function openWatch(options: WatchOptions, opening: WatchOpening): void {
  const { lineage } = options.keyspace;
  const open = (): void =>
    findStart(
      options,
      (start) => openGroups(options, start, opening),
      (error) => opening.onError(error),
    );
  if (lineage === undefined) open();
  else lineage.whenIdentified(open);
}

function openGroups(options: WatchOptions, start: WatchStart, opening: WatchOpening): void {
  const { groups, marks } = start;
  if (groups.some(({ feed }) => feed === undefined)) return opening.onElsewhere(groups);
  const lineage = start.parentLineage ?? lineageOf(options.keyspace);
  const opened: Opened[] = [];
  let left = groups.length;
  const fail = (error: KvorumError): void => {
    if (left <= 0) return;
    left = 0;
    opening.onError(options.after === undefined ? explainedFrom(options, error) : error);
  };
  for (const [at, group] of groups.entries()) {
    const done = (one: Opened): void => {
      opened[at] = one;
      if (--left !== 0) return;
      const watch = new KeyspaceWatch(options, start, lineage, opened);
      const refusal = watch.refusal(start.parentLineage !== undefined);
      if (refusal === null) opening.onOpened(watch);
      else opening.onError(refusal);
    };
    const mark = marks[at] ?? null;
    const foreign = foreignPosition(group, mark);
    if (foreign !== null) fail(foreign);
    else if (start.parentLineage !== undefined) done(openedAt(group, mark));
    else if (left > 0) openGroup(group, mark, done, fail);
  }
}

/**
 * Rewords `causal_history_lost` for a `from` beyond the last revision, which is more often a mistake than a lost
 * history.
 */
function explainedFrom({ from, keyspace }: WatchOptions, error: KvorumError): KvorumError {
  if (error.code !== 'causal_history_lost' || from === undefined) return error;
  const detail =
    (keyspace.partitions?.groups.length ?? 1) > 1
      ? `from=${from} is beyond the next revision of a partition of ${keyspace.name}. Each partition counts its own revisions, and a listing's revision is their sum: watch after the listing's position instead`
      : `from=${from} is beyond the next revision of ${keyspace.name}: it was never written, or is of a history that was lost`;
  return new KvorumError(error.code, detail, error.extra === undefined ? {} : { extra: error.extra });
}

/**
 * A watch over the current groups of a keyspace. When a split, a move or a repair replaces them, it delivers their remaining
 * changes and ends with `watch_ended`; its last id resumes in their successors.
 *
 * The initial state is sent in pages, each as of the revisions that the watch has reached. Between pages, changes of
 * keys already sent are passed on, and the others are left to their page. So nothing is buffered, no key goes back in
 * time, and the last page completes the state at its id.
 */
export class KeyspaceWatch {
  readonly #options: WatchOptions;
  readonly #first: number;
  readonly #lineage: Lineage;
  readonly #opened: readonly Opened[];
  readonly #hubs: readonly WatchHub[];
  readonly #marks: string[];
  #watches: readonly Watch[] = [];
  /** The receiver of events; null before `start` and after `close`. */
  #sink: WatchSink | null = null;
  #stopListening: (() => void) | undefined;
  #unsent: KeyString | null;
  /** The suffix of an event id, after the marks. */
  #frame = '';
  #isBlocked = false;
  #isStepping = false;
  #wasLed = true;

  constructor(options: WatchOptions, { first, unsent }: WatchStart, lineage: Lineage, opened: readonly Opened[]) {
    this.#options = options;
    this.#first = first;
    this.#unsent = unsent;
    this.#lineage = lineage;
    this.#opened = opened;
    const { scheduler } = options;
    this.#hubs = opened.map(({ feed }) => hubOf(feed, deferring(scheduler)));
    this.#marks = opened.map(() => '0');
  }

  /**
   * The reason why the watch cannot start, or null. `isOfParents` means that it was deliberately opened on split
   * parents.
   */
  refusal(isOfParents: boolean): KvorumError | null {
    const ended = this.#options.keyspace.lineage?.ended ?? null;
    if (ended !== null) return ended;
    if (!isOfParents && (this.#isSplit || this.#hasMoved)) return this.#replaced();
    try {
      for (const [at, { next }] of this.#opened.entries()) this.#hubs[at]?.check(next);
      return null;
    } catch (error) {
      return toKvorumError(error);
    }
  }

  /** Starts delivering events, beginning with a `progress` event. */
  start(sink: WatchSink): void {
    const { filter, keyspace } = this.#options;
    this.#sink = sink;
    this.#watches = this.#opened.flatMap(
      ({ next }, at) => this.#hubs[at]?.watch(filter, next, this.#watcher(at)) ?? [],
    );
    this.#stopListening = keyspace.lineage?.listen(() => this.#onLineage());
    this.#report();
    this.#stepSoon();
  }

  #watcher(at: number): Watcher {
    return {
      onChanges: (changes, position) => {
        this.#marks[at] = this.#markOf(at, position);
        const unsent = this.#unsent;
        if (unsent === null) return this.#sink?.onChanges(this.#id, changes);
        const sent = changes.filter(({ key }) => key < unsent);
        if (sent.length > 0) this.#sink?.onState(this.#id, sent, false);
      },
      flush: () => this.#flush(),
      onCompacted: (error) => this.#end(error),
    };
  }

  /** Formats one group's mark. After a split it has no epoch: the watch has followed the parent's final history. */
  #markOf(at: number, revision: Revision): string {
    const { feed, group } = this.#opened[at] ?? {};
    if (feed?.identity !== undefined) return markText({ revision, epoch: feed.identity });
    return group === undefined || this.#isSplit ? String(revision) : markText(positionAt(revision, group));
  }

  get #id(): string {
    return this.#marks.join(',') + this.#frame;
  }

  /** Advances the id to the revisions that have been processed, including those without watched changes. */
  #updateId(): void {
    for (const [at, { position }] of this.#watches.entries()) this.#marks[at] = this.#markOf(at, position);
    const { keyspace, partition } = this.#options;
    const isOfPartition = partition !== undefined;
    const count = this.#marks.length;
    const { history } = lineageOf(keyspace);
    const frame = {
      history,
      partitions: this.#lineage.partitions,
      first: this.#first,
      isOfPartition,
      unsent: this.#unsent,
    };
    this.#frame = frameText(frame, count);
  }

  #report(): void {
    if (this.#isBlocked) return;
    this.#updateId();
    const revision = totalRevision(this.#watches.map(({ position }) => ({ revision: position })));
    this.#sink?.onProgress(this.#id, revision, this.#unsent === null);
    this.#flush();
  }

  #flush(): boolean {
    this.#isBlocked = this.#sink?.flush() !== true;
    return !this.#isBlocked;
  }

  /**
   * Reports the watch's position; call it periodically. Ends the watch if a group had no leader at two calls in a row.
   */
  progress(): void {
    if (this.#sink === null) return;
    const isLed = this.#isSplit || this.#opened.every(({ group }) => !group.can.order || group.leader() !== null);
    if (isLed || this.#wasLed) this.#report();
    else this.#end(new KvorumError('no_leader', 'This replica is cut off from the leader'));
    this.#wasLed = isLed;
  }

  /** Continues delivery after the sink's `flush` has returned false. */
  resume(): void {
    this.#isBlocked = false;
    for (const watch of this.#watches) watch.resume();
    this.#stepSoon();
  }

  close(): void {
    this.#sink = null;
    this.#stopListening?.();
    for (const watch of this.#watches) watch.end();
  }

  #end(error: KvorumError): void {
    const sink = this.#sink;
    this.close();
    sink?.onEnd(error);
  }

  get #isSplit(): boolean {
    return lineageOf(this.#options.keyspace).partitions !== this.#lineage.partitions;
  }

  /** Whether, without a split, a watched partition has left this replica (and perhaps come back). */
  get #hasMoved(): boolean {
    const { keyspace } = this.#options;
    const groups = keyspace.partitions?.groups ?? [keyspace];
    return this.#opened.some(({ feed }, at) => groups[this.#first + at]?.feed !== feed);
  }

  #onLineage(): void {
    const ended = this.#options.keyspace.lineage?.ended ?? null;
    if (ended !== null) this.#end(ended);
    else if (this.#isSplit) this.#stepSoon();
    else if (this.#hasMoved) this.#handOver();
  }

  #handOver(): void {
    this.#report(); // The final id lets the next watch resume without a gap.
    this.#end(this.#replaced());
  }

  #replaced(): KvorumError {
    return new KvorumError('watch_ended', `The partitions of ${this.#options.keyspace.name} have changed`);
  }

  /** Schedules the next page of the state, or the handover after a split; both wait until the watch has caught up. */
  #stepSoon(): void {
    if (this.#isStepping || (this.#unsent === null && !this.#isSplit)) return;
    this.#isStepping = true;
    this.#options.scheduler.nextTurn(() => {
      this.#isStepping = false;
      if (this.#sink === null || this.#isBlocked) return;
      const isCurrent = this.#opened.every(({ feed }, at) => this.#watches[at]?.position === feed.last);
      if (isCurrent && this.#isSplit) return this.#handOver();
      if (isCurrent && this.#unsent !== null) this.#sendPage(this.#unsent);
      this.#stepSoon();
    });
  }

  #sendPage(unsent: KeyString): void {
    const reader = this.#reader();
    // A group stops serving reads shortly before a split is done.
    if (reader instanceof KvorumError) return reader.code === 'not_member' ? this.#handOver() : this.#end(reader);
    let page: ScanPage;
    try {
      page = reader.scan({ ...STATE_PAGE, ...rangeFrom(this.#options.filter, unsent) });
    } catch (error) {
      const failure = asReadError(error);
      return this.#opened.some(({ group }) => group.expectsHandover === true) ? this.#handOver() : this.#end(failure);
    }
    const { items, next } = page;
    this.#unsent = next;
    this.#updateId();
    const changes = items.map(([key, item]): Change => ({
      key,
      revision: item.modRevision,
      item: asWatched(key, item),
    }));
    this.#sink?.onState(this.#id, changes, next === null);
    this.#flush();
  }

  /** A reader over the applied state of the watched groups; local reads are answered synchronously. */
  #reader(): KvReader | KvorumError {
    const readers = new Map<number, KvReader>();
    let refusal: KvorumError | undefined;
    const waiter = {
      onReadable: (partition: number, reader: KvReader) => void readers.set(partition, reader),
      onError: (_partition: number, error: KvorumError) => void (refusal = error),
    };
    for (const [at, { group }] of this.#opened.entries()) {
      const { order, writeQuorum } = group.can;
      group.read(writeQuorum ? 'follower' : order ? 'stale' : 'one', waiter, this.#first + at);
    }
    if (readers.size < this.#opened.length) return refusal ?? this.#replaced();
    const { partitions } = this.#options.keyspace;
    const only = readers.size === 1 ? readers.get(this.#first) : undefined;
    return only ?? new MergedReader(readers, (key) => partitions?.of(key) ?? 0, new Map());
  }
}

/** Builds the hub's `defer` outside the watch, so that the longer-lived hub does not keep the watch in memory. */
function deferring(scheduler: WatchOptions['scheduler']): (task: () => void) => void {
  return (task) => scheduler.nextTurn(task);
}
