/** The evidence, kept outside the data directory, that stops emptied founders from founding a second cluster (FOUNDING.md). */
import type { ReplicaId } from '../../../base/brand.js';
import { messageOf } from '../../../base/errors/is-error.js';
import { votes } from '../../../cluster/placement.js';
import type { Topology } from '../../../config/topology.js';
import type { FoundingNote } from '../../founding-note.js';

/** Pause before a note that could not be written is tried again. */
const RETRY_MS = 5000;

/** Keeps a founder's note equal to the cluster's membership. */
export class NoteKeeper {
  /** Why this replica could found a second cluster, and the remedy; null if it cannot. */
  risk: string | null = null;
  readonly #note: FoundingNote | undefined;
  readonly #self: ReplicaId;
  /** The founders, and the replicas of this process, whose data is deleted together to start a local cluster over. */
  readonly #implied: readonly ReplicaId[];
  #retryAtMs = Number.NEGATIVE_INFINITY;

  constructor(self: ReplicaId, topology: Pick<Topology, 'keyspaces' | 'local' | 'replicas'>, note?: FoundingNote) {
    const { local, replicas } = topology;
    const founders = replicas.flatMap(({ id, joining }) => (joining ? [] : id));
    this.#self = self;
    this.#note = founders.includes(self) ? note : undefined;
    // Without a voting keyspace, only the note tells an emptied founder that its cluster has a system group, and users.
    this.#implied = votes(topology) ? [...founders, ...local] : local;
  }

  /** Unless `isCurrent`, the note only grows: a replica that catches up replays old memberships. */
  follow(members: readonly ReplicaId[], isCurrent: boolean, nowMs: number): void {
    const note = this.#note;
    if (note === undefined || nowMs < this.#retryAtMs) return;
    const others = members.filter((id) => !this.#implied.includes(id));
    const all = [...new Set([...others, ...(isCurrent ? [] : (note.members ?? []))])].sort();
    if (all.length === 0 && !isCurrent) return;
    const wanted = all.length === 0 ? null : all;
    this.risk = null;
    try {
      if (wanted?.join() !== note.members?.join()) note.write(wanted);
    } catch (error) {
      this.#retryAtMs = nowMs + RETRY_MS;
      if (wanted === null) return;
      this.risk =
        `${this.#self} cannot write ${note.place} (${messageOf(error)}), so with an empty ` +
        `data directory it could found a second cluster without ${all.join(', ')}. Start it with --join from now on, or mark it ` +
        '`joining: true` in its topology';
    }
  }
}
