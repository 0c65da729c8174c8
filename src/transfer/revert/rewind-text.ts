/** The commands that repeat a rewind, or take it back. */
import { prefixWords, shellLine } from '../../base/shell.js';
import { utcText } from '../../base/time-text.js';
import type { Rewind } from '../../replica/system-control.js';

type Chosen = Pick<Rewind, 'atMs' | 'keyspaces' | 'target'> & Partial<Pick<Rewind, 'prefix'>>;

export function rewindLine({ atMs, keyspaces, prefix = '', target }: Chosen): string {
  const words = ['restore', target, '--at', utcText(atMs), '--rewind', ...prefixWords(prefix)];
  return shellLine(['kvorum', ...words, '--keyspace', ...keyspaces]);
}

/** Whether a rewind of `next` leaves nothing of the `unfinished` one half done. */
export function finishes(next: Pick<Rewind, 'keyspaces' | 'prefix'>, unfinished: Rewind): boolean {
  return (
    unfinished.prefix.startsWith(next.prefix) && unfinished.keyspaces.every((name) => next.keyspaces.includes(name))
  );
}

/** A rewind that has closed its keyspaces, or may have. */
export type Unfinished = Chosen & Pick<Rewind, 'abandonedMs'>;

/** The two commands that open the keyspaces. Continues a sentence. */
export function waysOutText(rewind: Unfinished): string {
  const left = rewind.abandonedMs === null ? 'no key has changed yet' : 'its keys stay a mix of both times';
  return `repeat it: \`${rewindLine(rewind)}\`. To give it up, run \`kvorum keyspace reopen\`: ${left}`;
}

export function unfinishedText(rewind: Rewind): string {
  return `A rewind has closed ${rewind.keyspaces.join(', ')}. If its command has died, ${waysOutText(rewind)}`;
}
