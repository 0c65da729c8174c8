import { groupLabel, parseGroupId } from '../base/brand.js';
import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import type { EventView } from './cluster-view.js';
import { WARNING_NAMES } from './warnings.js';

/** The events kept by one replica, and shown for a whole cluster: a few screens. */
const EVENTS_MAX = 50;
/** Equal events this close in time are merged, such as the elections of many partitions after one failure. */
const MERGE_MS = 5000;
const DETAIL_LENGTH_MAX = 500;

type Fields = Readonly<Record<string, unknown>>;
/** A part is null if the event lacks a field that it needs. */
type Described = readonly [message: string | null, detail?: unknown];

/** A template that gives null if one of its values is missing. */
function text(parts: TemplateStringsArray, ...values: readonly unknown[]): string | null {
  return values.some((value) => value === undefined || value === null) ? null : String.raw({ raw: parts }, ...values);
}

function labelOf(group: unknown): string | null {
  return typeof group === 'string' ? groupLabel(group) : null;
}

/** The keyspace of a group, so that the equal events of its partitions merge. */
function keyspaceOf(group: unknown): string | null {
  return labelOf(group)?.replace(/\/\d+$/, '') ?? null;
}

function partitionOf(group: unknown): number | null {
  return typeof group === 'string' && !group.startsWith('~') ? parseGroupId(group).partition : null;
}

/** The log events that the journal keeps. Every user may read them, so none names a key, a user or a client. */
const DESCRIPTIONS: Readonly<Record<string, (fields: Fields) => Described | null>> = {
  ...Object.fromEntries(WARNING_NAMES.map((name) => [name, ({ detail }: Fields) => [`reported ${name}`, detail]])),
  warning_ended: ({ warning }) => [text`recovered from ${warning}`],
  role_changed: ({ group, role, term }) =>
    role === 'leader'
      ? [text`became leader of ${keyspaceOf(group)}`, text`partition ${partitionOf(group)}, term ${term}`]
      : null,
  removed_from_group: ({ group }) => [text`left a group of ${keyspaceOf(group)}`],
  snapshot_installed: ({ from }) => [text`installed a snapshot from ${from}`],
  full_sync_done: ({ from }) => [text`completed a full sync from ${from}`],
  feature_level_raised: ({ to }) => [text`reached feature level ${to}`],
  split_rolled_back: ({ keyspace, reason }) => [text`rolled back the split of ${keyspace}`, reason],
  member_changed: ({ member, stage, state }) => [text`advanced the ${state} replica ${member}`, stage],
  replica_dead: ({ peer }) => [text`declared ${peer} dead`],
  replica_returned: ({ peer }) => [text`saw ${peer} return`],
  moves_planned: ({ keyspace, moves }) => [text`replanned the placement of ${keyspace}`, text`${moves} moves`],
  partition_recovered: ({ group }) => [text`continued ${labelOf(group)} alone, on an operator's order`],
  writes_discarded: ({ group }) => ['rolled back writes after a failover', labelOf(group)],
  acknowledged_writes_discarded: ({ group }) => ['lost acknowledged writes in a forced promotion', labelOf(group)],
  integrity_mismatch: ({ peer }) => [text`found data that differs from ${peer}`],
  integrity_repaired: ({ peer }) => [text`repaired data from ${peer}`],
  replica_replaced: ({ replaced }) => [text`admitted a new data directory of ${replaced}`],
  data_dir_set_aside: ({ detail }) => ['set its data directory aside', detail],
  writes_not_returned: ({ detail, group }) => [text`may have left writes to ${labelOf(group)} in set-aside`, detail],
  damage_found: ({ detail, group }) => [`found damage in ${keyspaceOf(group) ?? 'a file'}`, detail],
  damage_repaired: () => ['rewrote a damaged file'],
  group_set_aside: ({ group }) => [text`set its damaged copy of ${labelOf(group)} aside`],
  set_aside_deleted: () => [
    'deleted files that were set aside',
    'a rebuild needs their room, and peers have verified copies',
  ],
  group_rebuilt: ({ group, tookMs }) => [
    text`rebuilt its copy of ${keyspaceOf(group)}`,
    text`partition ${partitionOf(group)}, in ${tookMs} ms`,
  ],
  clock_differs: ({ peer }) => [text`found the clock of ${peer} to be off`],
  torn_tail_cut: () => ['truncated a torn write at the tail of the WAL'],
  disk_full: ({ detail }) => ['ran out of disk space', detail],
  disk_has_room: () => ['regained disk space'],
};

/** The names of the events that the journal describes. */
export const JOURNAL_EVENTS: readonly string[] = Object.keys(DESCRIPTIONS);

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
    if (described !== null) this.#record(level, [described[0] ?? `reported ${event}`, described[1]]);
  }

  #observeLink(peer: string, isUp: boolean): void {
    const wasUp = this.#links.get(peer);
    if (wasUp === undefined && !isUp) return;
    this.#links.set(peer, isUp);
    if (wasUp === undefined || wasUp === isUp) return;
    this.#record(isUp ? 'info' : 'warn', [`${isUp ? 'regained' : 'lost'} the link to ${peer}`]);
  }

  #record(level: EventView['level'], [message, detail]: readonly [string, unknown?]): void {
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
