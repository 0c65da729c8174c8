import { sharedGroupId, type GroupId } from '../../../../base/brand.js';
import { partitionOf } from '../../../../base/hash-slot.js';
import type { Entry } from '../../../../engines/entry.js';
import type { KvReader } from '../../../../kv/types.js';
import type { Rewind } from '../../../../replica/system-control.js';
import { REVERTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { partitionNamed, partitionOfGroup } from '../../world/group-names.js';
import type { SimProcess } from '../../world/types.js';
import type { PartitionHistories } from '../archive/histories.js';
import { Lane, type LaneState } from './lane.js';
import { itemsIn, LANES, REVERTED_SHAPE, textIn, type RewindModel } from './values.js';

/** Records the committed states of the reverted keyspace, if it has leaders, from the first replica that applies each entry. */
export class Lanes implements RewindModel {
  /** True once the first replica to apply an entry had a damaged copy. Nothing is judged from then on. */
  hasMissed = false;
  readonly #histories: PartitionHistories;
  /** The last version of each rewind's record. */
  readonly #rewinds = new Map<number, Rewind>();
  readonly #lanes = new Map(LANES.map((tag) => [tag, new Lane(tag, this.#rewinds)]));
  /** By group, the last entry that was applied, and what tells its state from that of another. */
  readonly #applied = new Map<GroupId, { readonly index: number; readonly version: string }>();
  /** By key and revision. */
  readonly #texts = new Map<string, string>();

  constructor(histories: PartitionHistories) {
    this.#histories = histories;
  }

  of(tag: string): Lane {
    return this.#lanes.get(tag) as Lane;
  }

  get compared(): number {
    return LANES.reduce((sum, tag) => sum + this.of(tag).compared, 0);
  }

  checkRead(tag: string, read: ReadonlyMap<string, string | null>): void {
    if (!this.hasMissed) this.of(tag).checkRead(read);
  }

  onTurn({ served }: SimProcess): void {
    const rewind = served?.router.system?.rewind ?? null;
    if (rewind === null) return;
    const { abandonedMs = null, endedMs = null } = this.#rewinds.get(rewind.id) ?? {};
    if (endedMs === null && (abandonedMs === null || rewind.endedMs !== null)) this.#rewinds.set(rewind.id, rewind);
  }

  onApplied(process: SimProcess, log: GroupId, { index }: Entry): void {
    if (this.hasMissed || !log.startsWith(REVERTED_KEYSPACE)) return;
    const [group, member] = [sharedGroupId(log), process.memberOf(partitionOfGroup(log))];
    const [place, applied] = [partitionNamed(REVERTED_SHAPE, group), this.#applied.get(group)];
    if (place === null || member === null || index <= (applied?.index ?? 0)) return;
    const reader: KvReader = member.reader;
    const { isRewinding: isClosed = false, revision, rewindId = 0 } = reader;
    const version = `${revision} ${rewindId} ${isClosed}`;
    this.#applied.set(group, { index, version });
    if (version === applied?.version) return;
    this.onTurn(process);
    const { hashSeed } = process.served?.router.configOf(REVERTED_KEYSPACE) ?? {};
    const orderTo: LaneState['orderTo'] = (atMs) => this.#histories.orderOf(group, index, atMs);
    for (const [tag, lane] of this.#lanes) {
      if (partitionOf(tag, place.partitions, hashSeed) !== place.partition) continue;
      const keys = unlessDamaged(process.disk, () => this.#read(reader, tag));
      if (keys === null) return void (this.hasMissed = true);
      lane.add({ ...keys, rewindId, isClosed, orderTo });
    }
  }

  #read(reader: KvReader, tag: string): Pick<LaneState, 'locks' | 'values'> {
    const [values, locks] = [new Map<string, string>(), [] as number[]];
    for (const [key, item] of itemsIn(reader, tag)) {
      const name = `${key} ${item.modRevision}`;
      if (item.isLock === true) locks.push(item.modRevision);
      else {
        if (!this.#texts.has(name)) this.#texts.set(name, textIn(reader, key, item));
        values.set(key, this.#texts.get(name) as string);
      }
    }
    return { values, locks };
  }
}
