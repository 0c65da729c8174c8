import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import type { CheckpointMark } from '../../../../storage/storage.js';
import type { StoredRecord } from '../../../../storage/wal/unit-encoder.js';
import type { Facts } from './facts.js';
import type { SemisyncImage } from './image.js';

/** Messages that may be sent only once their ballot is durable. Variants with `ask` promise nothing and are exempt. */
const WITH_DURABLE_BALLOT: readonly EngineMessage['type'][] = [
  'appendRequest',
  'appendResponse',
  'epochHeartbeat',
  'epochHeartbeatResponse',
  'promiseRequest',
  'promiseResponse',
  'fetchRequest',
  'fetchResponse',
];

/**
 * Checks durability: ballots never decrease, no message precedes the durability of what it reports (rules R1, Q4), and
 * a member promises nothing while its log is being replaced. It must run before `Facts`, which advances the disk
 * images.
 */
export class DiskChecks implements Observer {
  readonly #facts: Facts;
  /** The last ballot that each disk promised while its log was intact. */
  readonly #promised = new Map<ReplicaId, number>();

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  onDurable(process: SimProcess, records: readonly StoredRecord[]): void {
    let { term } = this.#facts.of(process.id).image;
    for (const record of records) {
      if (record.kind !== 'hardState') continue;
      if (record.hardState.term < term) {
        throw new Violation(
          'durable-ballot',
          `the disk of ${process.id} goes back from ballot ${term} to ${record.hardState.term}`,
        );
      }
      term = record.hardState.term;
      if (record.hardState.vote !== null) this.#promised.set(process.id, term);
    }
  }

  /** Checks that a checkpoint is not ahead of the durable log. Only a full sync may be (rule S3). */
  onCheckpoint(process: SimProcess, _group: GroupId, mark: CheckpointMark, installed: boolean): void {
    const { image } = this.#facts.of(process.id);
    if (!installed && mark.index > Math.max(image.lastIndex, image.checkpoint.index)) {
      throw new Violation(
        'checkpoint-within-log',
        `${process.id} writes a checkpoint of entry ${mark.index}; its disk has ${describe(image)}`,
      );
    }
    this.#checkQuorum(process.id, mark);
  }

  /** Checks that a checkpoint carries the write quorum in force at its position (rule Q3). */
  #checkQuorum(id: ReplicaId, { index, quorum, term }: CheckpointMark): void {
    const node = this.#facts.histories.of(index, term);
    if (node === null || quorum?.writeQuorum === node.writeQuorum) return;
    throw new Violation(
      'quorum-in-force',
      `the checkpoint of ${id} at entry ${index} of epoch ${term} records a write quorum of ${quorum?.writeQuorum ?? 'nothing'}; ` +
        `its log records ${node.writeQuorum}`,
    );
  }

  onMessage(process: SimProcess, _group: GroupId, message: EngineMessage): void {
    const { id } = process;
    const { image } = this.#facts.of(id);
    const isQuestion = 'ask' in message && message.ask;
    if (WITH_DURABLE_BALLOT.includes(message.type) && 'term' in message && !isQuestion) {
      this.#checkBallot(id, image, message.type, message.term);
    }
    if (message.type === 'appendResponse') {
      // An entry acknowledged in a lower epoch may be overwritten by now. It was durable, and part of the promised
      // tail.
      const last = message.term < image.term ? image.everLast : image.lastIndex;
      if (message.rejected || message.index <= Math.max(last, image.checkpoint.index)) return;
      throw new Violation(
        'durable-before-ack',
        `${id} acknowledges entry ${message.index} to ${message.to} in epoch ${message.term}; its disk has ${describe(image)}`,
      );
    }
    if (message.type !== 'promiseResponse' || isQuestion || !message.granted || !image.rebuilding) return;
    // Responses wait for the disk, so this may be a late response for a promise made before the replacement began.
    if (this.#promised.get(id) === message.term) return;
    throw new Violation(
      'promise-of-rebuilding',
      `${id} promises ballot ${message.term} to ${message.to} while its log is being replaced (rule Q5)`,
    );
  }

  #checkBallot(id: ReplicaId, image: SemisyncImage, type: string, term: number): void {
    if (term <= Math.max(image.term, this.#facts.of(id).ballot)) return;
    throw new Violation(
      'durable-promise',
      `${type} of ${id} has ballot ${term}; its disk has promised ${image.term} (rule Q4)`,
    );
  }
}

export function describe(image: SemisyncImage): string {
  return (
    `ballot ${image.term}, entries ${image.baseIndex + 1} to ${image.lastIndex}, a checkpoint of ` +
    `${image.checkpoint.index}`
  );
}
