// The key range of a listing, count or range delete, and the cursor that continues one.

import { Buffer } from 'node:buffer';
import { KvorumError } from '../../../base/errors/error.js';
import { afterPrefix } from '../../../kv/prefix.js';
import type { KeyString } from '../../../kv/types.js';
import type { Keyspace } from '../../../replica/router.js';
import {
  compareHistories,
  lineageOf,
  newHistory,
  unknownHistory,
  type History,
} from '../../../replica/routing/position/position.js';
import { historyText } from '../../../replica/routing/position/text.js';
import { queryText } from './fields.js';

export const RANGE_FIELDS = {
  prefix: queryText('prefix'),
  start: queryText('start', { description: 'First key, included' }),
  end: queryText('end', { description: 'The exclusive end of the range' }),
  cursor: queryText('cursor', {
    description: 'next_cursor of the page before; prefix, start and end stay the same',
  }),
} as const;

export type RangeValues = Readonly<Record<keyof typeof RANGE_FIELDS, KeyString | undefined>>;

export interface KeyRange {
  readonly start: KeyString;
  /** The exclusive end of the range; null extends it to the last key. */
  readonly end: KeyString | null;
}

export interface Cursor {
  /** The first key that was not read yet, in the direction of the listing. */
  readonly next: KeyString;
  readonly reverse: boolean;
  /** The revision that the listing's first page showed. */
  readonly revision: number;
  readonly history: History;
}

/** Intersects `prefix`, `start` and `end` into one key range. */
export function rangeOf({ end = '', prefix = '', start = '' }: RangeValues): KeyRange {
  const prefixEnd = afterPrefix(prefix);
  const ends = [prefixEnd, end === '' ? null : end].filter((bound) => bound !== null);
  return { start: start > prefix ? start : prefix, end: ends.length === 0 ? null : ends.reduce(lesser) };
}

function lesser(one: KeyString, other: KeyString): KeyString {
  return one < other ? one : other;
}

/** Decodes the request's cursor; null if it has none. Throws `bad_request` for a cursor of another range. */
export function cursorOf(values: RangeValues, reverse: boolean): Cursor | null {
  if (values.cursor === undefined) return null;
  const cursor = decodeCursor(values.cursor);
  const { end, start } = rangeOf(values);
  if (cursor.next < start || (end !== null && cursor.next >= end)) {
    throw new KvorumError('bad_request', 'The cursor belongs to another prefix, start or end');
  }
  if (cursor.reverse !== reverse) throw new KvorumError('bad_request', 'The cursor belongs to the other direction');
  return cursor;
}

/** Refuses a cursor from another history of the keyspace, so that the pages of a listing never mix two. */
export function checkHistory(keyspace: Keyspace, cursor: Cursor | null): void {
  const { history } = lineageOf(keyspace);
  const given = cursor?.history ?? null;
  const relation = compareHistories(given, history);
  if (relation === 'lost') throw newHistory(keyspace.name, given, history);
  if (relation === 'ahead') throw unknownHistory(keyspace.name);
}

/** Encodes a cursor with the keyspace's history. */
export function encodeCursor(keyspace: Keyspace, { next, reverse, revision }: Omit<Cursor, 'history'>): string {
  const head = `2:${historyText(lineageOf(keyspace).history)}`;
  return Buffer.from(`${reverse ? 'r' : ''}${head}:${revision}:${next}`, 'latin1').toString('base64url');
}

const CURSOR = /^(r?)2:([0-9a-f]*)\.(\d{1,15}):(\d{1,16}):([^]+)$/;

function decodeCursor(text: string): Cursor {
  const decoded = /^[\w-]*$/.test(text) ? Buffer.from(text, 'base64url').toString('latin1') : '';
  const [, direction, cluster = '', created, first, next] = CURSOR.exec(decoded) ?? [];
  const revision = Number(first);
  const history = { cluster: cluster === '' ? null : cluster, created: Number(created) };
  if (next !== undefined && Number.isSafeInteger(revision)) {
    return { next, reverse: direction === 'r', revision, history };
  }
  throw new KvorumError('bad_request', 'The cursor is not one that this server has given out');
}

const BOUND_BYTES_SHOWN = 200;

/** JSON escapes only the controls of ASCII, and a terminal would obey the others. */
function textOf(bound: KeyString): string {
  const text = Buffer.from(bound.slice(0, BOUND_BYTES_SHOWN), 'latin1').toString();
  return text.replaceAll(/[\u007f-\u009f\p{Cf}\p{Zl}\p{Zp}]/gu, '\ufffd');
}

/** The bounds of a delete, as its audit line and an archive show them. */
export function boundsOf({
  all = false,
  end,
  prefix,
  start,
}: Readonly<Record<'end' | 'prefix' | 'start', KeyString | undefined>> & { readonly all?: boolean }): Record<
  string,
  unknown
> {
  const shown = Object.entries({ prefix, start, end }).flatMap(([name, bound]) =>
    bound === undefined ? [] : [[name, textOf(bound)]],
  );
  return all ? { all } : Object.fromEntries(shown);
}
