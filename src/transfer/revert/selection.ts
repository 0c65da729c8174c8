/** The writes that `archive changes` lists, and that `undo` takes back. */
import { isAuthorNamed, type Author } from '../../base/author.js';
import { utcText } from '../../base/time-text.js';
import type { KeyString } from '../../kv/types.js';
import { recordsOf, type Contents, type Span } from '../archive/contents.js';
import { loggedSpans } from '../archive/coverage.js';
import { checkKeyspacesKnown } from '../archive/unknown-keyspace.js';
import type { ArchiveTail } from './archive-tail.js';

export interface Selection {
  /** Both times are included. Without `untilMs`, the selection ends with the archive. */
  readonly sinceMs: number;
  readonly untilMs?: number | undefined;
  /** All keyspaces if empty. */
  readonly keyspaces: readonly string[];
  readonly prefix: KeyString;
  /** Users, names of clients or addresses; all authors if empty. */
  readonly by: readonly string[];
}

/** Returns the test for `by`, which remembers its last answer, since the writes of one author come in runs. */
export function authorTest({ by }: Pick<Selection, 'by'>): (author: Author | null) => boolean {
  let last: readonly [Author | null, boolean] = [null, by.length === 0];
  return (author) => {
    if (author !== last[0]) last = [author, by.length === 0 || by.some((name) => isAuthorNamed(author, name))];
    return last[1];
  };
}

/** The `chosen` keyspaces, or all that have existed since `fromMs`. Throws `unknown_keyspace`. */
export function keyspacesSince(
  { contents, target }: ArchiveTail,
  chosen: readonly string[],
  fromMs: number,
): readonly string[] {
  const lifetimes = recordsOf(contents, 'lifetime');
  checkKeyspacesKnown(target.address, chosen, [...new Set(lifetimes.map(({ keyspace }) => keyspace))]);
  const recent = lifetimes.flatMap(({ keyspace, toMs }) => ((toMs ?? Infinity) >= fromMs ? keyspace : []));
  return [...new Set(chosen.length > 0 ? chosen : recent)];
}

/** The parts of a span in which the archive lacks the writes of a keyspace, or has only a copy of it. */
export function gapsIn(contents: Contents, keyspace: string, [fromMs, toMs]: Span): readonly Span[] {
  const known = loggedSpans(contents, [keyspace]);
  const starts = [fromMs, ...known.map(([, endMs]) => endMs + 1)];
  const gaps = starts.map((startMs, at): Span => [
    Math.max(startMs, fromMs),
    Math.min((known[at]?.[0] ?? Infinity) - 1, toMs),
  ]);
  return gaps.filter(([startMs, endMs]) => startMs <= endMs);
}

export function gapText(keyspace: string, [fromMs, toMs]: Span): string {
  return `the writes of ${keyspace} from ${utcText(fromMs)} to ${utcText(toMs)}`;
}
