/** The names of an archive's objects (FORMAT.md). */

const SEQUENCE_DIGITS = 12;

export const SEGMENTS = 'log/';
export const BLOBS = 'data/';
const OWN_NAME = /^(?:log\/(\d{12})-([0-9a-z]{1,32})|data\/(\d{12})-([0-9a-z]{1,32})-\d+\.\d+)$/;

/** The segment that an object is, or that was due when its blob was begun, and the archiver that has written it. */
export interface Origin {
  readonly sequence: number;
  readonly writer: string;
}

function stemOf({ sequence, writer }: Origin): string {
  return `${String(sequence).padStart(SEQUENCE_DIGITS, '0')}-${writer}`;
}

export function segmentName(origin: Origin): string {
  return SEGMENTS + stemOf(origin);
}

/** `number` counts the blobs of one writer. */
export function blobName(origin: Origin, number: number): string {
  return `${BLOBS}${stemOf(origin)}-${number}`;
}

/** Parses the name of an object; null if no archiver has written it. */
export function originOf(name: string): Origin | null {
  const [, ofSegment, bySegment, ofBlob, byBlob] = OWN_NAME.exec(name) ?? [];
  const writer = bySegment ?? byBlob;
  return writer === undefined ? null : { sequence: Number(ofSegment ?? ofBlob), writer };
}
