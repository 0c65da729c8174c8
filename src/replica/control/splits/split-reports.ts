import { Buffer } from 'node:buffer';
import type { ReplicaId, Term } from '../../../base/brand.js';
import { LIMITS } from '../../../base/limits.js';
import type { Membership } from '../../../engines/raft/membership.js';
import type { KeyString, KvReader, Operation } from '../../../kv/types.js';

/**
 * The initial membership of both children of a group. Semisync adds the parent's `writeQuorum`, and `forcedEpoch`, its
 * last epoch that began with a forced promotion.
 */
export type ChildMembers = Membership & { readonly writeQuorum?: number; readonly forcedEpoch?: Term };

/** The replicas' progress reports for one split (split.ts). Reports are never retracted. */
export interface SplitReports {
  /** Replicas that have pre-copied their partitions into the children. */
  readonly copied: readonly ReplicaId[];
  /** Replicas that are holding back new writes. */
  readonly holding: readonly ReplicaId[];
  /** Per leaderless partition, the replicas that have stopped writing and whose writes all other members have. */
  readonly settled: ByPartition<readonly ReplicaId[]>;
  /** Per leader-based partition, the children's membership, reported once the parent accepts no more writes. */
  readonly memberships: ByPartition<ChildMembers>;
  /** Per partition, the replicas that have both complete children on disk. */
  readonly prepared: ByPartition<readonly ReplicaId[]>;
  /** Partitions whose parent serves neither writes nor reads any more. */
  readonly closed: readonly number[];
  /** The keys of all these reports in the system group. */
  readonly keys: readonly KeyString[];
}

type ByPartition<T> = Readonly<Record<number, T>>;

export type SplitReport =
  | { readonly kind: 'copied' | 'holding'; readonly by: ReplicaId }
  | { readonly kind: 'settled' | 'prepared'; readonly partition: number; readonly by: ReplicaId }
  | { readonly kind: 'closed'; readonly partition: number }
  | { readonly kind: 'membership'; readonly partition: number; readonly membership: ChildMembers };

/** Builds the put of one report. Each report has its own key, so that replicas do not conflict. */
export function reportOperation(prefix: string, report: SplitReport): Operation {
  const key = `${prefix}${report.kind}/${'partition' in report ? report.partition : 0}`;
  const value = Buffer.from(JSON.stringify(report));
  const isFirst = { condition: { kind: 'absent' } } as const;
  // All members of a child must start with the same membership, so the first report wins.
  if (!('by' in report)) return { op: 'put', key, value, returnPrevious: true, ...isFirst };
  return { op: 'put', key: `${key}/${report.by}`, value, returnPrevious: true };
}

export function readReports(reader: KvReader, prefix: string): SplitReports {
  const found = { copied: [], holding: [], closed: [], keys: [] } as Record<'copied' | 'holding', ReplicaId[]> & {
    closed: number[];
    keys: KeyString[];
  };
  const settled: Record<number, ReplicaId[]> = {};
  const prepared: Record<number, ReplicaId[]> = {};
  const memberships: Record<number, ChildMembers> = {};
  for (let start: string | null = prefix; start !== null;) {
    const page = reader.scan({ start, end: `${prefix}~`, limit: LIMITS.scanKeys, maxBytes: LIMITS.scanBytes });
    for (const [key, { end, source, start: from }] of page.items) {
      const text = Buffer.from(source.buffer, source.byteOffset + from, end - from).toString();
      const report = JSON.parse(text) as SplitReport;
      found.keys.push(key);
      if (report.kind === 'membership') memberships[report.partition] = report.membership;
      else if (report.kind === 'closed') found.closed.push(report.partition);
      else if ('partition' in report) {
        ((report.kind === 'settled' ? settled : prepared)[report.partition] ??= []).push(report.by);
      } else found[report.kind].push(report.by);
    }
    start = page.next;
  }
  return { ...found, settled, prepared, memberships };
}

/**
 * Builds the deletes of a finished split's reports. Those beyond one command's limit remain, and later splits ignore
 * them.
 */
export function withoutReports(reports: SplitReports | undefined): readonly Operation[] {
  const keys = reports?.keys.slice(0, LIMITS.batchOperations / 2) ?? [];
  return keys.map((key) => ({ op: 'delete', key }));
}
