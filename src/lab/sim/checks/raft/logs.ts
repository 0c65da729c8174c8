import { crc32c } from '@node-rs/crc32';
import type { GroupId, LogIndex, Term } from '../../../../base/brand.js';
import type { Entry, RaftMessage } from '../../../../engines/raft/messages.js';
import type { StoredRecord } from '../../../../storage/wal/unit-encoder.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import { keyOf } from './durable-image.js';
import type { Facts } from './facts.js';

/** The entry first seen at an (index, term), and where it was seen. */
interface Written {
  /** The term of the preceding entry; null while unknown. */
  prevTerm: Term | null;
  readonly payloadCrc: number;
  readonly kind: Entry['kind'];
  readonly by: string;
}

/**
 * Checks log matching (Raft paper, figure 3): an (index, term) identifies one entry and one prefix, in every log and
 * message. By induction it suffices to compare each entry and its predecessor's term.
 */
export class LogChecks implements Observer {
  readonly #facts: Facts;
  readonly #written = new Map<number, Written>();
  /** Entries already compared. Leaders send the same objects many times. */
  readonly #seen = new WeakSet<Entry>();

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  onMessage(process: SimProcess, _group: GroupId, message: RaftMessage): void {
    if (message.type !== 'appendRequest') return;
    let index: number = message.prevIndex;
    let prevTerm = message.prevTerm;
    for (const entry of message.entries) {
      if (entry.index !== index + 1 || entry.term < prevTerm) {
        throw new Violation(
          'log-matching',
          `${process.id} sends entry ${entry.index} of term ${entry.term} after ${index} of term ${prevTerm}`,
        );
      }
      this.#compare(entry, prevTerm, `${process.id} sends`);
      index = entry.index;
      prevTerm = entry.term;
    }
  }

  /** Checks durable entries. It runs after `Facts`, so that the image includes their predecessors. */
  onDurable(process: SimProcess, records: readonly StoredRecord[]): void {
    const { image } = this.#facts.of(process.id);
    let previous: Entry | null = null;
    for (const record of records) {
      if (record.kind !== 'entry') continue;
      const { entry } = record;
      const before = (entry.index - 1) as LogIndex;
      // Records of one write may overwrite each other, so prefer the previous record to the final image.
      const prevTerm = previous?.index === before ? previous.term : image.termOf(before);
      const isLeft = image.termOf(entry.index) === entry.term;
      this.#compare(entry, isLeft || previous?.index === before ? prevTerm : null, `the disk of ${process.id} has`);
      previous = entry;
    }
  }

  onApplied(process: SimProcess, _group: GroupId, entry: Entry): void {
    this.#compare(entry, null, `${process.id} applies`);
  }

  #compare(entry: Entry, prevTerm: Term | null, who: string): void {
    if (this.#seen.has(entry)) return;
    if (prevTerm !== null) this.#seen.add(entry);
    const key = keyOf(entry.index, entry.term);
    const payloadCrc = crc32c(entry.payload);
    const known = this.#written.get(key);
    if (known === undefined) {
      this.#written.set(key, { prevTerm, payloadCrc, kind: entry.kind, by: who });
      return;
    }
    if (known.payloadCrc !== payloadCrc || known.kind !== entry.kind) {
      throw new Violation(
        'log-matching',
        `${who} an entry (${entry.index}, term ${entry.term}) that differs from the one that ${known.by}`,
      );
    }
    if (known.prevTerm === null) known.prevTerm = prevTerm;
    else if (prevTerm !== null && known.prevTerm !== prevTerm) {
      throw new Violation(
        'log-matching',
        `${who} (${entry.index}, term ${entry.term}) after an entry of term ${prevTerm}; ` +
          `${known.by} it after one of term ${known.prevTerm}`,
      );
    }
  }
}
