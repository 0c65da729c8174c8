import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import type { OriginId, Revision } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import { collectionLength } from '../../../kv/collections/header.js';
import { leaseOf } from '../../../kv/locks.js';
import type { CollectionType, Item, KeyString } from '../../../kv/types.js';
import { merges } from '../../../replica/capabilities.js';
import type { Keyspace } from '../../../replica/router.js';
import { latestDots } from '../../../replica/routing/position/position.js';
import type { SessionTokens } from '../../../replica/session-tokens.js';
import { keyMembers, valueMembers, viewOf } from '../format/bytes.js';
import type { Exchange } from '../exchange.js';
import { preferredForm } from '../format/accept.js';
import { readOutcome, tagOfForm } from '../schema/conditions.js';

/** Formats a version of a leaderless keyspace: the unique Lamport timestamp of its write. */
export function versionName(counter: Revision, origin: OriginId): string {
  return `${counter}@${origin}`;
}

/**
 * Names the state of a key for its ETag: the revision with a leader, otherwise the version. Siblings can change beside
 * the newest value, so a hash of all of them is appended.
 */
export function stateName(item: Item): string {
  const { dot, modRevision, siblings } = item;
  if (dot === undefined) return String(modRevision);
  const version = versionName(modRevision, dot.origin);
  if (siblings === undefined) return version;
  const hash = createHash('sha256');
  for (const { dot: sibling } of siblings) hash.update(`${sibling.seq}@${sibling.origin} `);
  return `${version}:${hash.digest('base64url').slice(0, 16)}`;
}

/** A concurrent write with a lower timestamp changes a merged value but not its version, so a hash is appended. */
function mergedStateName(item: Item): string {
  const hash = createHash('sha256').update(`${item.expiresAtMs} `).update(viewOf(item));
  return `${stateName(item)}:${hash.digest('base64url').slice(0, 16)}`;
}

/** Formats the revision of a write, and in a leaderless keyspace its version: `"revision":7,"version":"7@n1"`. */
export function writtenMembers(revision: Revision, dot: Dot | undefined): string {
  const version = dot === undefined ? '' : `,"version":${JSON.stringify(versionName(revision, dot.origin))}`;
  return `"revision":${revision}${version}`;
}

/** Formats the JSON members of an item. A collection has no value: its stored bytes are a header. */
export function itemMembers(item: Item): string {
  return item.type === undefined ? `${valueMembers(item)},${metadataMembers(item)}` : metadataMembers(item);
}

/** Formats the JSON members of an item without its value. */
export function metadataMembers(item: Item): string {
  if (item.isLock === true) return `${revisionMembers(item)},"lease":"${leaseOf(item)}"`;
  if (item.type === undefined) return revisionMembers(item);
  return `"type":"${item.type}","length":${collectionLength(item)},${revisionMembers(item)}`;
}

/** The error of a request for the value of a collection. A problem has a `type` of its own, hence `value_type`. */
export function wrongType(type: CollectionType, extra: object = {}): KvorumError {
  const detail = `The key holds a ${type === 'zset' ? 'sorted set' : type}, which has elements and no value`;
  return new KvorumError('wrong_type', detail, { extra: { value_type: type, ...extra } });
}

type Revisions = Pick<Item, 'createRevision' | 'dot' | 'expiresAtMs' | 'modRevision' | 'version'>;

/** Formats the revisions, the version and the expiry of an item. */
export function revisionMembers(item: Revisions): string {
  const { modRevision, createRevision, dot, expiresAtMs, version } = item;
  const expiry = expiresAtMs === undefined ? '' : `,"expires_at_ms":${expiresAtMs}`;
  if (dot === undefined) {
    return `"revision":${modRevision},"create_revision":${createRevision},"version":${version}${expiry}`;
  }
  return `${writtenMembers(modRevision, dot)}${expiry}`;
}

/**
 * Formats the concurrent values of a key, newest first, and the context that a write sends back to replace them. The
 * context is signed like a session token, since a forged one would replace unseen values.
 */
function siblingMembers(item: Item, context: string | null): string {
  const { siblings } = item;
  if (siblings === undefined) return '';
  const values = siblings.map((sibling) => `{${valueMembers(sibling)},"origin":${JSON.stringify(sibling.dot.origin)}}`);
  return `,"siblings":[${values.join(',')}],"context":${JSON.stringify(context)}`;
}

/** Encodes the causal context of an item. */
function contextOf(item: Item, keyspace: string, tokens: SessionTokens): string {
  const dots = item.siblings?.map(({ dot }) => dot) ?? (item.dot === undefined ? [] : [item.dot]);
  return tokens.encode(new Map([[keyspace, { dots: latestDots(dots) }]]));
}

export function answerItem(
  exchange: Exchange,
  keyspace: Keyspace,
  key: KeyString,
  item: Item,
  headers: readonly string[],
): void {
  if (item.type !== undefined) {
    const error = wrongType(item.type, { length: collectionLength(item), revision: item.modRevision });
    exchange.fail(error, [...headers, 'x-kvorum-type', item.type]);
    return;
  }
  const form = preferredForm(exchange.header('accept'));
  const state = merges(keyspace) ? mergedStateName(item) : stateName(item);
  const tagged = [...headers, 'etag', tagOfForm(state, form), 'vary', 'accept'];
  const outcome = readOutcome(exchange, state, form);
  if (outcome === 'not-modified') {
    exchange.send(304, null, '', tagged);
    return;
  }
  if (outcome === 'failed') {
    const extra = { etag: tagOfForm(state, form) };
    throw new KvorumError('precondition_failed', 'If-Match names another state of the key', { extra });
  }
  const context = item.siblings === undefined ? null : contextOf(item, keyspace.name, exchange.router.sessions);
  if (form === 'json') {
    exchange.json(200, `{${keyMembers(key)},${itemMembers(item)}${siblingMembers(item, context)}}`, tagged);
    return;
  }
  if (item.siblings !== undefined) tagged.push('x-kvorum-siblings', String(item.siblings.length));
  if (context !== null) tagged.push('x-kvorum-context', context);
  const value = viewOf(item);
  if (form === 'bytes') exchange.send(200, 'application/octet-stream', value, tagged);
  else if (isUtf8(value)) exchange.send(200, 'text/plain; charset=utf-8', value, tagged);
  else throw new KvorumError('not_acceptable', 'The value is not text');
}
