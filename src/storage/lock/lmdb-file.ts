import { closeSync, fstatSync, ftruncateSync, openSync, readFileSync, readSync } from 'node:fs';

/** Field offsets in an LMDB meta page, as lmdb-js 3.5 writes it (mdb.c: MDB_page_header, MDB_meta). */
const META = { magic: 24, version: 28, pageBytes: 48, lastPage: 144, transaction: 152, end: 160 } as const;
const PAGE_NUMBER_BYTES = 8;
const MAGIC = 0xbeef_c0de;
const VERSION = 2;
const PAGE_BYTES_MIN = 512;
const PAGE_BYTES_MAX = 65_536;

/**
 * Validates the meta pages of an LMDB file before it is mapped, since an invalid file would kill the process with a
 * signal. Returns the defect, or null. A file shorter than its meta page claims is extended with zeros: LMDB reports a
 * zeroed page as an error, but a missing one raises SIGBUS. A short file alone is no proof of damage, because LMDB need
 * not write its last pages.
 */
export function checkLmdbFile(path: string): string | null {
  const fd = openSync(path, 'r+');
  try {
    const { size } = fstatSync(fd);
    const first = readMeta(fd, 0);
    if (first === null) return 'its first page is not an LMDB meta page';
    const second = readMeta(fd, first.pageBytes);
    if (second === null || second.pageBytes !== first.pageBytes) return 'its second page is not an LMDB meta page';
    const { lastPage } = first.transaction > second.transaction ? first : second;
    const wholeBytes = (lastPage + 1) * first.pageBytes;
    if (!Number.isSafeInteger(wholeBytes)) return 'its size is impossible';
    if (size < wholeBytes) ftruncateSync(fd, wholeBytes);
    return null;
  } finally {
    closeSync(fd);
  }
}

/** True if the file is as LMDB creates it: two meta pages that differ only in their page numbers, and nothing else. */
export function isBlankLmdbFile(path: string): boolean {
  const bytes = readFileSync(path);
  const [first, second] = [bytes.subarray(0, bytes.length / 2), bytes.subarray(bytes.length / 2)];
  return first.subarray(PAGE_NUMBER_BYTES).equals(second.subarray(PAGE_NUMBER_BYTES)) && checkLmdbFile(path) === null;
}

function readMeta(fd: number, at: number): { pageBytes: number; lastPage: number; transaction: number } | null {
  const bytes = Buffer.alloc(META.end);
  if (readSync(fd, bytes, 0, META.end, at) < META.end) return null;
  if (bytes.readUInt32LE(META.magic) !== MAGIC || bytes.readUInt16LE(META.version) !== VERSION) return null;
  const pageBytes = bytes.readUInt32LE(META.pageBytes);
  if (pageBytes < PAGE_BYTES_MIN || pageBytes > PAGE_BYTES_MAX) return null;
  const lastPage = Number(bytes.readBigUInt64LE(META.lastPage));
  return { pageBytes, lastPage, transaction: Number(bytes.readBigUInt64LE(META.transaction)) };
}
