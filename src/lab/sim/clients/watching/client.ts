import { assertDefined } from '../../../../base/assert.js';
import type { Revision } from '../../../../base/brand.js';
import type { KvorumError } from '../../../../base/errors/error.js';
import { createPrng, type Prng } from '../../../../base/prng.js';
import type { Keyspace } from '../../../../replica/router.js';
import type { Filter } from '../../../../replica/streams/watch/filter.js';
import { hubOf, type Watch } from '../../../../replica/streams/watch/hub.js';
import { openGroup, positionAt, type Opened, type WatchPosition } from '../../../../replica/streams/watch/open.js';
import { chance, pick } from '../../plan/random.js';
import type { TransactingClients } from '../../plan/plan.js';
import { exponential } from '../../world/chance.js';
import type { SimProcess, VirtualTime } from '../../world/types.js';
import type { History } from '../history.js';
import { keysWithTag, tagOf } from '../transactions/client.js';
import { eventOf, WatchVerifier, type Event } from './verifier.js';

/** Interval at which a watch reports progress and checks that its group still exists, as src/api/http does. */
const PROGRESS_MS = 60;
const CONNECTED_MEAN_MS = 400;
const AWAY_MEAN_MS = 30;
const OPEN_MAX_MS = 500;
const DELAY_MEAN_MS = 1;
const DEFER_MS = 0.05;
/** The number of `compacted` errors after which a client gives up its position. */
const COMPACTED_MAX = 3;

export interface WatchingOptions {
  readonly plan: TransactingClients;
  readonly time: VirtualTime;
  readonly history: History;
  /** False if revisions may be rolled back and reused. */
  readonly keepsWrites: boolean;
  replicas(): readonly SimProcess[];
}

/** A watch connection to one run of a process. */
interface Connection {
  readonly process: SimProcess;
  readonly keyspace: Keyspace;
  /** One of the watched keys, used to find the group. */
  readonly key: string;
  readonly group: Keyspace;
  opened: Opened | null;
  watch: Watch | null;
  isBlocked: boolean;
  wasLed: boolean;
  /** Messages in flight to the client. */
  readonly sent: Sent[];
  /** The arrival time of the last message in flight. */
  arrivesMs: number;
}

/** A message to the client. With a null `event` it only reports progress up to `position`. */
interface Sent {
  readonly position: WatchPosition;
  readonly event: Event | null;
}

/** Watches a key or prefix and resumes on random replicas. Connections break at any time, losing messages in flight. */
export class WatchingClient {
  readonly #options: WatchingOptions;
  readonly #name: string;
  readonly #prng: Prng;
  readonly #filter: Filter;
  readonly #keys: readonly string[];
  #verifier: WatchVerifier;
  #position: WatchPosition | null = null;
  #last: Event | null = null;
  #connection: Connection | null = null;
  #compacted = 0;
  /** True in the final phase, when the client no longer disconnects. */
  #isStaying = false;

  constructor(options: WatchingOptions, number: number) {
    this.#options = options;
    this.#name = `w${number}`;
    const { plan } = options;
    this.#prng = createPrng(plan.seed + plan.clients + number);
    const tag = this.#prng.between(0, plan.tags - 1);
    const all = keysWithTag(plan, tag);
    const key = pick(this.#prng, all);
    const isKey = chance(this.#prng, 0.4);
    this.#filter = isKey ? { key } : { prefix: tagOf(tag) };
    this.#keys = isKey ? [key] : all;
    this.#verifier = new WatchVerifier(this.#name, this.#keys, null);
  }

  start(): void {
    this.#connect();
  }

  /** Stops the client's voluntary disconnects. */
  drain(): void {
    this.#isStaying = true;
  }

  /** Always true, because a watcher has no operation to finish. */
  get ended(): boolean {
    return true;
  }

  /** True if the client has received everything that its replica has applied. */
  get isCurrent(): boolean {
    const connection = this.#connection;
    if (connection === null || connection.opened === null || hasGone(connection)) return false;
    return connection.group.leader() !== null && (this.#position?.revision ?? -1) >= connection.opened.feed.last;
  }

  /** Checks the received events against the final values. Throws Violation. */
  check(finals: ReadonlyMap<string, string | number>): void {
    this.#verifier.check(finals, this.#options.history.transactions);
  }

  #connect(): void {
    const { time } = this.#options;
    const process = pick(this.#prng, this.#options.replicas());
    const { keyspace } = process;
    const key = assertDefined(this.#keys[0], 'a watch covers at least one key');
    const group = keyspace === null ? null : groupOf(keyspace, key);
    // A replica that does not hold the keys would redirect, so try another one.
    if (keyspace === null || group?.feed === undefined) return this.#leave();
    const connection: Connection = {
      process,
      keyspace,
      key,
      group,
      opened: null,
      watch: null,
      isBlocked: false,
      sent: [],
      wasLed: true,
      arrivesMs: 0,
    };
    this.#connection = connection;
    process.request(() => {
      openGroup(
        group,
        this.#position,
        (opened) => {
          if (this.#connection === connection) this.#open(connection, opened);
        },
        (error) => this.#end(connection, error),
      );
    });
    time.after(OPEN_MAX_MS, () => {
      if (connection.opened === null) this.#end(connection, null);
    });
    const untilMs = time.nowMs + CONNECTED_MEAN_MS * exponential(this.#prng);
    time.after(PROGRESS_MS, () => this.#progress(connection, untilMs));
  }

  #open(connection: Connection, opened: Opened): void {
    const hub = hubOf(opened.feed, (task) => {
      this.#options.time.after(DEFER_MS, () => this.#inside(connection, task));
    });
    try {
      hub.check(opened.next);
    } catch (error) {
      return this.#end(connection, error as KvorumError);
    }
    connection.opened = opened;
    connection.watch = hub.watch(this.#filter, opened.next, {
      onChanges: (changes) => {
        const event = eventOf(changes, this.#keys);
        this.#send(connection, event.revision, event);
      },
      flush: () => {
        connection.isBlocked = chance(this.#prng, 0.1);
        return !connection.isBlocked;
      },
      onCompacted: (error) => this.#end(connection, error),
    });
    this.#deliver(connection);
  }

  /** Runs `task` on the replica, unless its process has ended since. */
  #inside({ keyspace, process }: Connection, task: () => void): void {
    if (process.keyspace === keyspace) process.request(task);
  }

  /** Sends an event or, if it is null, a progress message. Messages arrive in order unless the connection ends. */
  #send(connection: Connection, revision: number, event: Event | null): void {
    const { time } = this.#options;
    connection.sent.push({ position: positionAt(revision as Revision, connection.group), event });
    connection.arrivesMs = Math.max(connection.arrivesMs, time.nowMs + DELAY_MEAN_MS * exponential(this.#prng));
    time.after(connection.arrivesMs - time.nowMs, () => {
      const next = connection.sent.shift();
      if (this.#connection === connection && next !== undefined) this.#receive(next);
    });
  }

  #receive({ event, position }: Sent): void {
    this.#position = position;
    this.#compacted = 0;
    this.#verifier.begunAt ??= this.#options.history.tick();
    if (event === null) return;
    this.#verifier.take(event);
    this.#last = event;
  }

  #deliver(connection: Connection): void {
    const { isBlocked, watch } = connection;
    if (watch !== null && !isBlocked) this.#send(connection, watch.position, null);
  }

  #progress(connection: Connection, untilMs: number): void {
    if (this.#connection !== connection) return;
    const isLed = connection.group.leader() !== null;
    const isOver = !this.#isStaying && this.#options.time.nowMs > untilMs;
    if (isOver || hasGone(connection) || !(isLed || connection.wasLed)) return this.#end(connection, null);
    connection.wasLed = isLed;
    this.#inside(connection, () => {
      if (connection.isBlocked) {
        connection.isBlocked = false;
        connection.watch?.resume();
      }
      this.#deliver(connection);
    });
    this.#options.time.after(PROGRESS_MS, () => this.#progress(connection, untilMs));
  }

  /** Closes the connection. `reason` is the error with which the replica ended or refused the watch. */
  #end(connection: Connection, reason: KvorumError | null): void {
    if (this.#connection !== connection) return;
    this.#inside(connection, () => connection.watch?.end());
    this.#connection = null;
    const isLost = reason?.code === 'causal_history_lost';
    if (isLost || (reason?.code === 'compacted' && ++this.#compacted > COMPACTED_MAX)) this.#begin(null);
    // Sometimes rewind by one event, to test resuming from a past revision.
    else if (this.#options.keepsWrites && this.#last !== null && chance(this.#prng, 0.2)) this.#begin(this.#last);
    this.#leave();
  }

  /** Restarts the watch at the event `first` or, if that is null, at the current revision. */
  #begin(first: Event | null): void {
    this.#verifier = new WatchVerifier(this.#name, this.#keys, first);
    this.#position = first === null ? null : { revision: (first.revision - 1) as Revision };
    this.#last = null;
    this.#compacted = 0;
  }

  #leave(): void {
    this.#options.time.after(AWAY_MEAN_MS * exponential(this.#prng), () => this.#connect());
  }
}

/** True if the process or its member has ended, or a split has moved the keys to another group. */
function hasGone({ key, keyspace, opened, process }: Connection): boolean {
  return process.keyspace !== keyspace || (opened !== null && groupOf(keyspace, key).feed !== opened.feed);
}

function groupOf(keyspace: Keyspace, key: string): Keyspace {
  const { partitions } = keyspace;
  return partitions === undefined
    ? keyspace
    : assertDefined(partitions.groups[partitions.of(key)], 'each key has a partition');
}
