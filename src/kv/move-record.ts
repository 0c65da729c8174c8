/** The record of a MOVE between keyspaces (api/resp/across/move.ts). */
import type { KeyString } from './types.js';

const STATES = ['open', 'taken', 'refused'] as const;
export type State = (typeof STATES)[number];

/** One attempt to move a key. A record is the JSON array `[state, id, key, from, to, ...droppable]`. */
export interface KeyMove {
  readonly id: number;
  readonly key: KeyString;
  readonly from: string;
  readonly to: string;
  /**
   * Those of `from` and `to` that an operator can drop. If another keyspace is missing, the replica lags or has a
   * different topology.
   */
  readonly droppable: readonly string[];
}

/** Decodes a record; null if a client has stored something else under such a name. Throws SyntaxError. */
export function parseRecord(text: string): { readonly state: State; readonly move: KeyMove } | null {
  const fields: unknown = JSON.parse(text);
  if (!Array.isArray(fields)) return null;
  const [stored, id, ...names] = fields as readonly unknown[];
  const state = STATES.find((each) => each === stored);
  if (state === undefined || typeof id !== 'number' || !names.every((name) => typeof name === 'string')) return null;
  const [key, from, to, ...droppable] = names;
  if (key === undefined || from === undefined || to === undefined) return null;
  return { state, move: { id, key, from, to, droppable } };
}
