import { latin1Slice } from '../../native-like/bytes/index.js';

const NEWLINE = 10;
/** Those of Redis 7.0. Only the first one matters here: memory, followers and partitions are the same for every script. */
const FLAGS: ReadonlySet<string> = new Set([
  'no-writes',
  'allow-oom',
  'allow-stale',
  'no-cluster',
  'allow-cross-slot-keys',
]);

export interface Shebang {
  /** Where the program begins: at the end of the first line, so that lines keep their numbers. */
  readonly start: number;
  /** It has promised to write nothing. */
  readonly isReadOnly: boolean;
}

const NONE: Shebang = { start: 0, isReadOnly: false };

/** The first line `#!lua flags=no-writes` of a script, if it has one; a text is what is wrong with it. */
export function readShebang(source: Uint8Array): Shebang | string {
  if (source[0] !== 35 || source[1] !== 33) return NONE;
  const start = source.indexOf(NEWLINE);
  if (start === -1) return 'Invalid script shebang';
  // Word by word: the line may have megabytes.
  const words = latin1Slice(source, 0, start).matchAll(/\S+/g);
  const [engine] = words.next().value ?? [];
  if (engine !== '#!lua') return `Unexpected engine in script shebang: ${engine ?? ''}`;
  let isReadOnly = false;
  for (const [option] of words) {
    if (!option.startsWith('flags=')) return `Unknown lua shebang option: ${option}`;
    for (const [flag] of option.slice('flags='.length).matchAll(/[^,]+/g)) {
      if (!FLAGS.has(flag)) return `Unexpected flag in script shebang: ${flag}`;
      isReadOnly ||= flag === 'no-writes';
    }
  }
  return { start, isReadOnly };
}
