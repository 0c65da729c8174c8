import { KvorumError } from '../../../base/errors/error.js';
import { backgroundScheduler } from '../../../base/scheduler.js';
import { LineageTracker } from '../../routing/position/lineage-tracker.js';
import { lineageOf } from '../../routing/position/position.js';
import type { Keyspace, KeyspaceLineage, Unwritten } from '../../router.js';
import { openWatch, type OpenedWatch, type WatchOpening, type WatchOptions, type WatchSink } from './keyspace-watch.js';

/** The attempts to open the groups of a new database, each of which waits for their first leaders. */
const ATTEMPTS_MAX = 8;

/** Like `openWatch`, but the keyspace may be an unwritten database, which the watch does not create. */
export function openAnyWatch(options: WatchOptions, opening: WatchOpening): void {
  const { keyspace } = options;
  const { lineage } = keyspace;
  if (keyspace.unwritten === undefined || lineage === undefined) return openWatch(options, opening);
  lineage.whenIdentified(() => {
    const { unwritten } = keyspace;
    if (unwritten === undefined) return openWatch(options, opening);
    if ((options.from ?? 1) > 1 && options.after === undefined) {
      const detail = `from=${options.from} is beyond the next revision of ${keyspace.name}, which was never written`;
      return opening.onError(new KvorumError('causal_history_lost', detail));
    }
    openWatch(
      { ...options, keyspace: emptyWithLayout(unwritten, lineage) },
      { ...opening, onOpened: (empty) => opening.onOpened(new UnwrittenWatch(options, lineage, empty)) },
    );
  });
}

/** An empty keyspace with the partitions that the database will get, so that its watch ids resume there. */
function emptyWithLayout(unwritten: Unwritten, lineage: KeyspaceLineage): Keyspace {
  const { like } = unwritten;
  const group = unwritten.empty();
  const { hashSeed, partitions: count } = lineageOf(like);
  const groups = Array.from({ length: count }, () => group);
  const tracker = new LineageTracker(
    { ...lineage.current, partitions: count, hashSeed },
    {
      name: group.name,
      scheduler: backgroundScheduler,
      waitMs: 0,
      hasIdentity: false,
    },
  );
  const partitions = { groups, hashSeed, arePlaced: false, of: (key: string) => like.partitions?.of(key) ?? 0 };
  return Object.assign(unwritten.empty(), { partitions, lineage: tracker });
}

/** Watches an empty state until the database is created, and then resumes in its groups from the last id. */
class UnwrittenWatch implements OpenedWatch {
  readonly #options: WatchOptions;
  readonly #lineage: KeyspaceLineage;
  /** Null while the groups are being opened. */
  #watch: OpenedWatch | null;
  #lastId: string | undefined;
  #isClosed = false;
  #stopListening: () => void = () => undefined;

  constructor(options: WatchOptions, lineage: KeyspaceLineage, empty: OpenedWatch) {
    this.#options = options;
    this.#lineage = lineage;
    this.#watch = empty;
  }

  start(sink: WatchSink): void {
    this.#stopListening = this.#lineage.listen(() => this.#onLineage(sink));
    this.#watch?.start({
      onChanges: (id, changes) => sink.onChanges((this.#lastId = id), changes),
      onState: (id, changes, synced) => sink.onState((this.#lastId = id), changes, synced),
      onProgress: (id, revision, synced) => sink.onProgress((this.#lastId = id), revision, synced),
      flush: () => sink.flush(),
      onEnd: (error) => this.#end(sink, error),
    });
  }

  #onLineage(sink: WatchSink): void {
    const { ended } = this.#lineage;
    if (ended !== null) return this.#end(sink, ended);
    if (this.#options.keyspace.unwritten !== undefined) return;
    this.#stopListening();
    this.#watch?.close();
    this.#watch = null;
    this.#openGroups(sink, 1);
  }

  #openGroups(sink: WatchSink, attempt: number): void {
    const { keyspace, scheduler } = this.#options;
    if (this.#isClosed) return;
    openWatch(
      { ...this.#options, after: this.#lastId },
      {
        onOpened: (watch) => {
          if (!this.#isClosed) (this.#watch = watch).start(sink);
        },
        onElsewhere: () =>
          this.#end(sink, new KvorumError('watch_ended', `The partitions of ${keyspace.name} are on other replicas`)),
        onError: (error) => {
          if (error.spec.retry === 'never' || attempt === ATTEMPTS_MAX) this.#end(sink, error);
          else scheduler.nextTurn(() => this.#openGroups(sink, attempt + 1));
        },
      },
    );
  }

  #end(sink: WatchSink, error: KvorumError): void {
    if (this.#isClosed) return;
    this.close();
    sink.onEnd(error);
  }

  progress(): void {
    this.#watch?.progress();
  }

  resume(): void {
    this.#watch?.resume();
  }

  close(): void {
    this.#isClosed = true;
    this.#stopListening();
    this.#watch?.close();
  }
}
