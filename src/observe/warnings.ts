import { groupLabel } from '../base/brand.js';

/** A problem of a replica that still serves. Reported in GET /status, the log, a metric and `kvorum doctor`. */
export interface Warning {
  readonly name: WarningName;
  /** The problem and its remedy. */
  readonly detail: string;
  /** The peer that the warning concerns. */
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
  'copies_differ',
  'copy_damaged',
  'copy_rebuilding',
  'replica_empty',
  'partitions_unavailable',
  'copies_missing',
  'majority_in_one_rack',
  'keyspace_full',
  'import_unfinished',
  'founder_unguarded',
  'address_not_followed',
  'keyspace_undeclared',
  'peer_not_admitted',
  'history_lost',
  'archive_behind',
  'archive_failing',
  'rewind_unfinished',
] as const;
export type WarningName = (typeof WARNING_NAMES)[number];

export const IMPORT_REMEDY = 'Let it catch up and exit. If it cannot, as without Redis, run `kvorum import --finish`';

/** The replication progress of a follower in a group that this replica leads. */
export interface FollowerPosition {
  readonly group: string;
  readonly peer: string;
  readonly has: number;
  readonly last: number;
  /** The chunks of a running snapshot that the follower has acknowledged. */
  readonly chunks?: number;
}

/** A sample of the measurements from which warnings are derived. */
export interface Vitals {
  readonly nowMs: number;
  /** The slow-disk diagnosis; null if fsync latency is normal. */
  readonly slowDisk: string | null;
  /** Disk space; null for an in-memory replica or an unknown size. */
  readonly disk: { readonly dir: string; readonly freeBytes: number; readonly totalBytes: number } | null;
  /** The used fraction of the heap; null if other replicas share the heap. */
  readonly heapShare: number | null;
  /** The longest event loop stall of the last one to two minutes. */
  readonly blockedMs: number;
  /** Requests since the start that took longer than SLOW_REQUEST_MS, by operation. */
  readonly slowRequests: ReadonlyMap<string, number>;
  readonly links: readonly {
    readonly peer: string;
    readonly address: string;
    readonly connected: boolean;
    /** The replica through which the link is tunnelled. */
    readonly via?: string;
    readonly lastError: string | null;
  }[];
  readonly followers: readonly FollowerPosition[];
  readonly restarts: number;
  /** The certificates in use; absent without TLS. `refused` says why the current files were not loaded. */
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
/** Free space must fall below both thresholds for a warning: a large disk at 95 % still has plenty of room. */
const DISK_SHARE_MIN = 0.1;
const DISK_BYTES_MIN = 10 * GIB;
/** The heap usage that triggers a warning, below the 80 % at which writes are refused (docs/service.md). */
const HEAP_SHARE_MAX = 0.7;
/** The event loop stall that triggers a warning: noticeable to clients, and longer than compilation at startup. */
const BLOCKED_MS_MAX = 1000;
const SLOW_WINDOW_MS = 60_000;
/** The link downtime that triggers a warning: longer than a restart of the peer. */
const UNREACHABLE_MS = 15_000;
const STUCK_MS = 30_000;
const RESTARTED_MS = 3_600_000;
const DAY_MS = 24 * 3_600_000;
const EXPIRES_MS = 30 * DAY_MS;

interface Since {
  readonly has: number;
  readonly chunks: number;
  readonly sinceMs: number;
}

interface SlowSample {
  readonly nowMs: number;
  readonly counts: ReadonlyMap<string, number>;
}

/** Derives warnings from successive samples. Stateful, because some conditions only matter when they persist. */
export class WarningJudge {
  /** The time at which each disconnected peer lost its link. */
  #disconnectedSince = new Map<string, number>();
  /** The position of each lagging follower and the time it last advanced, by group and peer. */
  #positions = new Map<string, Since>();
  /** Slow-request samples of the last minute, plus the preceding one as the baseline. */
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
    const disconnected = links.filter(({ connected, via }) => !connected || via !== undefined);
    this.#disconnectedSince = new Map(
      disconnected.map(({ peer }) => [peer, this.#disconnectedSince.get(peer) ?? nowMs]),
    );
    return disconnected.flatMap(({ address, lastError, peer, via }) => {
      const lastsMs = nowMs - (this.#disconnectedSince.get(peer) ?? nowMs);
      if (lastsMs < UNREACHABLE_MS) return [];
      const reason = lastError === null ? '' : `: ${lastError}`;
      const path = via === undefined ? 'link' : 'direct link';
      const tunnel =
        via === undefined
          ? ''
          : `. ${peer} runs, and is reached through ${via}: check the network and the address before you stop ${via}`;
      const detail = `no ${path} with ${peer} at ${address} for ${seconds(lastsMs)}${reason}${tunnel}`;
      return [{ name: 'peer_unreachable' as const, detail, peer }];
    });
  }

  /** Warns once per stuck peer, as usually all its groups are affected. Disconnected peers are `peer_unreachable`. */
  #followers({ followers, nowMs }: Vitals): Warning[] {
    const positions = new Map<string, Since>();
    const stuck = new Map<string, { readonly follower: FollowerPosition; readonly lastsMs: number; groups: number }>();
    // A snapshot that starts over advances only beyond its earlier attempts. The peer's other groups may be waiting for its bandwidth.
    const advancing = followers.filter(
      ({ chunks = 0, group, peer }) => chunks > (this.#positions.get(`${group} ${peer}`)?.chunks ?? 0),
    );
    const receiving = new Set(advancing.map(({ peer }) => peer));
    for (const follower of followers.filter(
      ({ has, last, peer }) => has < last && !this.#disconnectedSince.has(peer),
    )) {
      const { chunks = 0, group, has, peer } = follower;
      const name = `${group} ${peer}`;
      const before = this.#positions.get(name);
      const kept = before?.has === has ? before : { has, chunks, sinceMs: nowMs };
      const since = receiving.has(peer) ? { has, chunks: Math.max(chunks, kept.chunks), sinceMs: nowMs } : kept;
      positions.set(name, since);
      const lastsMs = nowMs - since.sinceMs;
      const known = stuck.get(peer);
      if (known !== undefined) known.groups++;
      else if (lastsMs >= STUCK_MS) stuck.set(peer, { follower, lastsMs, groups: 1 });
    }
    this.#positions = positions;
    return [...stuck.values()].map(({ follower: { group, has, last, peer }, groups, lastsMs }) => {
      const others = groups === 1 ? '' : `, and of ${groups - 1} further groups`;
      const detail = `${peer} has been at entry ${has} of ${last} of ${groupLabel(group)}${others} for ${seconds(lastsMs)}: its log says why`;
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
    'did a long command run (SLOWLOG), is the machine overloaded, does it swap, or does a disk hang?';
  return [{ name: 'event_loop_blocked', detail }];
}

function restarts({ restarts: count, uptimeMs }: Vitals): Warning[] {
  if (count === 0 || uptimeMs >= RESTARTED_MS) return [];
  const detail = `the replica was restarted ${count === 1 ? 'once' : `${count} times`}, after a crash or for a repair: look for replica_crashed, replica_failed or data_dir_set_aside in the log`;
  return [{ name: 'replica_restarted', detail }];
}

export function certificateWarnings({ certificates: all = [] }: Pick<Vitals, 'certificates'>): Warning[] {
  // Group by reason, since ports usually share their certificate files.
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
