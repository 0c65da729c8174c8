import { textOfBytes } from '../format/bytes.js';
import type { JsonObject } from '../format/json.js';
import type { Described } from '../schema/json-schema.js';

/** An administrative action, as the audit log records it. */
export interface AuditedAction {
  readonly action: string;
  /** The parameters of the request, without secrets. */
  details: Readonly<Record<string, unknown>>;
}

/** Actions that consist of thousands of requests, whose audit lines are rate-limited. */
export const CHUNKED_ACTIONS: ReadonlySet<string> = new Set([
  'restore',
  'restoreMissing',
  'importCommands',
  'revertKeys',
]);

const TEXT_LENGTH_MAX = 200;

/** Collects the declared parameters of a request for its audit line, except `writeOnly` ones such as passwords. */
export function detailsOf(
  query: ReadonlyMap<string, string>,
  body: JsonObject | null,
  described: readonly Described[],
): Readonly<Record<string, unknown>> {
  const details: Record<string, unknown> = {};
  for (const field of described) {
    for (const [name, schema] of Object.entries({ ...field.query, ...field.body })) {
      if (schema['writeOnly'] === true) continue;
      const inQuery = query.get(name);
      const value = body?.[name] ?? (inQuery === undefined ? undefined : (textOfBytes(inQuery) ?? inQuery));
      if (value !== undefined) details[name] = shortened(value);
    }
  }
  return details;
}

function shortened(value: unknown): unknown {
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : value;
}
