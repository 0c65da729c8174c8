import { NO_KEYSPACE, type Principal } from '../access/principal.js';
import type { ScriptCaller, ScriptRights } from '../kv/script-caller.js';
import { wordOf } from './arguments.js';

const EVERYTHING: readonly string[] = [''];

export function scriptCallerOf(principal: Principal, keyspace: string, database: number, toldUs = 0): ScriptCaller {
  if (principal.unlimited) return { database, rights: null, toldUs };
  const keys = principal.rightsIn(keyspace);
  const channels = principal.rightsIn(NO_KEYSPACE);
  const rights = {
    write: keys.writes ? EVERYTHING : keys.writePrefixes,
    publish: channels.writes ? EVERYTHING : channels.writePrefixes,
    subscribe: channels.reads ? EVERYTHING : channels.readPrefixes,
    ...(principal.denied.length > 0 && { denied: principal.denied }),
  };
  return { database, rights, toldUs };
}

/** True if a script's caller may perform `action` on `name`, a key or a channel as a byte string. */
export function callerMay(
  { rights }: ScriptCaller,
  action: Exclude<keyof ScriptRights, 'denied'>,
  name: string,
): boolean {
  return rights === null || rights[action].some((prefix) => name.startsWith(prefix));
}

/** The name of the command, or of the subcommand in its first argument, if the caller is denied it; otherwise null. */
export function deniedName({ rights }: ScriptCaller, command: string, first: Uint8Array | undefined): string | null {
  if (rights?.denied === undefined) return null;
  const subcommand = `${command}|${wordOf(first)}`;
  return rights.denied.find((name) => name === command || name === subcommand) ?? null;
}
