/** The document of GET /admin/top, which `kvorum top` and the web page show. */

/** The columns that name a row of each table. Only the last one may hold any bytes. */
export const CAUSES = {
  users: ['user'],
  clients: ['protocol', 'user', 'address', 'name'],
  commands: ['protocol', 'command'],
  keys: ['keyspace', 'key'],
  prefixes: ['keyspace', 'prefix'],
} as const;
export type Cause = keyof typeof CAUSES;
export const CAUSE_NAMES = Object.keys(CAUSES) as readonly Cause[];

/** The measures of load, by the names that users choose them by. */
export const MEASURES = { time: 'time_ms', requests: 'requests', bytes: 'bytes' } as const;
export type Measure = keyof typeof MEASURES;
export const MEASURE_NAMES = Object.keys(MEASURES) as readonly Measure[];

/** The bounds of a sample's duration and of its tables. */
export const SAMPLE_SECONDS_MAX = 60;
export const ROWS_MAX = 64;

/** Sums over the sample. `time_ms` is the time of execution, without any wait; `bytes` counts requests and replies. */
export type Load = { readonly [M in Measure as (typeof MEASURES)[M]]: number };

export type LoadRow<C extends Cause> = Load & { readonly [Column in (typeof CAUSES)[C][number]]: string } & {
  /** The replicas that have received the requests. */
  readonly replicas: readonly string[];
};

/** The phases of a request, with their headings. */
export const PHASES = {
  connection_ms: 'connection',
  event_loop_ms: 'event loop',
  executing_ms: 'executing',
  disk_ms: 'disk',
  quorum_ms: 'quorum',
} as const;
export type Phases = { readonly [Phase in keyof typeof PHASES]: number };
export const PHASE_NAMES = Object.keys(PHASES) as readonly (keyof Phases)[];

export interface SlowRequest extends Phases {
  readonly replica: string;
  readonly protocol: string;
  readonly user: string;
  readonly address: string;
  readonly name: string;
  readonly command: string;
  readonly keyspace: string;
  /** The first key; null if the request names none. */
  readonly key: string | null;
  /** The sum of the phases: the time from reading the request to its reply. */
  readonly total_ms: number;
  /** How long the event loop was blocked just before it read the request. The request has waited for a part of that. */
  readonly unread_ms: number;
}

export type LoadView = { readonly [C in Cause]: readonly LoadRow<C>[] } & {
  readonly seconds: number;
  /** The cluster time at the end of the sample. */
  readonly until_ms: number;
  readonly total: Load;
  readonly replicas: readonly (Load & { readonly replica: string })[];
  /** The replicas whose clients are missing from the sample. */
  readonly unanswered: readonly { readonly replica: string; readonly reason: string }[];
  readonly slowest: readonly SlowRequest[];
};

/** A client's name with its address, or its address alone. */
export function clientText({ address, name }: Pick<SlowRequest, 'address' | 'name'>): string {
  return name === '' ? address : `${name} (${address})`;
}

/** A phase in milliseconds. The wait for the event loop is a range if the request may have waited unread. */
export function phaseText(request: SlowRequest, phase: keyof Phases): string {
  const text = request[phase].toFixed(1);
  const isRange = phase === 'event_loop_ms' && request.unread_ms > 0;
  return isRange ? `${text} to ${(request[phase] + request.unread_ms).toFixed(1)}` : text;
}

/** One part of GET /admin/largest-keys. */
export interface LargestKeys {
  readonly keys: readonly { readonly key: string; readonly type: string; readonly bytes: number }[];
  readonly scanned: number;
  /** The cursor of the next part; null after the last one. */
  readonly next_cursor: string | null;
}
