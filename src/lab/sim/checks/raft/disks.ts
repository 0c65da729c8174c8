import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import type { HardState } from '../../../../engines/raft/events.js';
import type { AppendResponse, RaftMessage, VoteRequest, VoteResponse } from '../../../../engines/raft/messages.js';
import type { RejoinFloor } from '../../../../storage/repair-record.js';
import type { CheckpointMark, RecoveredGroup } from '../../../../storage/storage.js';
import type { StoredRecord } from '../../../../storage/wal/unit-encoder.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import type { DurableImage } from './durable-image.js';
import type { Facts } from './facts.js';

/**
 * Checks durability: one vote per term and replica, terms that never decrease, and no message before the state it
 * reports is durable (rules R1, R3). It must run before `Facts`, which advances the disk images.
 */
export class DiskChecks implements Observer {
  readonly #facts: Facts;
  /** Every vote persisted or sent, by term and replica id. Only a new incarnation (rule M10) may vote again. */
  readonly #votes = new Map<string, ReplicaId>();

  /** The ballots of rejoin floors, with the same keys. */
  readonly #spent = new Set<string>();

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  onFloor({ folder, id }: SimProcess, { ballot }: RejoinFloor): void {
    this.#spent.add(`${ballot}/${id}/${folder}`);
  }

  onDurable(process: SimProcess, records: readonly StoredRecord[]): void {
    let { term } = this.#facts.of(process.id).image;
    for (const record of records) {
      if (record.kind !== 'hardState') continue;
      const { hardState } = record;
      if (hardState.term < term) {
        throw new Violation(
          'durable-term',
          `the disk of ${process.id} goes back from term ${term} to ${hardState.term}`,
        );
      }
      term = hardState.term;
      this.#checkVote(process, hardState);
    }
  }

  #checkVote({ folder, id }: SimProcess, { term, vote }: HardState): void {
    if (vote === null) return;
    // A member that is being rebuilt marks its vote in the floor's ballot as cast.
    if (vote === id && this.#spent.has(`${term}/${id}/${folder}`)) return;
    const key = `${term}/${id}/${folder}`;
    const before = this.#votes.get(key);
    if (before === undefined) this.#votes.set(key, vote);
    else if (before !== vote) {
      throw new Violation('vote-once', `${id} voted for ${before} in term ${term}, and now for ${vote}`);
    }
  }

  /** Checks the recovered vote. The world, which knows the disk's damage, checks that no durable record was lost. */
  onStarted(process: SimProcess, recovered: ReadonlyMap<GroupId, RecoveredGroup>): void {
    const { image } = this.#facts.of(process.id);
    const [group] = recovered.values();
    if (group === undefined) return;
    const { hardState } = group;
    if (hardState !== null) this.#checkVote(process, hardState);
    image.recover(group);
  }

  /** Checks that a checkpoint is not ahead of the durable log. Only an installed snapshot may be (rule S3). */
  onCheckpoint(process: SimProcess, _group: GroupId, mark: CheckpointMark, installed: boolean): void {
    const { image } = this.#facts.of(process.id);
    if (installed || mark.index <= Math.max(image.lastIndex, image.checkpoint)) return;
    throw new Violation(
      'checkpoint-within-log',
      `${process.id} writes a checkpoint of entry ${mark.index}; its disk has ${describe(image)}`,
    );
  }

  onMessage(process: SimProcess, _group: GroupId, message: RaftMessage): void {
    const { image } = this.#facts.of(process.id);
    switch (message.type) {
      case 'appendResponse':
        this.#checkTerm(process.id, image, message);
        if (!message.rejected) this.#checkAcknowledged(process.id, image, message);
        return;
      case 'voteResponse':
        if (message.preVote) return;
        this.#checkTerm(process.id, image, message);
        if (message.granted) this.#checkSentVote(process, image, message, message.to);
        return;
      case 'voteRequest':
        if (message.preVote) return;
        this.#checkSentVote(process, image, message, process.id);
        if (image.everHeld(message.lastIndex, message.lastTerm) || message.lastIndex <= image.baseIndex) return;
        throw new Violation(
          'durable-before-vote-request',
          `${process.id} campaigns in term ${message.term} with entry ${message.lastIndex} of term ${message.lastTerm}; ` +
            `its disk has ${describe(image)}`,
        );
      case 'appendRequest':
      case 'heartbeat':
      case 'heartbeatResponse':
      case 'readIndexRequest':
      case 'readIndexResponse':
        return this.#checkTerm(process.id, image, message);
      // Proposals, snapshot chunks and timeoutNow make no claim about their sender's durable term.
      case 'timeoutNow':
      case 'forwardProposal':
      case 'forwardProposalResponse':
      case 'snapshotChunk':
      case 'snapshotChunkResponse':
        return;
    }
  }

  #checkTerm(id: ReplicaId, image: DurableImage, message: RaftMessage): void {
    if (message.term <= Math.max(image.term, this.#facts.of(id).ballot)) return;
    throw new Violation(
      'durable-before-ack',
      `${message.type} of ${id} shows term ${message.term}; its disk is in term ${image.term}`,
    );
  }

  /**
   * Checks that a vote, including one's own, is durable before it is sent (rule R1). A disk in a later term need not
   * hold it, since no replica votes in a past term, but no other vote may have been sent for that term.
   */
  #checkSentVote(
    { folder, id }: SimProcess,
    image: DurableImage,
    message: VoteRequest | VoteResponse,
    candidate: ReplicaId,
  ): void {
    const key = `${message.term}/${id}/${folder}`;
    const known = this.#votes.get(key);
    if (known === undefined && message.term < image.term) this.#votes.set(key, candidate);
    else if (known !== candidate || message.term > image.term) {
      throw new Violation(
        'durable-vote',
        `${id} sends ${message.to} its vote for ${candidate} in term ${message.term}; its disk is in term ${image.term}, ` +
          `and its vote of that term is for ${known ?? 'no candidate'}`,
      );
    }
  }

  /**
   * Checks that an acknowledged entry is durable. If the disk is in a later term, the entry may be overwritten by now.
   */
  #checkAcknowledged(id: ReplicaId, image: DurableImage, message: AppendResponse): void {
    const { index, hintTerm, term, to } = message;
    if (index === 0) return;
    const holds = term < image.term ? image.everHeld(index, hintTerm) : image.holds(index, hintTerm);
    if (!holds && index > image.baseIndex) {
      throw new Violation(
        'durable-before-ack',
        `${id} acknowledges entry ${index} of term ${hintTerm} to ${to}, leader of term ${term}; its disk has ${describe(image)}`,
      );
    }
    const leader = this.#facts.of(to).now;
    if (leader === null || leader.role !== 'leader' || leader.term !== term || index > leader.last) return;
    const theirs = leader.member.raft.termOf(index);
    if (theirs === null || theirs === hintTerm || index <= image.checkpoint || index <= image.baseIndex) return;
    throw new Violation(
      'acknowledged-matches',
      `${id} acknowledges entry ${index} of term ${hintTerm} to ${to}, which leads term ${term} and has an entry of term ${theirs} there`,
    );
  }
}

function describe(image: DurableImage): string {
  return `term ${image.term}, entries ${image.baseIndex + 1} to ${image.lastIndex}, a checkpoint of ${image.checkpoint}`;
}
