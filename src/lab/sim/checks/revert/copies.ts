import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import { partitionOf } from '../../../../base/hash-slot.js';
import type { OriginBatch } from '../../../../engines/leaderless/types.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import type { Rewind } from '../../../../replica/system-control.js';
import { REVERTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { partitionNamed, partitionOfGroup } from '../../world/group-names.js';
import { Violation, type SimProcess } from '../../world/types.js';
import { ROUNDING_MS, type PartitionHistories } from '../archive/histories.js';
import {
  differenceOf,
  FLEETING,
  itemsIn,
  LANES,
  REVERTED_SHAPE,
  textIn,
  type RewindModel,
  type Values,
} from './values.js';

/** What the members of a lane's partition have shown after one of them has applied a batch. */
interface Sample {
  readonly copies: readonly Values[];
  /** The true time, the batch's timestamp, and a cluster time that no archive dates the batch after. */
  readonly appliedMs: number;
  readonly stampMs: number;
  readonly latestMs: number;
}

interface LaneCopies {
  readonly byMember: Map<ReplicaId, Values>;
  readonly samples: Sample[];
}

const NONE: Values = new Map();

/** Records the copies of the reverted keyspace, if it has no leader, and checks them when a replica first sees a rewind end. */
export class Copies implements RewindModel {
  compared = 0;
  readonly #histories: PartitionHistories;
  readonly #cluster: { readonly nowMs: number; readonly replicas: readonly SimProcess[] };
  readonly #lanes = new Map<string, LaneCopies>(LANES.map((tag) => [tag, { byMember: new Map(), samples: [] }]));
  /** Each key with each text that it has had, and the batches that some member has applied. */
  readonly #known = new Set<string>();
  readonly #dots = new Set<string>();
  /** The true time since which a rewind may have changed keys; null outside one. */
  #writingSinceMs: number | null = null;
  #endedId = 0;
  #stampMs = 0;

  constructor(
    histories: PartitionHistories,
    cluster: { readonly nowMs: number; readonly replicas: readonly SimProcess[] },
  ) {
    this.#histories = histories;
    this.#cluster = cluster;
  }

  onTurn({ served }: SimProcess): void {
    const rewind = served?.router.system?.rewind ?? null;
    if (rewind === null || rewind.abandonedMs === null || rewind.id <= this.#endedId) return;
    if (rewind.endedMs === null) return void (this.#writingSinceMs ??= this.#cluster.nowMs);
    [this.#endedId, this.#writingSinceMs] = [rewind.id, null];
    for (const tag of LANES.filter((each) => each.startsWith(rewind.prefix))) this.#compare(tag, rewind);
  }

  onDelivered(process: SimProcess, log: GroupId, { origin, seq, wallMs }: OriginBatch): void {
    if (!log.startsWith(REVERTED_KEYSPACE)) return;
    const group = partitionOfGroup(log);
    const member = process.memberOf(group);
    if (member === null || !isLeaderless(member)) return;
    const dot = `${group} ${origin}:${seq}`;
    const isNew = !this.#dots.has(dot);
    this.#dots.add(dot);
    this.#stampMs = Math.max(this.#stampMs, wallMs);
    const times = {
      appliedMs: this.#cluster.nowMs,
      stampMs: wallMs,
      latestMs: Math.max(this.#histories.latestMs, this.#stampMs),
    };
    for (const [tag, { byMember, samples }] of this.#lanes) {
      const values = this.#valuesAt(process, group, tag);
      if (values === null) continue;
      for (const [key, text] of values) {
        if (isNew && this.#writingSinceMs !== null && !this.#known.has(`${key} ${text}`))
          throw new Violation('rewind-closes', `${key} gets ${text} while a rewind has closed it`);
        this.#known.add(`${key} ${text}`);
      }
      byMember.set(process.id, values);
      samples.push({ ...times, copies: member.core.members.map((id) => byMember.get(id) ?? NONE) });
    }
  }

  checkRead(tag: string, _read: unknown, sentMs: number): void {
    if (sentMs > (this.#writingSinceMs ?? Infinity))
      throw new Violation('rewind-unseen', `a client reads ${tag} inside a rewind`);
  }

  /** Null if the group does not hold the lane, or the copy is damaged. */
  #valuesAt(process: SimProcess, group: GroupId, tag: string): Values | null {
    const [place, reader] = [partitionNamed(REVERTED_SHAPE, group), process.memberOf(group)?.reader];
    const { hashSeed } = process.served?.router.configOf(REVERTED_KEYSPACE) ?? {};
    if (place === null || reader === undefined || partitionOf(tag, place.partitions, hashSeed) !== place.partition)
      return null;
    return unlessDamaged(
      process.disk,
      () => new Map(itemsIn(reader, tag).map(([key, item]) => [key, textIn(reader, key, item)])),
    );
  }

  /** Every copy that serves must be the same, with a value of the wanted time in each key. */
  #compare(tag: string, { atMs, id }: Rewind): void {
    const copies = this.#cluster.replicas.flatMap((process) => {
      const keyspace = process.served?.keyspace(REVERTED_KEYSPACE);
      const partition = keyspace?.partitions?.groups[keyspace.partitions.of(tag)];
      const group = partition?.reader ? partition.admin?.status().group : undefined;
      const isServing =
        group !== undefined && partition?.readRefusal === undefined && process.served?.takesClients === true;
      const values = isServing ? this.#valuesAt(process, partitionOfGroup(group), tag) : null;
      return values === null ? [] : { at: process.id, values };
    });
    const { samples } = this.#lanes.get(tag) as LaneCopies;
    const keys = new Set(
      [...samples.flatMap((sample) => sample.copies), ...copies.map(({ values }) => values)].flatMap((values) => [
        ...values.keys(),
      ]),
    );
    const lasting = (values: Values): Values => new Map([...values].filter(([, text]) => !text.startsWith(FLEETING)));
    for (const { at, values } of copies) {
      const apart = differenceOf(lasting(values), lasting(copies[0]?.values ?? NONE));
      if (apart !== null)
        throw new Violation('rewind-exact', `after rewind ${id}, at ${at} ${apart}, as at ${copies[0]?.at}`);
      for (const key of keys) {
        const [text, allowed] = [values.get(key), this.#textsAt(samples, key, atMs)];
        if (allowed.includes(text) || (text === undefined && allowed.some((each) => each?.startsWith(FLEETING))))
          continue;
        throw new Violation(
          'rewind-exact',
          `after rewind ${id} to ${atMs}, ${key} holds ${text} instead of ${allowed.map(String).join(' or ')}`,
        );
      }
    }
    this.compared += Number(copies.length > 0);
  }

  /** The texts that members have shown between their last agreement before a cluster time and the last batch that may precede it. */
  #textsAt(samples: readonly Sample[], key: string, atMs: number): readonly (string | undefined)[] {
    const textsOf = ({ copies }: Sample): (string | undefined)[] => copies.map((values) => values.get(key));
    const first = samples.findLastIndex(
      (sample) => sample.latestMs + ROUNDING_MS < atMs && new Set(textsOf(sample)).size === 1,
    );
    const last = samples.findLastIndex(
      ({ appliedMs, stampMs }) => Math.min(stampMs, this.#histories.earliestSince(appliedMs)) - ROUNDING_MS <= atMs,
    );
    const shown = samples.slice(Math.max(first, 0), Math.max(first, last) + 1).flatMap(textsOf);
    return [...new Set(first < 0 ? [undefined, ...shown] : shown)];
  }
}
