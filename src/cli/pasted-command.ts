/** Command lines that a message advises, which must work when pasted into a shell. */
import type { Command } from 'commander';
import { prefixWords, shellLine, shellWord } from '../base/shell.js';
import type { KeyString } from '../kv/types.js';

/** The options that select a cluster and log in to it. `--token` is a secret. */
const CONNECTION: ReadonlySet<string> = new Set(['node', 'ca', 'cert', 'key', 'user', 'passwordFile']);
/** The variables that select the server of a bucket and its credentials, and that are no secrets. */
const BUCKET_VARIABLES = [
  'AWS_PROFILE',
  'AWS_REGION',
  'AWS_DEFAULT_REGION',
  'AWS_ENDPOINT_URL',
  'AWS_ENDPOINT_URL_S3',
  'AWS_S3_FORCE_PATH_STYLE',
] as const;
/** A command in backticks that talks to a cluster. Its words are as `shellWord` quotes them. */
const QUOTED =
  /(?<=`)kvorum (?:archive|doctor|export|import|keyspace|leader|member|quorum|rebalance|restore|status|token|undo|user)\b(?:'[^']*'|\\'|[^`'\\])*(?=`)/g;
const WORD = String.raw`[\w<](?:[\w<>.:-]*[\w>])?`;
/**
 * A command without backticks that ends its clause, as in the remedies of replicas. `member add` is left out, because the replica
 * that advises the command is no member, and would refuse it.
 */
const BARE = new RegExp(
  String.raw`(?<!\x60)kvorum (?!member add\b)(?:member admit ${WORD}|(?:keyspace|leader|member) \w+|quorum|rebalance)(?: ${WORD})?` +
    String.raw`(?: --${WORD}(?: ${WORD})?)*(?=\.?$|[,;)]|\. | \()`,
);
const ADVISED = new RegExp(`${QUOTED.source}|${BARE.source}`, 'gm');

/** The connection options that were given, also by a variable, since that may have been set for this command alone. */
export function connectionWords(command: Command): string[] {
  if (command.parent !== null) return connectionWords(command.parent);
  return command.options.flatMap((option) => {
    const name = option.attributeName();
    if (!CONNECTION.has(name) || !['cli', 'env'].includes(command.getOptionValueSource(name) ?? '')) return [];
    const value = String(command.getOptionValue(name));
    return [`--${option.name()}`, name === 'node' ? value.replaceAll(/[^,/]*@/g, '') : value];
  });
}

/** Lets an advised command line reach the cluster and the bucket that `command` reaches. */
export function connectedLine(command: Command, line: string): string {
  const variables = (/ '?s3:\/\//i.test(line) ? BUCKET_VARIABLES : []).flatMap((name) => {
    const value = process.env[name] ?? '';
    // An endpoint with credentials or parameters is refused, and may hold a secret.
    return value === '' || /\/\/.*[@?#]/s.test(value) ? [] : `${name}=${shellWord(value)}`;
  });
  return [...variables, line, ...connectionWords(command).map(shellWord)].join(' ');
}

/** `kvorum` with `words`, a key prefix of any bytes, and the connection of `command`. */
export function pastedLine(command: Command, words: readonly string[], prefix: KeyString = ''): string {
  return connectedLine(command, shellLine(['kvorum', ...words, ...prefixWords(prefix)]));
}

/** Adds the connection to the commands that a message advises. Neither a replica nor a procedure knows that connection. */
export function connectedText(command: Command, text: string): string {
  return text.replaceAll(ADVISED, (line) => connectedLine(command, line));
}
