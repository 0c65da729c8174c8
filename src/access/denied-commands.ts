// The commands that a user can be denied although its role includes them. The other commands of Redis' category @dangerous
// need the role admin.

import { KvorumError } from '../base/errors/error.js';

export const DENIABLE: ReadonlySet<string> = new Set([
  'flushall',
  'flushdb',
  'info',
  'keys',
  'restore',
  'role',
  'sort',
  'sort_ro',
]);

/** Among the denied commands of a user that was stored before 0.10, this name means `channels: []`. */
export const CHANNELS = 'channels';

export const FLUSHES: readonly string[] = ['flushall', 'flushdb'];

/** The commands that an administrator loses with any denial: they could lift the denial, or evict all keys by `maxmemory`. */
export const OVERRIDING: readonly string[] = ['acl|deluser', 'acl|setuser', 'config|set'];

/** The names that stand for several commands in `kvorum user deny`. */
const SETS: ReadonlyMap<string, readonly string[]> = new Map([
  ['flush', FLUSHES],
  ['dangerous', [...DENIABLE]],
]);

export const DENIABLE_NAMES: readonly string[] = [...SETS.keys(), ...DENIABLE];

/** The commands that one of DENIABLE_NAMES stands for. Throws `bad_request` for another name. */
export function commandsNamed(name: string): readonly string[] {
  const commands = SETS.get(name) ?? (DENIABLE.has(name) ? [name] : null);
  if (commands !== null) return commands;
  throw new KvorumError('bad_request', `A user can be denied one of ${DENIABLE_NAMES.join(', ')}`);
}

/** A copy of `user` that is denied exactly `commands`. Without any, the record is that of earlier releases. */
export function withDenied<T extends { readonly denied?: readonly string[] }>(user: T, commands: Iterable<string>): T {
  const { denied: _before, ...rest } = user;
  const denied = [...new Set(commands)].sort();
  return (denied.length === 0 ? rest : { ...rest, denied }) as T;
}
