import { latin1Slice } from '../../native-like/bytes/index.js';
import { splitInline } from '../../native-like/resp-scan/index.js';
import { LIMITS } from '../base/limits.js';

const NEWLINE = 10;
/** The flags of scripts and functions, in the order in which Redis lists them. */
export const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'] as const;
export type Flag = (typeof FLAGS)[number];
/** The longest first line of a library: its longest name with every byte escaped. */
const METADATA_BYTES_MAX = 8 * LIMITS.functionNameBytes;

export interface Shebang {
  /** The offset of the program: the end of the first line, so that lines keep their numbers. */
  readonly start: number;
  /** True if the script has the flag `no-writes`. */
  readonly isReadOnly: boolean;
  /** True if the script has the flag `allow-oom`. */
  readonly allowsOom: boolean;
}

const NONE: Shebang = { start: 0, isReadOnly: false, allowsOom: false };

/** Parses a first line such as `#!lua flags=no-writes`. Returns an error message if it is malformed. */
export function readShebang(source: Uint8Array): Shebang | string {
  if (source[0] !== 35 || source[1] !== 33) return NONE;
  const start = source.indexOf(NEWLINE);
  if (start === -1) return 'Invalid script shebang';
  // The words are matched lazily, because the line may have megabytes.
  const words = latin1Slice(source, 0, start).matchAll(/\S+/g);
  const [engine] = words.next().value ?? [];
  if (engine !== '#!lua') return `Unexpected engine in script shebang: ${engine ?? ''}`;
  let isReadOnly = false;
  let allowsOom = false;
  for (const [option] of words) {
    if (!option.startsWith('flags=')) return `Unknown lua shebang option: ${option}`;
    for (const [flag] of option.slice('flags='.length).matchAll(/[^,]+/g)) {
      if (!FLAGS.includes(flag as Flag)) return `Unexpected flag in script shebang: ${flag}`;
      isReadOnly ||= flag === 'no-writes';
      allowsOom ||= flag === 'allow-oom';
    }
  }
  return { start, isReadOnly, allowsOom };
}

/** Whether a library or a function may have this name. */
export function isValidName(name: string): boolean {
  return /^\w+$/.test(name);
}

export function invalidName(of: 'Function' | 'Library'): string {
  return `${of} names can only contain letters, numbers, or underscores(_) and must be at least one character long`;
}

/** Parses the first line of a library, such as `#!lua name=jobs`. Returns an error message if it is malformed. */
export function readLibraryMetadata(source: Uint8Array): { readonly name: string } | string {
  if (source[0] !== 35 || source[1] !== 33) return 'Missing library metadata';
  const end = source.indexOf(NEWLINE);
  const isLine = end !== -1 && end <= METADATA_BYTES_MAX && !source.subarray(0, end).includes(0);
  const words = isLine ? splitInline(source, 0, end) : null;
  if (words === null) return 'Invalid library metadata';
  const [first = '', ...options] = words.map((word) => latin1Slice(word, 0, word.length));
  let name: string | null = null;
  for (const option of options) {
    if (!/^name=/i.test(option)) return `Invalid metadata value given: ${option}`;
    if (name !== null) return 'Invalid metadata value, name argument was given multiple times';
    name = option.slice('name='.length);
  }
  if (name === null) return 'Library name was not given';
  if (!isValidName(name)) return invalidName('Library');
  if (name.length > LIMITS.functionNameBytes) return `A library's name has at most ${LIMITS.functionNameBytes} bytes`;
  return first.toLowerCase() === '#!lua' ? { name } : `Engine '${first.slice(2)}' not found`;
}
