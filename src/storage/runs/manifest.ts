import { crc32 } from 'node:zlib';
import { KvorumError } from '../../base/errors/error.js';
import { decodeMark, encodeMark } from '../checkpoint/mark.js';
import type { CheckpointMark } from '../storage.js';
import { corrupt } from './errors.js';
import { KEY_BYTES_MAX } from './record.js';
import { mapTables, tablesOf, type Run, type Slice } from './run.js';
import type { TableInfo } from './table.js';

/**
 * The manifest names all that a checkpoint consists of (little endian):
 *
 *     u32 CRC-32 of the rest | u32 format | u32 layout bytes | u32 mark bytes | layout | mark | images
 *
 * The layout is JSON, the mark a CheckpointMark (log.proto), and the images are the embedded tables in the layout's
 * order. The format number also covers the tables. The first two fields keep their meaning in every format.
 */
const FORMAT = 1;
const HEAD_BYTES = 16;
/** Upper bound on the blocks and on the index of a table, whose offsets have 32 bits. */
const SECTION_BYTES_MAX = 2 ** 31;

export interface Manifest {
  /** Null until the first checkpoint. */
  readonly mark: CheckpointMark | null;
  readonly runs: readonly Run<TableInfo>[];
  /** True while an LMDB file lies below the runs, and has not been copied (legacy-lmdb/DESIGN.md). */
  readonly hasBottom: boolean;
}

type TableEntry = Omit<TableInfo, 'image'> & { readonly isEmbedded: boolean };

interface Layout {
  readonly hasMark: boolean;
  readonly hasBottom: boolean;
  readonly tables: readonly TableEntry[];
  /** The runs, with the ids of their tables. */
  readonly runs: readonly Run<number>[];
}

export function encodeManifest({ hasBottom, mark, runs }: Manifest): Buffer {
  const tables = [...tablesOf(runs)];
  const layout: Layout = {
    hasMark: mark !== null,
    hasBottom,
    tables: tables.map(({ image, ...entry }) => ({ ...entry, isEmbedded: image !== null })),
    runs: mapTables(runs, ({ id }) => id),
  };
  const layoutBytes = Buffer.from(JSON.stringify(layout));
  const markBytes = mark === null ? new Uint8Array(0) : encodeMark(mark);
  const images = tables.flatMap(({ image }) => (image === null ? [] : [image]));
  const bytes = Buffer.concat([Buffer.alloc(HEAD_BYTES), layoutBytes, markBytes, ...images]);
  bytes.writeUInt32LE(FORMAT, 4);
  bytes.writeUInt32LE(layoutBytes.length, 8);
  bytes.writeUInt32LE(markBytes.length, 12);
  bytes.writeUInt32LE(crc32(bytes.subarray(4)), 0);
  return bytes;
}

/** Decodes a manifest without aliasing `bytes`. Throws checkpoint_corrupt or data_dir_newer, naming `path`. */
export function decodeManifest(path: string, bytes: Buffer): Manifest {
  if (bytes.length < HEAD_BYTES) throw corrupt(path, bytes.length, 'the manifest is too short');
  if (crc32(bytes.subarray(4)) !== bytes.readUInt32LE(0)) throw corrupt(path, 0, 'the manifest has a wrong checksum');
  const format = bytes.readUInt32LE(4);
  if (format > FORMAT) {
    throw new KvorumError('data_dir_newer', `${path} has format ${format}; this version reads format ${FORMAT}`);
  }
  const markAt = HEAD_BYTES + bytes.readUInt32LE(8);
  const imagesAt = markAt + bytes.readUInt32LE(12);
  const layout = parseLayout(bytes.toString('utf8', HEAD_BYTES, markAt));
  const malformed = (): Error => corrupt(path, HEAD_BYTES, 'the manifest is malformed');
  if (format !== FORMAT || layout === null) throw malformed();
  const tables = new Map<number, TableInfo>();
  let at = imagesAt;
  for (const { isEmbedded, ...entry } of layout.tables) {
    const end = at + (isEmbedded ? entry.dataBytes + entry.indexBytes : 0);
    tables.set(entry.id, { ...entry, image: isEmbedded ? new Uint8Array(bytes.subarray(at, end)) : null });
    at = end;
  }
  if (at !== bytes.length) throw malformed();
  const runs = mapTables(layout.runs, (id) => {
    const table = tables.get(id);
    if (table === undefined) throw malformed();
    return table;
  });
  const mark = layout.hasMark ? decodeMark(bytes.subarray(markAt, imagesAt)) : null;
  return { mark, runs, hasBottom: layout.hasBottom };
}

function parseLayout(text: string): Layout | null {
  try {
    const layout = JSON.parse(text) as Layout;
    const hasFlags = typeof layout.hasMark === 'boolean' && typeof layout.hasBottom === 'boolean';
    const isOrdered = (run: Run<number>): boolean => run.every((slice, at) => isSlice(slice, run[at - 1]?.end ?? ''));
    return hasFlags && layout.tables.every(isTableEntry) && layout.runs.every(isOrdered) ? layout : null;
  } catch {
    return null; // Text that is no JSON, or JSON of another shape.
  }
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

function isTableEntry({
  dataBytes,
  hiddenBytes,
  id,
  indexBytes,
  indexChecksum,
  ranges,
  tombstoneBytes,
}: TableEntry): boolean {
  const counts = [id, dataBytes, indexBytes, indexChecksum, ranges, tombstoneBytes, hiddenBytes];
  return counts.every(isCount) && indexBytes > 0 && Math.max(dataBytes, indexBytes) < SECTION_BYTES_MAX;
}

function isBound(bound: string): boolean {
  return typeof bound === 'string' && bound.length <= KEY_BYTES_MAX + 1 && !/[\u0100-\uffff]/.test(bound);
}

function isSlice({ bytes, end, start }: Slice<number>, previousEnd: string): boolean {
  return isCount(bytes) && isBound(start) && isBound(end) && previousEnd <= start && start < end;
}
