// Follows the changes of a prefix. A watch reports each change. Where the replica has none to offer (a leaderless
// keyspace that does not merge, or partitions on other replicas), the listed page is read again whenever the cluster
// view reports a write to the keyspace, and compared with its previous state.

import { useEffect, useRef, useState } from 'preact/hooks';
import type { KeyspaceView } from '../../../observe/cluster-view.js';
import { backOff, readEvents, type Problem } from '../../shell/http.js';
import { summaryOf } from './elements.js';
import { isSameItem, itemOf, watchPath, type Item, type ItemJson, type Page } from './requests.js';

/** The changes that are listed. */
const CHANGES_MAX = 50;
/** Watched changes are shown in batches at this interval, which also bounds the rate at which the page is read again. */
const BATCH_MS = 500;

export interface ShownChange {
  readonly id: number;
  readonly atMs: number;
  readonly type: 'put' | 'update' | 'delete' | 'expire';
  readonly key: string;
  readonly preview: string;
}

export interface Following {
  /** The latest changes, newest first. */
  readonly changes: readonly ShownChange[];
  readonly mode: 'connecting' | 'watch' | 'compare';
  /** The reason why the watch is interrupted. */
  readonly problem: Problem | null;
}

type Change = readonly [ShownChange['type'], Item];

interface WatchListener {
  onState(mode: Following['mode'], problem: Problem | null): void;
  onChanges(changes: readonly Change[]): void;
}

/** Watches until `signal` aborts, and resumes after interruptions. */
async function watch(
  keyspace: KeyspaceView,
  prefix: string,
  signal: AbortSignal,
  listener: WatchListener,
): Promise<void> {
  let after: string | null = null;
  let pending: (ItemJson & { readonly type: ShownChange['type'] })[] = [];
  const timer = setInterval(() => {
    if (pending.length > 0) listener.onChanges(pending.map((change) => [change.type, itemOf(change)]));
    pending = [];
  }, BATCH_MS);
  for (let failures = 0; !signal.aborted; failures++) {
    let isOpen = false;
    const problem = await readEvents(watchPath(keyspace, prefix, after), signal, ({ data, id }) => {
      if (!isOpen) listener.onState('watch', null);
      [isOpen, failures, after] = [true, 0, id ?? after];
      const { changes = [] } = JSON.parse(data) as { readonly changes?: typeof pending };
      pending = [...pending, ...changes].slice(-CHANGES_MAX);
    });
    if (signal.aborted) break;
    if (problem.status === 307 || problem.status === 409) {
      listener.onState('compare', null);
      break;
    }
    if (problem.status === 410) after = null;
    listener.onState('connecting', problem);
    await backOff(failures);
  }
  clearInterval(timer);
}

/** The changes between two states of a page. Keys that merely moved across the end of a full page are none. */
function differences(before: Page, after: Page): readonly Change[] {
  const withoutTail = (page: Page, other: Page): readonly Item[] => {
    const keys = new Set(other.items.map(({ key }) => key));
    const lastShared = page.items.findLastIndex(({ key }) => keys.has(key));
    return other.nextCursor === null ? page.items : page.items.slice(0, lastShared + 1);
  };
  const earlier = new Map(before.items.map((item) => [item.key, item]));
  const remaining = new Set(after.items.map(({ key }) => key));
  return [
    ...withoutTail(after, before)
      .filter((item) => !isSameItem(earlier.get(item.key) ?? null, item))
      .map((item): Change => [item.collection === null ? 'put' : 'update', item]),
    ...withoutTail(before, after)
      .filter(({ key }) => !remaining.has(key))
      .map((item): Change => ['delete', item]),
  ];
}

export interface FollowOptions {
  readonly isOn: boolean;
  readonly keyspace: KeyspaceView;
  readonly prefix: string;
  /** The listed page, and the cursor that identifies it. */
  readonly page: Page | null;
  readonly cursor: string | null;
  /** Reads the page again. */
  readonly refresh: () => void;
}

export function useFollowing({ cursor, isOn, keyspace, page, prefix, refresh }: FollowOptions): Following {
  const [changes, setChanges] = useState<readonly ShownChange[]>([]);
  const [state, setState] = useState<Omit<Following, 'changes'>>({ mode: 'connecting', problem: null });
  const compared = useRef({ cursor, page });
  const show = (added: readonly Change[]): void =>
    setChanges((shown) => {
      const atMs = performance.timeOrigin + performance.now();
      const firstId = (shown[0]?.id ?? 0) + 1;
      const rows = added.map(([type, item], at) => ({
        id: firstId + at,
        atMs,
        type,
        key: item.key,
        preview: type === 'put' || type === 'update' ? summaryOf(item) : '',
      }));
      return [...rows.toReversed(), ...shown].slice(0, CHANGES_MAX);
    });
  useEffect(() => {
    setChanges([]);
    setState({ mode: 'connecting', problem: null });
    if (!isOn) return undefined;
    const controller = new AbortController();
    void watch(keyspace, prefix, controller.signal, {
      onState: (mode, problem) => {
        setState({ mode, problem });
        if (mode === 'watch') refresh();
      },
      onChanges: (added) => {
        show(added);
        refresh();
      },
    });
    return () => controller.abort();
  }, [isOn, keyspace.name, prefix]);
  const compares = isOn && state.mode === 'compare';
  useEffect(() => {
    if (compares) refresh();
  }, [compares, keyspace.change_mark]);
  useEffect(() => {
    const before = compared.current;
    compared.current = { cursor, page };
    if (compares && page !== null && before.page !== null && before.cursor === cursor)
      show(differences(before.page, page));
  }, [page]);
  return { changes, ...state };
}
