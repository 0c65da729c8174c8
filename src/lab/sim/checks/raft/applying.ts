import { crc32c } from '@node-rs/crc32';
import type { GroupId, LogIndex, ReplicaId, Term } from '../../../../base/brand.js';
import type { Entry } from '../../../../engines/raft/messages.js';
import { hasTime } from '../../../../kv/batch-time.js';
import { decodeBatch } from '../../../../state-machine/index.js';
import type { RaftMember } from '../../../../replica/groups/raft/member.js';
import type { CheckpointMark } from '../../../../storage/storage.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import { mayBeRefused } from '../closed-group.js';
import { floorIn } from '../logged-floor.js';
import type { Facts } from './facts.js';

/** Entries between full state comparisons, which are costly because a digest reads every key. */
const DIGEST_STRIDE = 8;

/** The result of an index on the first replica that applied it. */
interface Applied {
  readonly term: Term;
  readonly payloadCrc: number;
  readonly by: ReplicaId;
  /** The revision after the entry. */
  readonly revision: number;
  /** The number of the entry's commands that may change the state; the others are duplicates. */
  readonly fresh: number;
  /** The revision to which the entry jumps, or 0. */
  readonly floor: number;
  digest: string | null;
}

/**
 * Checks state machine safety: all members apply the same entries in order and reach the same state, across checkpoints
 * and snapshots (rule T2), and no command takes effect twice (rule X1).
 */
export class ApplyChecks implements Observer {
  readonly #facts: Facts;
  readonly #applied: (Applied | undefined)[] = [];
  /** The index at which each client command was first applied. */
  readonly #commands = new Map<string, LogIndex>();
  /** The last index that each process has applied since its start. */
  readonly #last = new Map<ReplicaId, { readonly member: RaftMember; index: LogIndex }>();
  readonly #checkpoints = new Map<LogIndex, { readonly digest: number; readonly by: ReplicaId }>();
  readonly #digestDue = new Set<ReplicaId>();

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  onApplied(process: SimProcess, _group: GroupId, entry: Entry): void {
    const { member, id } = process;
    if (member === null) throw new Violation('apply-order', `${id} applies entry ${entry.index} while it is down`);
    this.#facts.stats.applied++;
    this.#checkOrder(id, member, entry);
    const { revision } = member;
    const known = this.#applied[entry.index];
    if (known === undefined) this.#first(id, entry, member);
    else this.#again(id, entry, known, revision);
    if (entry.index % DIGEST_STRIDE === 0) this.#checkDigest(process, member, entry.index);
  }

  onCheckpoint(
    process: SimProcess,
    _group: GroupId,
    { index, membership }: CheckpointMark,
    installed: boolean,
    digest?: number,
  ): void {
    // A joining member lacks the bootstrap membership until it has the entry that added it.
    const isComparable = membership.membership.voters.length > 0;
    if (digest !== undefined && isComparable) this.#checkCheckpoint(process.id, index, digest);
    if (!installed) return;
    this.#last.delete(process.id);
    this.#digestDue.add(process.id);
  }

  #checkCheckpoint(id: ReplicaId, index: LogIndex, digest: number): void {
    this.#facts.stats.digests++;
    const known = this.#checkpoints.get(index);
    if (known === undefined) this.#checkpoints.set(index, { digest, by: id });
    else if (known.digest !== digest) {
      throw new Violation(
        'checkpoint-equivalence',
        `the checkpoint of ${id} at entry ${index} has digest ${digest}; that of ${known.by} has ${known.digest}`,
      );
    }
  }

  /** Compares an installed snapshot with the state that another member had at the same index. */
  onTurn(process: SimProcess): void {
    if (this.#digestDue.size === 0 || process.member === null || !this.#digestDue.delete(process.id)) return;
    const { appliedIndex, revision } = process.member;
    const known = this.#applied[appliedIndex];
    if (known === undefined) return;
    if (known.revision !== revision) throw this.#differs(process.id, appliedIndex, known, revision);
    if (known.digest !== null) this.#checkDigest(process, process.member, appliedIndex);
  }

  #checkOrder(id: ReplicaId, member: RaftMember, { index }: Entry): void {
    const last = this.#last.get(id);
    if (last?.member !== member) {
      this.#last.set(id, { member, index });
      return;
    }
    if (index !== last.index + 1) {
      throw new Violation('apply-order', `${id} applies entry ${index} after ${last.index}`);
    }
    last.index = index;
  }

  #first(id: ReplicaId, entry: Entry, member: RaftMember): void {
    const { revision } = member;
    const fresh = entry.kind === 'commands' ? this.#freshCommands(id, entry, member) : 0;
    const payloadCrc = crc32c(entry.payload);
    const committed = this.#facts.committed[entry.index];
    if (committed !== undefined && committed.term !== entry.term) {
      throw new Violation(
        'state-machine-safety',
        `${id} applies entry ${entry.index} of term ${entry.term}; the one committed there has term ${committed.term}`,
      );
    }
    const applied: Applied = {
      term: entry.term,
      payloadCrc,
      by: id,
      revision,
      fresh,
      floor: floorIn(entry),
      digest: null,
    };
    this.#applied[entry.index] = applied;
    this.#checkEffect(id, entry.index, applied);
  }

  #again(id: ReplicaId, entry: Entry, known: Applied, revision: number): void {
    const payloadCrc = crc32c(entry.payload);
    if (known.term !== entry.term || known.payloadCrc !== payloadCrc) {
      throw new Violation(
        'state-machine-safety',
        `${id} applies entry ${entry.index} of term ${entry.term}; ${known.by} applied ` +
          (known.term === entry.term ? 'another one of this term' : `one of term ${known.term}`),
      );
    }
    if (known.revision !== revision) throw this.#differs(id, entry.index, known, revision);
  }

  #differs(id: ReplicaId, index: LogIndex, known: Applied, revision: number): Violation {
    return new Violation(
      'state-equivalence',
      `${id} is at revision ${revision} after entry ${index}; ${known.by} was at revision ${known.revision}`,
    );
  }

  #freshCommands(id: ReplicaId, entry: Entry, { reader }: RaftMember): number {
    const batch = decodeBatch(entry.payload);
    if (!batch.ok) throw new Violation('entries-decode', `${id} applies entry ${entry.index}: ${batch.reason}`);
    // Removing expired keys takes a revision of its own.
    let fresh = hasTime(entry.payload) ? 1 : 0;
    const isCertain = !mayBeRefused(reader, entry.payload);
    for (const { minRevision, session } of batch.commands) {
      if (minRevision !== undefined) continue;
      if (session === undefined) {
        fresh++;
        continue;
      }
      const key = `${session.seq}/${session.clientId}`;
      if (this.#commands.has(key)) continue;
      if (isCertain) this.#commands.set(key, entry.index);
      fresh++;
    }
    return fresh;
  }

  /** Checks exactly-once: each effective command takes one revision, so excess revisions are repeated commands. */
  #checkEffect(id: ReplicaId, index: LogIndex, { revision, fresh, floor }: Applied): void {
    const before = index === 1 ? 0 : this.#applied[index - 1]?.revision;
    if (before === undefined || revision - Math.max(before, floor) <= fresh) return;
    throw new Violation(
      'exactly-once',
      `entry ${index} holds ${fresh} commands that were not applied before; ${id} went from revision ${before} to ` +
        `${revision} with it`,
    );
  }

  #checkDigest({ disk, id }: SimProcess, member: RaftMember, index: LogIndex): void {
    const known = this.#applied[index];
    if (known === undefined) return;
    const digest = unlessDamaged(disk, () => member.digest());
    if (digest === null) return;
    this.#facts.stats.digests++;
    if (known.digest === null) known.digest = digest;
    else if (known.digest !== digest) {
      throw new Violation(
        'state-equivalence',
        `the state of ${id} after entry ${index} has digest ${digest}; others had ${known.digest}`,
      );
    }
  }
}
