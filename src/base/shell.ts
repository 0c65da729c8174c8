/** Quoting for the commands that messages advise, which must work when pasted into a POSIX shell. */

export function shellWord(word: string): string {
  return /^[\w%+,./:@-][\w%+,./:=@-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

export function shellLine(words: readonly string[]): string {
  return words.map(shellWord).join(' ');
}

/** A `kvorum` command on a line of its own. */
export function kvorumLine(words: readonly string[], connection: readonly string[] = []): string {
  return `  ${shellLine(['kvorum', ...words, ...connection])}`;
}
