import type { GroupId, ReplicaId } from '../../../base/brand.js';
import { groupBetween, participantsOf, strandedOf, tenureOf, type PlacedRecord } from './records.js';

/**
 * Translates between local group names and those in peer messages. They differ for partitions that have moved, whose
 * name on the wire depends on both replicas (`groupBetween`).
 */
export class GroupNames {
  /** Wire names, by local group and then by peer. */
  readonly #sent = new Map<GroupId, Map<ReplicaId, GroupId>>();
  /** Local group names, by peer and then by wire name. */
  readonly #received = new Map<ReplicaId, Map<GroupId, GroupId>>();

  follow(records: readonly PlacedRecord[], self: ReplicaId): void {
    this.#sent.clear();
    this.#received.clear();
    for (const record of records) {
      const moving = [...(record.moves ?? []), ...(record.stranded ?? [])].map(({ partition }) => partition);
      for (const partition of new Set([...Object.keys(record.moved ?? {}).map(Number), ...moving])) {
        // A stranded member gets no name: with its outdated membership it could otherwise gather a quorum of its own.
        const stranded = strandedOf(record, partition);
        const all = participantsOf(record, partition).filter((id) => !stranded.includes(id));
        // Nor does a holder that a recovery has given up.
        const hasFormer = stranded.length > 0 || record.recoveredAt !== undefined;
        const isOriginal = !hasFormer && all.every((id) => tenureOf(record, partition, id) === 0);
        if (!all.includes(self) || isOriginal) continue;
        const group = groupBetween(record, partition, self);
        this.#sent.set(group, new Map());
        for (const peer of all) if (peer !== self) this.#add(group, peer, groupBetween(record, partition, self, peer));
      }
    }
  }

  #add(group: GroupId, peer: ReplicaId, name: GroupId): void {
    const sent = this.#sent.get(group) ?? new Map<ReplicaId, GroupId>();
    this.#sent.set(group, sent.set(peer, name));
    const received = this.#received.get(peer) ?? new Map<GroupId, GroupId>();
    this.#received.set(peer, received.set(name, group));
  }

  /** The name of the group in messages to `peer`; null if the peer is not known to be a member. */
  sentTo(peer: ReplicaId, group: GroupId): GroupId | null {
    const names = this.#sent.size === 0 ? undefined : this.#sent.get(group);
    return names === undefined ? group : (names.get(peer) ?? null);
  }

  /** The local group that a message from `peer` refers to; null if the name belongs to another tenure in the group. */
  receivedFrom(peer: ReplicaId, name: GroupId): GroupId | null {
    if (this.#sent.size === 0) return name;
    return this.#received.get(peer)?.get(name) ?? (this.#sent.has(name) ? null : name);
  }
}
