/**
 * A light call has one key, its first argument, and writes little more than its few arguments, whatever the key holds,
 * so it fits every budget. It is logged without a run at the leader, and applied without staging (light-transaction.ts).
 */
import type { CallRequest, Calls } from '../kv/types.js';
import { CALLS } from './table.js';
import type { CallSpec } from './types.js';

export const LIGHT = { argumentsMax: 32, argumentBytesMax: 64 * 1024 } as const;

/** True for a request that consists of one light call. In a transaction, only the leader's run undoes the other calls. */
export function isLight({ list }: Calls): boolean {
  return list.length === 1 && list[0]?.wantsFootprint !== true && lightSpecOf(list[0] as CallRequest) !== null;
}

/** The command of a light call; null for any other call. */
export function lightSpecOf({ args, name }: CallRequest): CallSpec | null {
  const spec = CALLS.get(name);
  const light = spec?.isLight;
  if (light === undefined || args.length > LIGHT.argumentsMax || (light !== true && !light(args))) return null;
  for (const { length } of args) if (length > LIGHT.argumentBytesMax) return null;
  return spec as CallSpec;
}
