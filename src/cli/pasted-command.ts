/** Command lines that a message advises, which must work when pasted into a shell. */
import type { Command } from 'commander';

/** The options that select a cluster and log in to it. `--token` is a secret. */
const CONNECTION: ReadonlySet<string> = new Set(['node', 'ca', 'cert', 'key', 'user', 'passwordFile']);

/** The connection options that were typed, so that an advised command reaches the same cluster. */
export function connectionWords({ parent }: Command): string[] {
  return (parent?.options ?? []).flatMap((option) => {
    const name = option.attributeName();
    if (!CONNECTION.has(name) || parent?.getOptionValueSource(name) !== 'cli') return [];
    const value = String(parent.getOptionValue(name));
    return [`--${option.name()}`, name === 'node' ? value.replaceAll(/[^,/]*@/g, '') : value];
  });
}
