import type { Entry } from '../../../engines/entry.js';
import { decodeBatch } from '../../../state-machine/index.js';

/** The highest revision to which an entry asks its group to jump; 0 if it has no such command. */
export function floorIn({ kind, payload }: Pick<Entry, 'kind' | 'payload'>): number {
  const batch = kind === 'commands' ? decodeBatch(payload) : null;
  return batch?.ok === true ? batch.commands.reduce((most, { minRevision = 0 }) => Math.max(most, minRevision), 0) : 0;
}
