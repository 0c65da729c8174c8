import type { OriginId } from '../../base/brand.js';
import type { Dot } from '../../base/dot.js';
import type { ByteReader } from '../byte-reader.js';
import type { ByteWriter } from '../byte-writer.js';
import type { OriginCodec } from './fields.js';

/** The batch that created a generation, and the number of the creation in that batch, from 1. */
export interface GenerationId extends Dot {
  readonly ordinal: number;
}

/** The generation of all writes of feature level 4, and of adopted items. It is the only id with ordinal 0. */
export const GENERATION_0: GenerationId = { origin: '' as OriginId, seq: 0, ordinal: 0 };

export function compareIds(a: GenerationId, b: GenerationId): number {
  if (a.origin !== b.origin) return a.origin < b.origin ? -1 : 1;
  return a.seq - b.seq || a.ordinal - b.ordinal;
}

export function isSameId(a: GenerationId, b: GenerationId): boolean {
  return a.ordinal === b.ordinal && a.seq === b.seq && a.origin === b.origin;
}

/** varint ordinal | unless it is 0: origin | varint seq */
export function writeId(writer: ByteWriter, { ordinal, origin, seq }: GenerationId, origins: OriginCodec): void {
  writer.varint(ordinal);
  if (ordinal === 0) return;
  origins.write(writer, origin);
  writer.varint(seq);
}

export function readId(reader: ByteReader, origins: OriginCodec): GenerationId {
  const ordinal = reader.varint();
  return ordinal === 0 ? GENERATION_0 : { origin: origins.read(reader), seq: reader.varint(), ordinal };
}
