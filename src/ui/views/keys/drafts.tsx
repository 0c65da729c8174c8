/** Unsaved edits. They live outside the editor, so that no navigation, outage or new login loses them. */
import type { JSX } from 'preact';
import { Notice } from '../../components/parts.js';
import { linkTo } from '../../shell/location.js';
import { Store, useStore } from '../../shell/store.js';
import type { Notation } from './bytes.js';
import type { Item } from './requests.js';

/** The viewer's edits. A null field is untouched, so that the stored bytes or expiry stay exactly as they are. */
export interface Draft {
  /** The state of the key that the edits are based on; null if it did not exist. */
  readonly base: Item | null;
  readonly value: { readonly text: string; readonly notation: Notation } | null;
  /** The time to live in seconds, or empty for none. */
  readonly ttl: string | null;
  /** Set if the key has vanished with its expiry, so that the viewer has to choose a new one. */
  readonly needsTtl: boolean;
  /** The name typed for a new key. */
  readonly newName: string | null;
}

/** The key that a draft belongs to. `name` is null for a new key. */
export interface Place {
  readonly user: string | null;
  readonly keyspace: string;
  readonly name: string | null;
}

const drafts = new Store<ReadonlyMap<string, readonly [Place, Draft]>>(new Map());

addEventListener('beforeunload', (event) => {
  if (drafts.value.size > 0) event.preventDefault();
});

function idOf({ keyspace, name, user }: Place): string {
  return JSON.stringify([user, keyspace, name]);
}

export function storeDraft(place: Place, draft: Draft | null): void {
  const all = new Map(drafts.value);
  if (draft === null) all.delete(idOf(place));
  else all.set(idOf(place), [place, draft]);
  drafts.value = all;
}

export function useDraft(place: Place): Draft | null {
  return useStore(drafts).get(idOf(place))?.[1] ?? null;
}

/** Asks about each of the user's drafts, other than that of the open editor. */
export function OtherDrafts({ open, user }: Pick<Place, 'user'> & { readonly open: Place | null }): JSX.Element {
  const others = [...useStore(drafts)].filter(([id, [place]]) => place.user === user && id !== (open && idOf(open)));
  return (
    <>
      {others.map(([id, [place]]) => {
        const { keyspace, name } = place;
        return (
          <Notice
            key={id}
            tone="warn"
            title={`Your edits of ${name === null ? 'a new key' : `“${name}”`} in ${keyspace} are not saved`}
          >
            <div class="row">
              <a class="button" href={linkTo('keys', { keyspace, key: name, new: name === null ? '1' : null })}>
                Continue editing
              </a>
              <button class="button" onClick={() => storeDraft(place, null)}>
                Discard
              </button>
            </div>
          </Notice>
        );
      })}
    </>
  );
}
