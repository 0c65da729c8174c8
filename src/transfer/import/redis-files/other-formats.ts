/** Recognizes the files that an import cannot read, so that they are not taken for damaged JSON lines. */
import { Buffer } from 'node:buffer';
import { KvorumError } from '../../../base/errors/error.js';

/** The bytes that `checkFormat` needs: the first block of a tar archive. */
export const HEAD_BYTES = 512;

/** The offset and the magic number of each format, and the program that unpacks it. */
const PACKED: readonly (readonly [name: string, at: number, hex: string, program: string])[] = [
  ['compressed with xz', 0, 'fd377a585a00', 'xz -d'],
  ['compressed with bzip2', 0, '425a68', 'bzip2 -d'],
  ['compressed with Zstandard', 0, '28b52ffd', 'zstd -d'],
  ['compressed with LZ4', 0, '04224d18', 'lz4 -d'],
  ['compressed with gzip twice', 0, '1f8b', 'gzip -d'],
  ['a zip archive', 0, '504b0304', 'unzip'],
  ['a 7z archive', 0, '377abcaf271c', '7z x'],
  ['a tar archive', 257, '7573746172', 'tar xf'],
];

/** Throws `usage` for a file of a known other format, with the way to its content. */
export function checkFormat(head: Uint8Array, name: string): void {
  const bytes = Buffer.from(head);
  const text = bytes.toString('latin1');
  // A line of JSON may have any text at the offset of tar's magic number, but no zero byte.
  const packed = PACKED.find(
    ([, at, hex]) => bytes.toString('hex', at, at + hex.length / 2) === hex && (at === 0 || bytes.includes(0)),
  );
  if (packed !== undefined) {
    throw new KvorumError('usage', `${name} is ${packed[0]}: unpack it (${packed[3]}), and import its content`);
  }
  if (text.startsWith('KVORUM-BACKUP'))
    throw new KvorumError('usage', `${name} is a backup of Kvorum: use kvorum restore`);
  if (text.startsWith('\0\x05\x16\x07')) {
    throw new KvorumError(
      'usage',
      `${name} holds the attributes that macOS keeps of a file: name the one without "._"`,
    );
  }
}
