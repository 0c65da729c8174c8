import { parseGroupId } from '../base/brand.js';
import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import type { EventView } from './cluster-view.js';
import { WARNING_NAMES } from './warnings.js';

/** The events kept by one replica, and shown for a whole cluster: a few screens. */
const EVENTS_MAX = 50;
/** Equal events this close in time are merged, such as the elections of many partitions after one failure. */
const MERGE_MS = 5000;
const DETAIL_LENGTH_MAX = 300;

type Fields = Readonly<Record<string, unknown>>;
type Described = readonly [message: string, detail?: unknown];

/** The log events that the journal keeps. Every user may read them, so none names a key, a user or a client. */
const DESCRIPTIONS: Readonly<Record<string, (fields: Fields) => Described | null>> = {
  ...Object.fromEntries(WARNING_NAMES.map((name) => [name, ({ detail }: Fields) => [`reported ${name}`, detail]])),
  warning_ended: ({ warning }) => [`recovered from ${String(warning)}`],
  role_changed: ({ group, role, term }) => {
    if (role !== 'leader') return null;
    const { keyspace, partition } = parseGroupId(String(group));
    const led = keyspace.startsWith('~') ? 'the system group' : keyspace;
    return [`became leader of ${led}`, `partition ${partition}, term ${String(term)}`];
  },
  removed_from_group: ({ group }) => [`left a group of ${parseGroupId(String(group)).keyspace}`],
  snapshot_installed: ({ from }) => [`installed a snapshot from ${String(from)}`],
  full_sync_done: ({ from }) => [`completed a full sync from ${String(from)}`],
  feature_level_raised: ({ to }) => [`reached feature level ${String(to)}`],
  split_rolled_back: ({ keyspace, reason }) => [`rolled back the split of ${String(keyspace)}`, reason],
  replica_dead: ({ peer }) => [`declared ${String(peer)} dead`],
  replica_returned: ({ peer }) => [`saw ${String(peer)} return`],
  moves_planned: ({ keyspace, moves }) => [`replanned the placement of ${String(keyspace)}`, `${String(moves)} moves`],
  writes_discarded: ({ group }) => ['rolled back writes after a failover', group],
  acknowledged_writes_discarded: ({ group }) => ['lost acknowledged writes in a forced promotion', group],
  integrity_mismatch: ({ peer }) => [`found data that differs from ${String(peer)}`],
  integrity_repaired: ({ peer }) => [`repaired data from ${String(peer)}`],
  replica_replaced: ({ replaced }) => [`admitted a new data directory of ${String(replaced)}`],
  data_dir_set_aside: ({ detail }) => ['set its data directory aside', detail],
  damage_found: ({ detail, group }) => [`found damage in ${parseGroupId(String(group)).keyspace}`, detail],
  group_rebuilt: ({ group, tookMs }) => {
    const { keyspace, partition } = parseGroupId(String(group));
    const name = keyspace.startsWith('~') ? 'the system group' : keyspace;
    return [`rebuilt its copy of ${name}`, `partition ${partition}, in ${String(tookMs)} ms`];
  },
  clock_differs: ({ peer }) => [`found the clock of ${String(peer)} to be off`],
  torn_tail_cut: () => ['truncated a torn write at the tail of the WAL'],
  disk_full: ({ detail }) => ['ran out of disk space', detail],
  disk_has_room: () => ['regained disk space'],
};

/** The recent operational events of one replica, taken from its log whatever the log level. */
export class Journal {
  readonly #replica: string;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #startedMs: number;
  /** Whether each peer link is up. The transport logs every failed dial, and only transitions are events. */
  readonly #links = new Map<string, boolean>();
  #events: readonly EventView[] = [];
  #recorded = 0;
  /** Called after each new event. */
  onEvent: (() => void) | null = null;

  constructor(replica: string, clock: Pick<Clock, 'wallMs'>) {
    this.#replica = replica;
    this.#clock = clock;
    this.#startedMs = Math.round(clock.wallMs());
    this.#record('info', ['started']);
  }

  /** The events, newest first. */
  get events(): readonly EventView[] {
    return this.#events;
  }

  /** A tag that changes with every event and every restart. */
  get tag(): string {
    return `${this.#startedMs}.${this.#recorded}`;
  }

  /** Returns a logger that writes to `logger` and to this journal. */
  tee(logger: Logger): Logger {
    const at =
      (level: EventView['level']): Logger['info'] =>
      (event, fields) => {
        logger[level](event, fields);
        this.#observe(level, event, fields ?? {});
      };
    return {
      debug: (event, fields) => logger.debug(event, fields),
      info: at('info'),
      warn: at('warn'),
      error: at('error'),
    };
  }

  #observe(level: EventView['level'], event: string, fields: Fields): void {
    if (event === 'peer_connected' || event === 'peer_connection_closed') {
      this.#observeLink(String(fields['peer']), event === 'peer_connected');
      return;
    }
    const described = DESCRIPTIONS[event]?.(fields) ?? null;
    if (described !== null) this.#record(level, described);
  }

  #observeLink(peer: string, isUp: boolean): void {
    const wasUp = this.#links.get(peer);
    if (wasUp === undefined && !isUp) return;
    this.#links.set(peer, isUp);
    if (wasUp === undefined || wasUp === isUp) return;
    this.#record(isUp ? 'info' : 'warn', [`${isUp ? 'regained' : 'lost'} the link to ${peer}`]);
  }

  #record(level: EventView['level'], [message, detail]: Described): void {
    const event: EventView = {
      at_ms: Math.round(this.#clock.wallMs()),
      level,
      replicas: [this.#replica],
      message,
      detail: typeof detail === 'string' ? detail.slice(0, DETAIL_LENGTH_MAX) : null,
      count: 1,
    };
    this.#events = mergeEvents([event, ...this.#events]);
    this.#recorded++;
    this.onEvent?.();
  }
}

/** Sorts events newest first, merges equal ones that are close in time, and keeps the newest EVENTS_MAX. */
export function mergeEvents(events: readonly EventView[]): readonly EventView[] {
  const merged: EventView[] = [];
  const positions = new Map<string, number>();
  for (const event of events.toSorted((one, other) => other.at_ms - one.at_ms)) {
    // Two replicas that became leader one after the other did not do the same thing.
    const kind = event.message.startsWith('became') ? `${event.replicas.join()} ${event.message}` : event.message;
    const position = positions.get(kind) ?? -1;
    const newer = merged[position];
    if (newer !== undefined && newer.at_ms - event.at_ms <= MERGE_MS) {
      const replicas = [...new Set([...newer.replicas, ...event.replicas])];
      merged[position] = { ...newer, replicas, count: newer.count + event.count };
    } else if (merged.length < EVENTS_MAX) positions.set(kind, merged.push(event) - 1);
  }
  return merged;
}
