/** What an operator should look at although the replica serves: in GET /status, in its log, as a metric, and in `kvorum doctor`. */
export interface Warning {
  readonly name: WarningName;
  /** What is wrong, and what to do. */
  readonly detail: string;
  /** The other replica that it is about. */
  readonly peer?: string;
}

export const WARNING_NAMES = [
  'slow_disk',
  'disk_nearly_full',
  'memory_nearly_full',
  'event_loop_blocked',
  'slow_requests',
  'peer_unreachable',
  'member_stuck',
  'replica_restarted',
  'certificate_expires',
  'certificate_refused',
] as const;
export type WarningName = (typeof WARNING_NAMES)[number];

/** What a follower has of the log of a group that this replica leads. */
export interface FollowerPosition {
  readonly group: string;
  readonly peer: string;
  readonly has: number;
  readonly last: number;
}

/** What is looked at, at one moment. */
export interface Vitals {
  readonly nowMs: number;
  /** Null: it is fast enough. */
  readonly slowDisk: string | null;
  /** Null: nothing is kept on a disk, or its size is not known. */
  readonly disk: { readonly dir: string; readonly freeBytes: number; readonly totalBytes: number } | null;
  /** Of the heap, 0 to 1. Null: it is shared with others. */
  readonly heapShare: number | null;
  /** The longest time in the last one to two minutes in which the event loop did nothing else. */
  readonly blockedMs: number;
  /** Since the start, by operation: requests that took longer than SLOW_REQUEST_MS. */
  readonly slowRequests: ReadonlyMap<string, number>;
  readonly links: readonly {
    readonly peer: string;
    readonly address: string;
    readonly connected: boolean;
    readonly lastError: string | null;
  }[];
  readonly followers: readonly FollowerPosition[];
  readonly restarts: number;
  /** Absent: no port is encrypted. `refused`: why the files as they are now are not used. */
  readonly certificates?: readonly {
    readonly port: string;
    readonly file: string;
    readonly leftMs: number;
    readonly refused: string | null;
    /** Why other replicas may refuse the certificate in use. */
    readonly problem?: string | null;
  }[];
  readonly uptimeMs: number;
}

export const SLOW_REQUEST_MS = 1000;
const MIB = 1024 ** 2;
const GIB = 1024 ** 3;
/** Both: a large disk that is 95 % full has room for long. */
const DISK_SHARE_MIN = 0.1;
const DISK_BYTES_MIN = 10 * GIB;
/** Writes are refused at 80 % (docs/service.md). */
const HEAP_SHARE_MAX = 0.7;
/** Clients notice it; loading and compiling at the start take less. */
const BLOCKED_MS_MAX = 1000;
const SLOW_WINDOW_MS = 60_000;
/** A restart takes less. */
const UNREACHABLE_MS = 15_000;
const STUCK_MS = 30_000;
const RESTARTED_MS = 3_600_000;
const DAY_MS = 24 * 3_600_000;
const EXPIRES_MS = 30 * DAY_MS;

interface Since {
  readonly has: number;
  readonly sinceMs: number;
}

interface SlowSample {
  readonly nowMs: number;
  readonly counts: ReadonlyMap<string, number>;
}

/** Judges one moment after the other: some things are wrong only when they last. */
export class WarningJudge {
  /** By peer: since when there is no link. */
  #apart = new Map<string, number>();
  /** By group and peer: since when a follower has had no more than this. */
  #positions = new Map<string, Since>();
  /** Those of the last minute, and the one before. */
  #slow: readonly SlowSample[] = [];

  judge(vitals: Vitals): readonly Warning[] {
    return [
      ...disk(vitals),
      ...memory(vitals),
      ...loop(vitals),
      ...this.#slowRequests(vitals),
      ...this.#links(vitals),
      ...this.#followers(vitals),
      ...restarts(vitals),
      ...certificateWarnings(vitals),
    ];
  }

  #slowRequests({ nowMs, slowRequests: counts }: Vitals): Warning[] {
    const kept = this.#slow.findLastIndex((sample) => nowMs - sample.nowMs >= SLOW_WINDOW_MS);
    this.#slow = [...this.#slow.slice(Math.max(0, kept)), { nowMs, counts }];
    const before = this.#slow[0]?.counts;
    const rows = [...counts]
      .map(([operation, count]) => ({ operation, count: count - (before?.get(operation) ?? 0) }))
      .filter(({ count }) => count > 0)
      .sort((a, b) => b.count - a.count);
    const [most] = rows;
    if (most === undefined) return [];
    const sum = rows.reduce((total, { count }) => total + count, 0);
    const detail = `${sum} requests of the last minute took more than ${SLOW_REQUEST_MS} ms, ${most.count} of them ${most.operation}`;
    return [{ name: 'slow_requests', detail }];
  }

  #links({ links, nowMs }: Vitals): Warning[] {
    const apart = links.filter(({ connected }) => !connected);
    this.#apart = new Map(apart.map(({ peer }) => [peer, this.#apart.get(peer) ?? nowMs]));
    return apart.flatMap(({ address, lastError, peer }) => {
      const lastsMs = nowMs - (this.#apart.get(peer) ?? nowMs);
      if (lastsMs < UNREACHABLE_MS) return [];
      const reason = lastError === null ? '' : `: ${lastError}`;
      const detail = `no link with ${peer} at ${address} for ${seconds(lastsMs)}${reason}`;
      return [{ name: 'peer_unreachable' as const, detail, peer }];
    });
  }

  /** One warning for each peer: it mostly concerns all groups. A peer without a link is `peer_unreachable`. */
  #followers({ followers, nowMs }: Vitals): Warning[] {
    const positions = new Map<string, Since>();
    const stuck = new Map<string, { readonly follower: FollowerPosition; readonly lastsMs: number; groups: number }>();
    for (const follower of followers.filter(({ has, last, peer }) => has < last && !this.#apart.has(peer))) {
      const { group, has, peer } = follower;
      const name = `${group} ${peer}`;
      const before = this.#positions.get(name);
      const since = before?.has === has ? before : { has, sinceMs: nowMs };
      positions.set(name, since);
      const lastsMs = nowMs - since.sinceMs;
      const known = stuck.get(peer);
      if (known !== undefined) known.groups++;
      else if (lastsMs >= STUCK_MS) stuck.set(peer, { follower, lastsMs, groups: 1 });
    }
    this.#positions = positions;
    return [...stuck.values()].map(({ follower: { group, has, last, peer }, groups, lastsMs }) => {
      const others = groups === 1 ? '' : `, and of ${groups - 1} further groups`;
      const detail = `${peer} has been at entry ${has} of ${last} of ${group}${others} for ${seconds(lastsMs)}: its log says why`;
      return { name: 'member_stuck', detail, peer };
    });
  }
}

function disk({ disk: space, slowDisk }: Vitals): Warning[] {
  const warnings: Warning[] = slowDisk === null ? [] : [{ name: 'slow_disk', detail: slowDisk }];
  if (space === null) return warnings;
  const { dir, freeBytes, totalBytes } = space;
  if (freeBytes >= DISK_BYTES_MIN || freeBytes >= totalBytes * DISK_SHARE_MIN) return warnings;
  const size = freeBytes < GIB ? `${Math.round(freeBytes / MIB)} MiB` : `${(freeBytes / GIB).toFixed(1)} GiB`;
  const free = `${size} (${percent(freeBytes / totalBytes)})`;
  const detail = `the disk of ${dir} has ${free} left, and writes end when it is full: make room, or use a larger one`;
  return [...warnings, { name: 'disk_nearly_full', detail }];
}

function memory({ heapShare }: Vitals): Warning[] {
  if (heapShare === null || heapShare < HEAP_SHARE_MAX) return [];
  const detail = `${percent(heapShare)} of the heap is in use, and writes end at 80 %: give the replica more memory`;
  return [{ name: 'memory_nearly_full', detail }];
}

function loop({ blockedMs }: Vitals): Warning[] {
  if (blockedMs < BLOCKED_MS_MAX) return [];
  const detail =
    `the event loop was blocked for ${Math.round(blockedMs)} ms in the last two minutes, and every request waited: ` +
    'is the machine overloaded, does it swap, or does a disk hang?';
  return [{ name: 'event_loop_blocked', detail }];
}

function restarts({ restarts: count, uptimeMs }: Vitals): Warning[] {
  if (count === 0 || uptimeMs >= RESTARTED_MS) return [];
  const detail = `the replica has crashed ${count === 1 ? 'once' : `${count} times`} and was started again: look for replica_crashed or replica_failed in the log`;
  return [{ name: 'replica_restarted', detail }];
}

export function certificateWarnings({ certificates: all = [] }: Pick<Vitals, 'certificates'>): Warning[] {
  // Mostly all ports have the same files.
  const refused = new Map<string, string[]>();
  for (const { port, refused: why } of all) if (why !== null) refused.set(why, [...(refused.get(why) ?? []), port]);
  const [soon] = all.filter(({ leftMs }) => leftMs < EXPIRES_MS).sort((one, other) => one.leftMs - other.leftMs);
  const warnings = [...refused].map(([why, ports]) => {
    const of = `${ports.join(', ')} port${ports.length === 1 ? '' : 's'}`;
    const detail = `the new certificate of the ${of} is not used, the one before is kept: ${why}`;
    return { name: 'certificate_refused' as const, detail };
  });
  for (const { file, problem = null } of all) {
    if (problem === null) continue;
    warnings.push({ name: 'certificate_refused', detail: `other replicas may refuse ${file}: ${problem}` });
  }
  if (soon === undefined) return warnings;
  const { file, leftMs, port } = soon;
  const when = leftMs <= 0 ? 'has expired' : `expires in ${Math.floor(leftMs / DAY_MS)} days`;
  const detail = `the certificate of the ${port} port, ${file}, or an authority of its chain ${when}: replace the file, the replica takes it by itself`;
  return [...warnings, { name: 'certificate_expires', detail }];
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}

function seconds(milliseconds: number): string {
  return `${Math.round(milliseconds / 1000)} s`;
}
