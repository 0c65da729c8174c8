/** Reads and rewrites the `replicas` of a topology file, keeping its other options and its comments. */
import { isMap, isSeq, type Document } from 'yaml';
import { KvorumError } from '../base/errors/error.js';
import { hasLeft } from '../client/member-progress.js';
import type { MembersView, MemberView, NewMember } from '../client/members.js';
import { parseAddress } from '../config/address.js';
import { ConfigError } from '../config/errors.js';
import { loadTopology } from '../config/load.js';
import { ID } from '../config/options.js';
import { OWN_TOPOLOGY } from './own-cluster.js';

export type Address = string | { readonly listen: string; readonly advertise?: string };

export interface Entry {
  readonly id: string;
  readonly peer: Address;
  readonly http?: Address;
  readonly redis?: Address;
  readonly region?: string;
  readonly rack?: string;
  readonly joining?: boolean;
}

export function advertised(address: Address): string {
  return typeof address === 'string' ? address : (address.advertise ?? address.listen);
}

export function isOnHost({ peer }: Entry, host: string): boolean {
  const address = parseAddress(advertised(peer));
  return typeof address !== 'string' && address.host.toLowerCase() === host.toLowerCase();
}

export function memberOf({ http, id, peer, redis, region }: Entry): NewMember {
  return {
    id,
    peer: advertised(peer),
    ...(http && { http: advertised(http) }),
    ...(redis && { redis: advertised(redis) }),
    ...(region && { region }),
  };
}

export function entriesIn(document: Document): readonly Entry[] {
  const { replicas } = (document.toJS() ?? {}) as { readonly replicas?: readonly (Partial<Entry> | null)[] };
  if (!Array.isArray(replicas) || replicas.some((entry: Partial<Entry> | null) => !entry?.id || !entry.peer))
    throw new KvorumError('usage', `${OWN_TOPOLOGY} lists no replicas, or one without an id or a peer address`);
  return replicas as readonly Entry[];
}

/**
 * Updates entries from the cluster. One that the cluster does not know stays, since it may be added yet. So does one whose
 * peer address is unchanged, since its HTTP address may be a tunnel's.
 */
export function currentEntries(listed: readonly Entry[], view: MembersView): readonly Entry[] {
  const entries = new Map(listed.filter(({ id }) => !hasLeft(view, id)).map((entry) => [entry.id, entry]));
  for (const member of view.members) {
    const { connected, id, peer } = member;
    const known = entries.get(id);
    if (hasLeft(view, id) || peer === null || peer === '') continue;
    if (known !== undefined && (!connected || advertised(known.peer) === peer)) continue;
    entries.set(id, { id, ...(known ?? { joining: true }), peer, ...detailsOf(member) });
  }
  // An address is listed once: for the replica that answers there, or else for the successor.
  const all = [...entries.values()];
  const rankOf = ({ id }: Entry): number => {
    const member = view.members.find((each) => each.id === id);
    const isJoining = view.changes.some((each) => each.id === id && each.state === 'joining');
    return member?.connected === true ? 2 : Number(member === undefined || isJoining);
  };
  const ranked = all.toSorted((one, other) => rankOf(other) - rankOf(one));
  return all.filter((entry) => ranked.find((other) => sharesAddress(entry, other)) === entry);
}

function detailsOf({ http, redis, region }: MemberView): Pick<Entry, 'http' | 'redis' | 'region'> {
  return {
    ...(http !== null && { http: http.replace(/^https?:\/\//, '') }),
    ...(redis !== null && { redis }),
    // The route that adds a member accepts any region, and a topology file only a name.
    ...(region !== null && new RegExp(ID.pattern).test(region) && { region }),
  };
}

export function sharesAddress(one: Pick<Entry, 'peer'>, other: Pick<Entry, 'peer'>): boolean {
  return advertised(one.peer).toLowerCase() === advertised(other.peer).toLowerCase();
}

/** Copies a topology with other replicas. Former ones stay, last, if options such as `replicationFactor` need their number. */
export function relisted(document: Document, entries: readonly Entry[]): Document {
  const exact = withEntries(document, entries);
  const former = entriesIn(document).filter(
    (old) => !entries.some((each) => each.id === old.id || sharesAddress(each, old)),
  );
  if (former.length === 0) return exact;
  const padded = withEntries(document, [...entries, ...former]);
  return errorsIn(padded) < errorsIn(exact) ? padded : exact;
}

function withEntries(original: Document, entries: readonly Entry[]): Document {
  const document = original.clone();
  const [before, list] = [entriesIn(document), document.get('replicas')];
  if (!isSeq(list)) return document;
  const ids = entries.map(({ id }) => id);
  list.items = entries.map(
    (entry) =>
      list.items[before.findIndex((old) => old.id === entry.id && sharesAddress(old, entry))] ??
      document.createNode(entry),
  );
  // The remaining founders must not pass for the founders of a smaller cluster.
  if (before.some(({ id, joining }) => joining !== true && !ids.includes(id))) markJoining(document);
  forgetReplicasIn(document, ids);
  return document;
}

export function markJoining(document: Document): Document {
  const list = document.get('replicas');
  for (const item of isSeq(list) ? list.items : []) if (isMap(item)) item.set('joining', true);
  return document;
}

/** Removes the options of keyspaces that name a replica other than those `kept`. */
export function forgetReplicasIn(document: Document, kept: readonly unknown[] = []): void {
  const keyspaces = document.get('keyspaces');
  for (const { value } of isMap(keyspaces) ? keyspaces.items : []) {
    if (!isMap(value)) continue;
    for (const option of ['leader', 'forwardTo']) if (!kept.includes(value.get(option))) value.delete(option);
  }
}

function errorsIn(document: Document): number {
  try {
    loadTopology({ text: document.toString() });
    return 0;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.diagnostics.filter(({ severity }) => severity === 'error').length;
  }
}
