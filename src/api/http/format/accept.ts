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
  'application/json': 'json',
  'application/octet-stream': 'bytes',
  'text/plain': 'text',
};

/**
 * Picks the representation that `Accept` prefers (RFC 9110 §12.5.1): by quality, then an exact type over a wildcard,
 * then JSON. A client that accepts none of them gets JSON.
 */
export function preferredForm(accept = '*/*'): Form {
  const usual = USUAL.get(accept);
  if (usual !== undefined) return usual;
  // Negotiator breaks ties by the header's order, and in alphabetical order JSON comes first. It would also compare parameters
  // such as a charset, but a value is sent as it is stored.
  const ranges = accept
    .toLowerCase()
    .replaceAll(/;(?!\s*q=)(?:"[^"]*"|[^;,])*/g, '')
    .split(',')
    .map((range) => range.trim());
  const type = new Negotiator({ headers: { accept: ranges.sort().join() } }).mediaType(Object.keys(OFFERED));
  return OFFERED[type ?? ''] ?? 'json';
}
