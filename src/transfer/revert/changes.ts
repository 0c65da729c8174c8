/** Lists the changes of keys in an archive. */
import { EVICTION, EXPIRY, type Author } from '../../base/author.js';
import { KvorumError } from '../../base/errors/error.js';
import { utcText } from '../../base/time-text.js';
import type { KeyString } from '../../kv/types.js';
import type { KeyChange } from '../archive/replayed-partition.js';
import type { ArchiveTail } from './archive-tail.js';
import { LogFollower, type FollowerOptions } from './log-follower.js';
import { authorTest, gapsIn, gapText, keyspacesSince, type Selection } from './selection.js';

export interface ListedChange {
  readonly timeMs: number;
  readonly keyspace: string;
  /** Null for a flush, which each partition lists once. */
  readonly key: KeyString | null;
  readonly kind: KeyChange['kind'] | 'flush' | 'expire' | 'evict';
  readonly author: Author | null;
}

export interface ChangeListing {
  /** The span that the archive has of the wanted one. */
  readonly fromMs: number;
  readonly toMs: number;
  /** Describes the writes inside that span that the archive lacks. */
  readonly gaps: readonly string[];
  /** Yields the changes in pages. Those of one key are in their order; those of different partitions may be seconds apart. */
  readonly pages: AsyncIterable<readonly ListedChange[]>;
}

const PAGE_CHANGES = 1000;
const OWN_DELETIONS: ReadonlyMap<Author | null, ListedChange['kind']> = new Map([
  [EXPIRY, 'expire'],
  [EVICTION, 'evict'],
]);

export function listChanges(
  tail: ArchiveTail,
  selection: Selection,
  options: Pick<FollowerOptions, 'onProgress' | 'scratch'>,
): ChangeListing {
  const { contents, target } = tail;
  const { sinceMs, untilMs = Infinity } = selection;
  const keyspaces = keyspacesSince(tail, selection.keyspaces, sinceMs);
  const reachedMs = Math.max(0, ...keyspaces.map((name) => tail.reachOf([name])));
  // A keyspace begins with its first snapshot, a moment after the archive.
  const beginningMs = (name: string): number => (gapsIn(contents, name, [0, reachedMs])[0]?.[1] ?? 0) + 1;
  const fromMs = Math.max(sinceMs, Math.min(reachedMs, ...keyspaces.map(beginningMs)));
  if (reachedMs === 0 || untilMs < fromMs) {
    const begun = reachedMs === 0 ? 'has no complete state yet' : `begins at ${utcText(fromMs)}`;
    throw new KvorumError('time_not_archived', `${target.address} ${begun}`);
  }
  const gaps = keyspaces.flatMap((name) => {
    const span = [Math.max(fromMs, beginningMs(name)), Math.min(untilMs, tail.reachOf([name]))] as const;
    return gapsIn(contents, name, span).map((gap) => gapText(name, gap));
  });
  const follower = new LogFollower({ ...options, tail, keyspaces, fromMs: fromMs - 1, toMs: untilMs });
  return { fromMs, toMs: Math.min(untilMs, tail.reachOf(keyspaces)), gaps, pages: pagesOf(follower, selection) };
}

async function* pagesOf(follower: LogFollower, selection: Selection): AsyncGenerator<readonly ListedChange[]> {
  const { prefix, sinceMs } = selection;
  const isByAuthor = authorTest(selection);
  let page: ListedChange[] = [];
  for await (const { payload, timeMs, track } of follower.batches()) {
    const { partition } = track;
    const { keyspace } = partition.chain.place;
    if (timeMs < sinceMs) {
      partition.apply(payload);
      continue;
    }
    for (const writes of partition.steps(payload)) {
      for (const write of writes) {
        const { author, changes, isFlush } = write;
        if (!track.isNew(write) || !isByAuthor(author)) continue;
        if (isFlush) page.push({ timeMs, keyspace, key: null, kind: 'flush', author });
        for (const { key, kind } of changes) {
          if (!key.startsWith(prefix)) continue;
          page.push({ timeMs, keyspace, key, kind: (kind === 'delete' && OWN_DELETIONS.get(author)) || kind, author });
        }
      }
      if (page.length < PAGE_CHANGES) continue;
      yield page;
      page = [];
    }
  }
  yield page;
}
