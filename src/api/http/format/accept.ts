import Negotiator from 'negotiator';
import type { Form } from '../schema/conditions.js';

/** The usual headers, which a GET resolves without parsing. */
const USUAL: ReadonlyMap<string, Form> = new Map([
  ['*/*', 'json'],
  ['application/json', 'json'],
  ['application/octet-stream', 'bytes'],
  ['text/plain', 'text'],
]);

const OFFERED: Readonly<Record<string, Form>> = {
  'application/json;charset=utf-8': 'json',
  'application/octet-stream': 'bytes',
  'text/plain;charset=utf-8': 'text',
};

/**
 * Picks the representation that `Accept` prefers (RFC 9110 §12.5.1): by quality, then an exact type over a wildcard,
 * then JSON. A client that accepts none of them gets JSON.
 */
export function preferredForm(accept = '*/*'): Form {
  const usual = USUAL.get(accept);
  if (usual !== undefined) return usual;
  // Negotiator breaks ties by the header's order, and in alphabetical order JSON comes first.
  const ranges = accept
    .toLowerCase()
    .split(',')
    .map((range) => range.trim());
  const type = new Negotiator({ headers: { accept: ranges.sort().join() } }).mediaType(Object.keys(OFFERED));
  return OFFERED[type ?? ''] ?? 'json';
}
