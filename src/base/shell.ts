/** Quoting for the commands that messages advise, which must work when pasted into a POSIX shell. */
import { Buffer } from 'node:buffer';
import { HIDDEN } from './visible.js';

function hexOf(bytes: Buffer, lead: string): string {
  return bytes.toString('hex').replaceAll(/../g, `${lead}$&`);
}

/** A word with characters that a terminal hides is written as `$'…'`, so that it stays the same word in a message. */
export function shellWord(word: string): string {
  if (/^[\w%+,./:@-][\w%+,./:=@-]*$/.test(word)) return word;
  if (word.search(HIDDEN) === -1) return `'${word.replaceAll("'", "'\\''")}'`;
  const escaped = (char: string): string => hexOf(Buffer.from(char), '\\x');
  return `$'${word.replaceAll(/['\\]/g, escaped).replaceAll(HIDDEN, escaped)}'`;
}

export function shellLine(words: readonly string[]): string {
  return words.map(shellWord).join(' ');
}

/** A `kvorum` command on a line of its own. */
export function kvorumLine(words: readonly string[], connection: readonly string[] = []): string {
  return `  ${shellLine(['kvorum', ...words, ...connection])}`;
}

/**
 * The options that select a key prefix, which has one character for each byte. Any prefix but plain text is in percent form:
 * no argument can hold NUL, Node.js decodes arguments as UTF-8, and a backtick ends the command that a message quotes.
 */
export function prefixWords(prefix: string): readonly string[] {
  const text = Buffer.from(prefix, 'latin1').toString();
  if (/^[ -_a-~\p{L}\p{N}]*$/u.test(text)) return text === '' ? [] : [`--prefix=${text}`];
  const encoded = prefix.replaceAll(/[^\w+,./:@-]/g, (char) => hexOf(Buffer.from(char, 'latin1'), '%'));
  return ['--key-encoding', 'percent', `--prefix=${encoded}`];
}
