/** The memory that an import may take at a Redis, which counts replies and its backlog towards `maxmemory`. Pure. */
import type { Info } from '../../shared/redis.js';

const [KIB, MIB] = [1024, 1024 * 1024];
/** The smallest piece fits the reply buffer that each connection has anyway. The largest bounds the importer's memory. */
const PIECE_BYTES = { min: 12 * KIB, unknown: 256 * KIB, max: 8 * MIB } as const;
/** From the smallest backlog of Redis to a minute of writes at 1 MB/s. */
const BACKLOG_BYTES = { min: 16 * KIB, max: 64 * MIB } as const;
/** A full cache never has room, so a backlog of this share of `maxmemory` always counts as fitting. */
const NEGLIGIBLE_SHARE = 0.001;
/** No larger backlog is advised for a server that is fuller than this, since its data may grow. */
const ROOMY_SHARE = 0.75;

export function numberIn(info: Info, field: string): number {
  return Number(info.get(field)) || 0;
}

/** The bytes that the server can allocate before it evicts keys or refuses writes. */
function headroomOf(info: Info, share = 1): number {
  const counted = numberIn(info, 'used_memory') - numberIn(info, 'mem_not_counted_for_evict');
  return Math.max(0, share * (numberIn(info, 'maxmemory') || Infinity) - counted);
}

/** The bytes of replies that may be requested at once. The allocator rounds them up, and other clients need room too. */
export function pieceBytesOf(info: Info): number {
  if (!info.has('maxmemory')) return PIECE_BYTES.unknown;
  return Math.floor(Math.max(PIECE_BYTES.min, Math.min(PIECE_BYTES.max, headroomOf(info) / 8)));
}

export interface BacklogAdvice {
  /** `harmful`: PSYNC would create a backlog that does not fit. `growing`: such a backlog exists. `small`: more fits. */
  readonly kind: 'harmful' | 'growing' | 'small';
  /** A `repl-backlog-size` that fits. */
  readonly bytes: number;
}

/** Returns null if `repl-backlog-size` should stay. */
export function backlogAdviceOf(info: Info): BacklogAdvice | null {
  const [size, maxmemory] = [numberIn(info, 'repl_backlog_size'), numberIn(info, 'maxmemory')];
  const isActive = info.get('repl_backlog_active') === '1';
  const allocated = isActive ? Math.min(size, numberIn(info, 'mem_replication_backlog')) : 0;
  const negligible = Math.max(BACKLOG_BYTES.min, NEGLIGIBLE_SHARE * maxmemory);
  if (size - allocated > Math.max(negligible, headroomOf(info))) {
    const bytes = Math.min(BACKLOG_BYTES.max, Math.max(negligible, headroomOf(info) / 4));
    return { kind: isActive ? 'growing' : 'harmful', bytes: Math.floor(allocated + bytes) };
  }
  // The host's free memory is unknown, so the process grows by a tenth at most.
  const bytes = Math.min(BACKLOG_BYTES.max, headroomOf(info, ROOMY_SHARE) / 4, numberIn(info, 'used_memory') / 10);
  return size > 0 && bytes >= 2 * size ? { kind: 'small', bytes: Math.floor(bytes) } : null;
}
