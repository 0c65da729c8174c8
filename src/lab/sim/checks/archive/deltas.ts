import { sharedGroupId, type GroupId, type ReplicaId } from '../../../../base/brand.js';
import { partitionOf } from '../../../../base/hash-slot.js';
import type { OriginBatch } from '../../../../engines/leaderless/types.js';
import { DottedKv } from '../../../../kv/dotted/index.js';
import { NO_RECORDS } from '../../../../kv/merged/scratch.js';
import { elementsOf } from '../../../../kv/collections/chunk.js';
import { collectionOf } from '../../../../kv/collections/open-collection.js';
import type { CopiedKey } from '../../../../replica/group-admin.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import { copiedKey } from '../../../../replica/groups/common/state-copy.js';
import type { ReplayedPartition } from '../../../../transfer/archive/replayed-partition.js';
import { partitionOfGroup } from '../../world/group-names.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import { REVERTED_SHAPE } from '../revert/values.js';
import { precedesSplit, ROUNDING_MS, type PartitionHistories } from './histories.js';

/** A batch of a leaderless group. The cluster times are upper bounds, as `PartitionHistories.latestMs` is. */
interface Delta {
  readonly batch: OriginBatch;
  /** The true time and the cluster time at which a member first applied it, and so could acknowledge it. */
  readonly appliedMs: number;
  readonly latestMs: number;
  readonly holders: Set<ReplicaId>;
  /** The cluster time from which every member had it. */
  everywhereMs: number;
}

interface Group {
  /** By dot. */
  readonly deltas: Map<string, Delta>;
  /** The highest timestamp so far, which a clock that is ahead passes on to the later batches in an archive. */
  stampMs: number;
  /** True once a lost disk has made a dot name two batches. */
  isAmbiguous: boolean;
}

function textOf(value: CopiedKey | null): string {
  if (value === null) return 'absent';
  const shown = (part: unknown): unknown => (part instanceof Uint8Array ? Buffer.from(part).toString('latin1') : part);
  const elements = 'chunks' in value ? [...value.chunks()].flatMap(elementsOf) : [];
  const values = 'values' in value ? value.values.map(({ end, source, start }) => [source.subarray(start, end)]) : [];
  const parts: string[] = [...elements, ...values].map((each) => JSON.stringify(Object.values(each).map(shown)));
  // Members agree on the elements of a collection, but not on their order.
  return parts.sort().join(' ');
}

/** Records the batches of each leaderless partition, without the archive's help. */
export class DeltaHistories implements Observer {
  readonly #times: PartitionHistories;
  readonly #nowMs: () => number;
  /** The partitions of a keyspace before its first split. */
  readonly #partitions: number;
  readonly #groups = new Map<string, Group>();
  /** The true times at which a member has taken a peer for unreachable. */
  readonly #suspicions: number[] = [];

  constructor(times: PartitionHistories, nowMs: () => number, partitions: number) {
    this.#times = times;
    this.#nowMs = nowMs;
    this.#partitions = partitions;
  }

  onTurn({ served }: SimProcess): void {
    if (this.#suspicions.at(-1) === this.#nowMs()) return;
    const suspects = [...(served?.members.values() ?? [])].some(
      (member) => isLeaderless(member) && member.core.aliveMembers().length < member.core.members.length,
    );
    if (suspects) this.#suspicions.push(this.#nowMs());
  }

  onDelivered(process: SimProcess, log: GroupId, batch: OriginBatch): void {
    const name = sharedGroupId(log);
    const group = this.#groups.get(name) ?? { deltas: new Map<string, Delta>(), stampMs: 0, isAmbiguous: false };
    this.#groups.set(name, group);
    this.#times.onTurn(process);
    group.stampMs = Math.max(group.stampMs, batch.wallMs);
    const [dot, latestMs] = [`${batch.origin}:${batch.seq}`, Math.max(this.#times.latestMs, group.stampMs)];
    const first = { batch, appliedMs: this.#nowMs(), latestMs, holders: new Set<ReplicaId>(), everywhereMs: Infinity };
    const delta = group.deltas.get(dot) ?? first;
    group.deltas.set(dot, delta);
    group.isAmbiguous ||= Buffer.compare(delta.batch.encoded, batch.encoded) !== 0;
    delta.holders.add(process.id);
    const member = process.memberOf(partitionOfGroup(log));
    const members = member !== null && isLeaderless(member) ? member.core.members : [];
    if (members.length > 1 && members.every((id) => delta.holders.has(id)))
      delta.everywhereMs = Math.min(delta.everywhereMs, latestMs);
  }

  /** Cluster times at which a wrong restore is likely: just before and after batches. */
  edgesOf(group: string): readonly number[] {
    return [...(this.#groups.get(group)?.deltas.values() ?? [])].flatMap(({ batch, latestMs }) => [
      batch.wallMs - ROUNDING_MS - 1,
      Math.ceil(latestMs) + ROUNDING_MS + 1,
    ]);
  }

  /** The partition's group, and those from which splits have made it. */
  #lineOf({ chain: { cursor, place } }: ReplayedPartition): readonly Group[] {
    const first = place.keyspace === REVERTED_SHAPE.name ? REVERTED_SHAPE.partitions : this.#partitions;
    const isAncestor = (name: string): boolean => {
      const [, partitions = first, partition] = /(?:x(\d+))?\/(\d+)$/.exec(name) ?? [];
      const inherited = Math.floor((place.partition * Number(partitions)) / place.partitions);
      return precedesSplit(name, cursor.group) && Number(partition) === inherited;
    };
    return [...this.#groups].flatMap(([name, group]) => (name === cursor.group || isAncestor(name) ? group : []));
  }

  /**
   * Throws unless a restored partition has the batches of `atMs`, and the keys that those give in the order of their counters. At the true
   * time `completeMs` the archive had the chain as complete for that moment. Only while members suspect each other may it lack a batch that some have.
   */
  async checkState(partition: ReplayedPartition, atMs: number, completeMs: number): Promise<void> {
    const [line, { positions }] = [this.#lineOf(partition), partition];
    if (line.some(({ isAmbiguous }) => isAmbiguous)) return;
    const restored = `${partition.chain.cursor.group} is restored at ${atMs}`;
    const included: OriginBatch[] = [];
    for (const [dot, { appliedMs, batch, everywhereMs, latestMs }] of line.flatMap(({ deltas }) => [...deltas])) {
      if (batch.seq <= (positions.get(batch.origin) ?? 0)) {
        included.push(batch);
        if (Math.min(batch.wallMs, this.#times.earliestSince(appliedMs)) - ROUNDING_MS > atMs)
          throw new Violation('restore-not-later', `${restored} with ${dot} of ${batch.wallMs}`);
      } else if (latestMs + ROUNDING_MS < atMs) {
        const wasCalm = !this.#suspicions.some((ms) => ms >= appliedMs && ms <= completeMs);
        if (wasCalm || everywhereMs + ROUNDING_MS < atMs)
          throw new Violation('restore-complete', `${restored} without ${dot}, which was applied by ${latestMs}`);
      }
    }
    if (included.length !== [...positions.values()].reduce((sum, seq) => sum + seq, 0))
      throw new Violation('restore-committed', `${restored} with a batch that no member has applied`);
    await compareKeys(partition, included, restored);
  }
}

async function compareKeys(
  partition: ReplayedPartition,
  batches: readonly OriginBatch[],
  restored: string,
): Promise<void> {
  const { conflicts, hash_seed: hashSeed, partition: number, partitions } = partition.chain.place;
  const model = DottedKv.open(NO_RECORDS, null, {
    conflicts: conflicts === 'siblings' ? conflicts : 'lww',
    conflictLog: 0,
  });
  for (const batch of batches.toSorted((one, other) => one.counter - other.counter)) model.apply(batch, null);
  const { reader } = model;
  reader.nowMs = partition.nowMs;
  const copy = await partition.copy();
  const found = new Map<string, string>();
  for (let page = copy.next(Infinity); page !== null; page = copy.next(Infinity))
    for (const value of page) found.set(value.key, textOf(value));
  copy.close();
  const keys = reader.scan({ start: '', end: null, limit: Infinity, maxBytes: Infinity }).items.map(([key]) => key);
  for (const key of new Set([
    ...keys.filter((each) => partitionOf(each, partitions, hashSeed) === number),
    ...found.keys(),
  ])) {
    const item = reader.get(key);
    const values = item?.siblings?.map((sibling) => ({ ...sibling, expiresAtMs: null }));
    const open = (): ReturnType<typeof collectionOf> =>
      collectionOf(reader.elementsOf(), key, item as NonNullable<typeof item>);
    const wanted = textOf(
      item === undefined ? null : values ? { key, revision: 0, values } : copiedKey(key, item, 0, open),
    );
    const [read, copied] = [textOf(partition.read(key)), found.get(key)];
    // The snapshot's member has collected by its own time, and a copy may hold a value that has expired.
    if (read === 'absent' && (item === undefined || item.expiresAtMs !== undefined)) continue;
    if (read !== wanted || (values === undefined && copied !== wanted))
      throw new Violation(
        'restore-committed',
        `${restored} with ${key} as ${read} and ${copied}, and not as ${wanted}`,
      );
  }
}
