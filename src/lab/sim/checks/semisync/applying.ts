import type { GroupId, LogIndex, ReplicaId } from '../../../../base/brand.js';
import type { Entry } from '../../../../engines/entry.js';
import { hasTime } from '../../../../kv/batch-time.js';
import { decodeBatch } from '../../../../state-machine/index.js';
import type { SemisyncMember } from '../../../../replica/groups/semisync/member.js';
import type { CheckpointMark } from '../../../../storage/storage.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import { mayBeRefused } from '../closed-group.js';
import { floorIn } from '../logged-floor.js';
import type { Facts } from './facts.js';
import { keyOf, type Node } from './histories.js';

/** Entries between full state comparisons, which are costly because a digest reads every key. */
const DIGEST_STRIDE = 8;

/**
 * Checks that every member applies its log's history in order and reaches the same state as others that applied the
 * same entries (rule T2), and that no command takes effect twice (rule X1).
 */
export class ApplyChecks implements Observer {
  readonly #facts: Facts;
  /** The entries at which each command was applied. Only forced promotions, which fork the history, allow several. */
  readonly #commands = new Map<string, Node[]>();
  /** The last index that each process has applied since its start or last full sync. */
  readonly #last = new Map<ReplicaId, { readonly member: SemisyncMember; index: LogIndex }>();
  /** Checkpoint digests, by position and size of the bootstrap membership, which a joined member does not store. */
  readonly #checkpoints = new Map<string, { readonly digest: number; readonly by: ReplicaId }>();
  readonly #digestDue = new Set<ReplicaId>();

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  onApplied(process: SimProcess, _group: GroupId, entry: Entry): void {
    const { id, semisync: member } = process;
    if (member === null) throw new Violation('apply-order', `${id} applies entry ${entry.index} while it is down`);
    this.#facts.stats.applied++;
    this.#checkOrder(id, member, entry);
    const node = this.#facts.histories.of(entry.index, entry.term);
    if (node === null) {
      throw new Violation(
        'applied-written',
        `${id} applies entry ${entry.index} of epoch ${entry.term}, which no member has sent`,
      );
    }
    if (Buffer.compare(node.payload, entry.payload) !== 0) {
      throw new Violation(
        'state-machine-safety',
        `${id} applies an entry ${entry.index} that differs from the one written`,
      );
    }
    const { revision } = member;
    if (node.revision === null) {
      node.revision = revision;
      if (entry.kind === 'commands') this.#checkEffect(id, member, node, entry);
    } else if (node.revision !== revision) throw differs(id, node, revision);
    if (entry.index % DIGEST_STRIDE === 0) this.#checkDigest(process, member, node);
  }

  onCheckpoint(process: SimProcess, _group: GroupId, mark: CheckpointMark, installed: boolean, digest?: number): void {
    if (digest !== undefined) this.#checkCheckpoint(process.id, mark, digest);
    if (!installed) return;
    this.#last.delete(process.id);
    this.#digestDue.add(process.id);
  }

  onCrashed({ id }: SimProcess): void {
    this.#last.delete(id);
    this.#digestDue.delete(id);
  }

  /** Compares the state after a full sync with the state that another member had at the same position. */
  onTurn(process: SimProcess): void {
    const { id, semisync: member } = process;
    if (this.#digestDue.size === 0 || member === null || !this.#digestDue.delete(id)) return;
    const node = this.#facts.histories.of(member.appliedIndex, member.appliedTerm);
    if (node === null || node.revision === null) return;
    if (node.revision !== member.revision) throw differs(id, node, member.revision);
    this.#checkDigest(process, member, node);
  }

  #checkCheckpoint(id: ReplicaId, mark: CheckpointMark, digest: number): void {
    this.#facts.stats.digests++;
    const place = `${keyOf(mark)} ${mark.membership?.membership.voters.length ?? 0}`;
    const known = this.#checkpoints.get(place);
    if (known === undefined) this.#checkpoints.set(place, { digest, by: id });
    else if (known.digest !== digest) {
      throw new Violation(
        'checkpoint-equivalence',
        `the checkpoint of ${id} at entry ${mark.index} has digest ${digest}; that of ${known.by} has ${known.digest}`,
      );
    }
  }

  #checkOrder(id: ReplicaId, member: SemisyncMember, { index }: Entry): void {
    const commit = member.core?.commitIndex ?? 0;
    if (index > commit) {
      throw new Violation('applied-committed', `${id} applies entry ${index}; its commit index is ${commit}`);
    }
    const last = this.#last.get(id);
    if (last?.member !== member) {
      this.#last.set(id, { member, index });
      return;
    }
    if (index !== last.index + 1)
      throw new Violation('apply-order', `${id} applies entry ${index} after ${last.index}`);
    last.index = index;
  }

  /** Checks exactly-once: each effective command takes one revision, so excess revisions are repeated commands. */
  #checkEffect(id: ReplicaId, { reader }: SemisyncMember, node: Node, entry: Entry): void {
    const batch = decodeBatch(entry.payload);
    if (!batch.ok) throw new Violation('entries-decode', `${id} applies entry ${entry.index}: ${batch.reason}`);
    // Removing expired keys takes a revision of its own.
    let fresh = hasTime(entry.payload) ? 1 : 0;
    const isCertain = !mayBeRefused(reader, entry.payload);
    for (const { minRevision, session } of batch.commands) {
      if (minRevision !== undefined) continue;
      const key = session === undefined ? null : `${session.seq}/${session.clientId}`;
      if (key !== null && this.#wasApplied(key, node, isCertain)) continue;
      fresh++;
    }
    const before = node.prev === null ? 0 : node.prev.revision;
    if (before === null || node.revision === null || node.revision - Math.max(before, floorIn(entry)) <= fresh) return;
    throw new Violation(
      'exactly-once',
      `entry ${entry.index} holds ${fresh} commands that were not applied before; ${id} went from revision ${before} to ` +
        `${node.revision} with it`,
    );
  }

  /** True if the command was applied earlier in this history. Otherwise records it at `node`, if `isCertain`. */
  #wasApplied(key: string, node: Node, isCertain: boolean): boolean {
    const places = this.#commands.get(key) ?? [];
    if (places.some((place) => this.#facts.histories.includes(node, place))) return true;
    if (isCertain) this.#commands.set(key, [...places, node]);
    return false;
  }

  #checkDigest({ disk, id }: SimProcess, member: SemisyncMember, node: Node): void {
    const digest = unlessDamaged(disk, () => member.digest());
    if (digest === null) return;
    this.#facts.stats.digests++;
    if (node.digest === null) node.digest = digest;
    else if (node.digest !== digest) {
      throw new Violation(
        'state-equivalence',
        `the state of ${id} after entry ${node.index} of epoch ${node.term} has digest ${digest}; others had ${node.digest}`,
      );
    }
  }
}

function differs(id: ReplicaId, node: Node, revision: number): Violation {
  return new Violation(
    'state-equivalence',
    `${id} is at revision ${revision} after entry ${node.index} of epoch ${node.term}; others was at revision ${node.revision}`,
  );
}
