import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Condition } from '../../../kv/types.js';
import type { Keyspace } from '../../../replica/router.js';
import { checkEngine, needsOrder } from '../../leaderless.js';
import type { Exchange } from '../exchange.js';
import type { Field } from './fields.js';
import * as part from './json-schema.js';

/** A parsed If-Match or If-None-Match header (RFC 9110 §13.1): `*`, or a list of entity tags. */
interface Tags {
  readonly any: boolean;
  /** The strong tags, without their quotes. */
  readonly strong: readonly string[];
  readonly weak: readonly string[];
}

/** Matches one element of an entity-tag list: `*`, a quoted tag, a bare revision, or nothing. */
const ELEMENT = /[ \t]*(?:(\*)|(W\/)?"([!\x23-\x7e\x80-\xff]*)"|(\d{1,16}))?[ \t]*(?:,|$)/y;

/** Parses a conditional header, whose repeated lines Node.js has joined; null if it is absent. Throws bad_request. */
function tagsOf(exchange: Exchange, name: 'if-match' | 'if-none-match'): Tags | null {
  const header = exchange.header(name);
  if (header === undefined) return null;
  const strong: string[] = [];
  const weak: string[] = [];
  let any = false;
  for (ELEMENT.lastIndex = 0; ELEMENT.lastIndex < header.length;) {
    const element = ELEMENT.exec(header);
    if (element === null) throw new KvorumError('bad_request', `${name} takes * or ETags, each in double quotes`);
    const [, star, isWeak, tag, bare] = element;
    if (star !== undefined) any = true;
    const text = tag ?? bare;
    if (text !== undefined) (isWeak === undefined ? strong : weak).push(text);
  }
  return { any, strong, weak };
}

/**
 * The representation of a value. Each has its own ETag, as its bytes differ: JSON uses the key's state, and the others
 * append their name.
 */
export type Form = 'json' | 'bytes' | 'text';

export function tagOfForm(state: string, form: Form): string {
  return form === 'json' ? `"${state}"` : `"${state}:${form}"`;
}

/** Extracts the revisions from those tags that this server may have issued for a keyspace with a leader. */
function revisionsIn(tags: readonly string[]): ReadonlySet<number> {
  const revisions = tags.map((tag) => Number(/^(\d{1,16})(?::(?:bytes|text))?$/.exec(tag)?.[1]));
  return new Set(revisions.filter((revision) => Number.isSafeInteger(revision)));
}

/** A condition that never holds, since no key has revision 0. */
const NEVER: Condition = { kind: 'revision', revision: 0 as Revision };

/**
 * The precondition of a write. Kind `any` is beyond the state machine, and is evaluated on a prior read: `holds` gets
 * the key's revision, or null if the key is absent.
 */
export type WriteCondition =
  | Condition
  | { readonly kind: 'any'; readonly holds: (revision: Revision | null) => boolean };

/** Converts the If-Match and If-None-Match of a write to its precondition; null if there is none. */
function writeCondition(exchange: Exchange, keyspace: Keyspace): WriteCondition | null {
  const match = tagsOf(exchange, 'if-match');
  const noneMatch = tagsOf(exchange, 'if-none-match');
  if (match === null && noneMatch === null) return null;
  checkEngine(exchange.router, keyspace, needsOrder('If-Match and If-None-Match compare and write'));
  // If-Match uses the strong comparison (§13.1.1), and If-None-Match the weak one.
  const wanted = match === null ? null : revisionsIn(match.strong);
  const unwanted = noneMatch === null ? null : revisionsIn([...noneMatch.strong, ...noneMatch.weak]);
  if (wanted === null && noneMatch?.any === true) return { kind: 'absent' };
  if (wanted === null && unwanted?.size === 0) return null;
  if (unwanted === null && match?.any === true) return { kind: 'present' };
  if (unwanted === null && wanted !== null && wanted.size < 2) {
    const [revision] = wanted;
    return revision === undefined ? NEVER : { kind: 'revision', revision: revision as Revision };
  }
  const holds = (revision: Revision | null): boolean => {
    const matches = match === null || (revision !== null && (match.any || wanted?.has(revision) === true));
    const excluded = revision !== null && (noneMatch?.any === true || unwanted?.has(revision) === true);
    return matches && !excluded;
  };
  return { kind: 'any', holds };
}

export const CONDITION: Field<WriteCondition | null> = {
  header: {
    'If-Match': { ...part.TEXT, description: '* or ETags: only if the key exists, in one of these states' },
    'If-None-Match': { ...part.TEXT, description: '* or ETags: only if the key is absent, or in none of these states' },
  },
  read: (exchange, _body, keyspace) => writeCondition(exchange, keyspace),
};

/** True if If-Match has weak tags, which compressing proxies produce. They fail even when they name the right state. */
export function matchesWeakly(exchange: Exchange): boolean {
  return (tagsOf(exchange, 'if-match')?.weak.length ?? 0) > 0;
}

/** Returns a condition that holds only in the state that was read, and only if the client's precondition held there. */
export function conditionAt(revision: Revision | null, holds: boolean): Condition {
  if (!holds) return NEVER;
  return revision === null ? { kind: 'absent' } : { kind: 'revision', revision };
}

/** Evaluates the preconditions of a GET against the key's state and representation (RFC 9110 §13.2.2). */
export function readOutcome(exchange: Exchange, state: string, form: Form): 'whole' | 'not-modified' | 'failed' {
  const match = tagsOf(exchange, 'if-match');
  const own = tagOfForm(state, form).slice(1, -1);
  if (match !== null && !match.any && !match.strong.some((tag) => tag === own || tag === state)) return 'failed';
  const noneMatch = tagsOf(exchange, 'if-none-match');
  if (noneMatch === null) return 'whole';
  return noneMatch.any || [...noneMatch.strong, ...noneMatch.weak].includes(own) ? 'not-modified' : 'whole';
}

/**
 * Refuses preconditions on routes that cannot evaluate them: ignoring one would perform a write that the client ruled
 * out.
 */
export function refuseConditions(exchange: Exchange): void {
  for (const name of ['if-match', 'if-none-match'] as const) {
    if (exchange.header(name) === undefined) continue;
    throw new KvorumError('bad_request', `${name} is only taken with one key: PUT and DELETE of /kv/{key}`);
  }
}
