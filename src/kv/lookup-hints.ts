/**
 * Lookup hints: the metadata that the keys of a batch's puts had in the leader's applied state (command.proto,
 * Batch.hints). A hint replaces the read of the checkpoint that a put otherwise needs on every member. It never changes
 * the result, so each member may use it or not (DESIGN.md).
 */
import { varintSize, writeVarint } from '../../native-like/bytes/index.js';
import type { Revision } from '../base/brand.js';
import { hasTime, TIME_BYTES } from './batch-time.js';
import { ByteReader } from './byte-reader.js';
import { ByteWriter } from './byte-writer.js';
import { BATCH } from './command-fields.js';
import { DecodeError } from './decode-error.js';
import type { Item } from './types.js';

/** The fields of an old item that a put reads. */
export type OldMetadata = Pick<Item, 'createRevision' | 'expiresAtMs' | 'version'>;

/** Null for an absent key, and undefined if there is no hint. */
export type Hint = OldMetadata | null | undefined;

const KIND = { none: 0, absent: 1, item: 2, expiringItem: 3 } as const;

function fieldStart(payload: Uint8Array): number {
  return hasTime(payload) ? TIME_BYTES : 0;
}

export function hasHints(payload: Uint8Array): boolean {
  return payload[fieldStart(payload)] === BATCH.hints;
}

/** A reader of the hints field's content, which ends where the commands begin. */
function contentOf(payload: Uint8Array): ByteReader {
  const outer = new ByteReader(payload, fieldStart(payload) + 1);
  return new ByteReader(payload, outer.take(outer.varint()), outer.at);
}

/** The offset of the first byte that the proposer has written: the leader adds the timestamp and the hints. */
export function proposedStart(payload: Uint8Array): number {
  return hasHints(payload) ? contentOf(payload).end : fieldStart(payload);
}

const writer = new ByteWriter();

/** Returns a copy of an uncompressed batch with hints as of `revision`. `collect` adds one for each command. */
export function withHints(
  payload: Uint8Array,
  revision: Revision,
  collect: (add: (hint: Hint) => void) => void,
): Uint8Array {
  writer.at = 0;
  writer.varint(revision);
  collect(addHint);
  const content = writer.lend();
  const start = fieldStart(payload);
  const hinted = new Uint8Array(payload.length + 1 + varintSize(content.length) + content.length);
  hinted.set(payload.subarray(0, start));
  hinted[start] = BATCH.hints;
  const at = writeVarint(hinted, start + 1, content.length);
  hinted.set(content, at);
  hinted.set(payload.subarray(start), at + content.length);
  return hinted;
}

function addHint(hint: Hint): void {
  if (hint === undefined || hint === null) return writer.byte(hint === null ? KIND.absent : KIND.none);
  const { createRevision, expiresAtMs = 0, version } = hint;
  writer.head(expiresAtMs === 0 ? KIND.item : KIND.expiringItem, version);
  writer.varint(createRevision);
  if (expiresAtMs > 0) writer.varint(expiresAtMs);
}

/** Reads the hints of a batch that has some, one per command. Throws DecodeError. */
export class HintReader {
  /** The revision of the state that the hints describe. */
  readonly revision: Revision;
  readonly #reader: ByteReader;

  constructor(payload: Uint8Array) {
    this.#reader = contentOf(payload);
    this.revision = this.#reader.varint() as Revision;
  }

  next(): Hint {
    const reader = this.#reader;
    const kind = reader.varint();
    if (kind <= KIND.absent) return kind === KIND.absent ? null : undefined;
    if (kind > KIND.expiringItem) throw new DecodeError('an unknown kind of hint');
    const version = reader.varint();
    const createRevision = reader.varint() as Revision;
    return { createRevision, version, expiresAtMs: kind === KIND.item ? 0 : reader.varint() };
  }
}
