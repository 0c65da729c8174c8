import type { Revision } from '../base/brand.js';
import type { ElementStore } from './collections/element-store.js';
import { collectionId, PACKED } from './collections/header.js';
import type { ChangeHistory } from './history.js';
import type { Item, KeyString } from './types.js';
import type { ChangeSetReader } from './change-set.js';

/** The lookups in the checkpoint between two progress reports: a few milliseconds. */
const PROGRESS_LOOKUPS = 256;

interface State {
  readonly elements: ElementStore;
  readonly history: ChangeHistory | null;
  readonly revision: Revision;
  readonly onProgress: (() => void) | undefined;
  useTime(): number;
}

/** A key that is taken out of the state's count until its new item is stored. */
export interface VacatedKey {
  /** The collection id of the stored item, expired or not. */
  readonly oldId: number;
  /** The creation revision of the live item; 0 if there is none. */
  readonly createRevision: number;
  readonly store: (item: Item | null) => void;
}

/** Commits the commands of a change set at once, each under a revision of its own. Returns the revision after each. */
export function commitChangeSet(
  set: ChangeSetReader,
  state: State,
  vacate: (key: KeyString) => VacatedKey,
): Revision[] {
  const { elements } = state;
  if (set.usesTime) state.useTime();
  const firstNewId = elements.nextId;
  if (set.elements.size > 0) elements.commit(set.elements);
  const orphans = new Set<number>();
  for (let id = firstNewId; id < elements.nextId; id++) orphans.add(id);
  const stores = set.keys.map((key, index) => {
    if (index % PROGRESS_LOOKUPS === PROGRESS_LOOKUPS - 1) state.onProgress?.();
    const { createRevision, oldId, store } = vacate(key);
    if (oldId !== PACKED) orphans.add(oldId);
    set.setCreateRevision(index, createRevision);
    return store;
  });
  const revisions = recordCommands(set, state);
  stores.forEach((store, index) => {
    const item = set.takeLastItem(index);
    store(item);
    orphans.delete(collectionId(item));
  });
  for (const id of orphans) elements.release(id);
  return revisions;
}

/** Reads the commands into the history, and returns the revision after each. */
function recordCommands(set: ChangeSetReader, { history, revision: before }: State): Revision[] {
  let revision = before;
  return Array.from({ length: set.commandCount }, () => {
    if (!set.readChanges((revision + 1) as Revision, history?.addChange)) return revision;
    history?.endRevision();
    const events = set.readNotices(history?.keepsCauses === true);
    if (events !== null) history?.explain({ events });
    return ++revision as Revision;
  });
}
