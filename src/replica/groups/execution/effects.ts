import type { CallRequest, Calls, Command } from '../../../kv/types.js';

type Limits = Pick<Calls, 'keyBytes' | 'level' | 'valueBytes'>;

/** A command that changes nothing, in place of calls that were refused or have written nothing. */
export function emptyCommand({ level = 0 }: Pick<Calls, 'level'>): Pick<Command, 'level' | 'operations'> {
  return { operations: [], level };
}

/**
 * The command that carries write commands. One without any changes nothing: its commit proves that what the calls have
 * read is committed, and that the leader still led.
 */
export function effectsCommand(list: readonly CallRequest[], { keyBytes, level = 0, valueBytes }: Limits): Command {
  if (list.length === 0) return emptyCommand({ level });
  return { operations: [], calls: { list, keyBytes, valueBytes, level, isEffects: true } };
}
