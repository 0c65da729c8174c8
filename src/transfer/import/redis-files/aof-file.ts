/** Reads the commands of an append-only file, and the manifest that lists the files of an append-only directory. */
import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { KvorumError } from '../../../base/errors/error.js';
import { check } from '../../../commands/algorithms/rdb.js';
import { STRING_BYTES_MAX, type FileReader } from './file-reader.js';

const [ARRAY, BULK, ANNOTATION, ZERO, RETURN, FEED] = [0x2a, 0x24, 0x23, 0x30, 0x0d, 0x0a];
const DIGITS_MAX = 15;

export interface LoggedCommand {
  /** The name and the arguments. */
  readonly words: readonly Uint8Array[];
  /** True if an argument was too large to be read, and is empty here. */
  readonly hasGap: boolean;
}

/** True if the bytes begin with a command, or with an annotation such as `#TS:1700000000`. */
export function isAof([first, second = ZERO]: Uint8Array): boolean {
  return (first === ARRAY && second >= ZERO && second <= ZERO + 9) || (first === ANNOTATION && second === 0x54);
}

function readCount(reader: FileReader): number {
  let [count, digits] = [0, 0];
  for (let byte = reader.byte(); byte !== RETURN || digits === 0; byte = reader.byte()) {
    check(byte >= ZERO && byte <= ZERO + 9 && ++digits <= DIGITS_MAX, 'a count');
    count = 10 * count + byte - ZERO;
  }
  check(reader.byte() === FEED, 'the end of a line');
  return count;
}

/** Reads the next command; null for an annotation. Throws DecodeError, which is Truncated for a torn tail. */
export function readCommand(reader: FileReader): LoggedCommand | null {
  const first = reader.byte();
  if (first === ANNOTATION) {
    while (reader.byte() !== FEED);
    return null;
  }
  check(first === ARRAY, 'a command');
  const count = readCount(reader);
  check(count > 0, 'the name of a command');
  const words: Uint8Array[] = [];
  reader.hasGap = false;
  while (words.length < count) {
    check(reader.byte() === BULK, 'an argument');
    const length = readCount(reader);
    if (length > STRING_BYTES_MAX) reader.refuse(length);
    words.push(reader.bytes(length > STRING_BYTES_MAX ? 0 : length));
    check(reader.byte() === RETURN && reader.byte() === FEED, 'the end of an argument');
  }
  return { words, hasGap: reader.hasGap };
}

/** Returns the manifest of an append-only directory. Throws `usage` unless there is exactly one. */
export function manifestIn(directory: string): string {
  // Redis writes a new manifest as temp-*, and macOS keeps the attributes of a file in ._*.
  const names = readdirSync(directory).filter((name) => /^(?!temp-|\._).*\.manifest$/i.test(name));
  const [name] = names;
  if (name !== undefined && names.length === 1) return join(directory, name);
  const problem = name === undefined ? 'without the manifest of an append-only file' : 'with several manifests';
  const remedy = name === undefined ? 'name a file, or the appendonlydir of Redis' : 'name one of them';
  throw new KvorumError('usage', `${directory} is a directory ${problem}: ${remedy}`);
}

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', a: '\x07', b: '\b' };

/** Splits a line into words. Redis quotes a word with spaces or other special bytes, and escapes those. */
function wordsOf(line: string): string[] {
  return [...line.matchAll(/"((?:\\.|[^"\\])*)"|\S+/g)].map(([word, quoted]) => {
    const bytes = quoted?.replaceAll(/\\(?:x([\da-f]{2})|(.))/gi, (_all, hex?: string, char: string = '') =>
      hex === undefined ? (ESCAPES[char] ?? char) : String.fromCharCode(Number.parseInt(hex, 16)),
    );
    return Buffer.from(bytes ?? word, 'latin1').toString();
  });
}

/** Returns the paths of the base file and the incremental files, in the order of replay. Throws `source_damaged`. */
export function filesOfManifest(path: string): string[] {
  const files = { b: [] as string[], i: [] as string[], h: [] as string[] };
  let offset = 0;
  for (const line of readFileSync(path, 'latin1').split('\n')) {
    const words = line.startsWith('#') ? [] : wordsOf(line);
    const valueOf = (name: string): string => words.find((_, at) => at % 2 === 1 && words[at - 1] === name) ?? '';
    const [file, type] = [valueOf('file'), valueOf('type')];
    if (file !== '' && file === basename(file) && (type === 'b' || type === 'i' || type === 'h')) {
      files[type].push(join(dirname(path), file));
    } else if (words.length > 0) {
      throw new KvorumError('source_damaged', `${path} is damaged at offset ${offset}: expected a file and its type`);
    }
    offset += line.length + 1;
  }
  if (files.b.length <= 1 && files.b.length + files.i.length > 0) return [...files.b, ...files.i];
  throw new KvorumError('source_damaged', `${path} is damaged: it lists no file, or several base files`);
}
