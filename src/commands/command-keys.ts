import type { CallRequest, Command, KeyString } from '../kv/types.js';
import { isScript, scriptKeys } from './scripts.js';
import { ALL_CALLS, keysOf, keyStrings } from './table.js';

/** The calls between two progress reports. */
const PROGRESS_CALLS = 1024;

export function keysOfCall(call: CallRequest, onProgress?: () => void): readonly KeyString[] {
  const { args, name } = call;
  if (isScript(name)) return keyStrings(scriptKeys(call), onProgress);
  const spec = ALL_CALLS.get(name);
  return spec === undefined ? [] : keysOf(spec, args, onProgress);
}

/** The keys of a log command: those of its operations, guards and calls. */
export function keysOfCommand(
  { calls, guards, operations, otherwise }: Command,
  onProgress?: () => void,
): readonly KeyString[] {
  // Plain loops: spreads and `flatMap` cost a microsecond per request here.
  const keys: KeyString[] = [];
  for (const { key } of operations) keys.push(key);
  if (guards !== undefined) for (const { key } of guards) keys.push(key);
  if (otherwise !== undefined) for (const { key } of otherwise) keys.push(key);
  let seen = 0;
  for (const call of calls?.list ?? []) {
    for (const key of keysOfCall(call, onProgress)) keys.push(key);
    if (++seen % PROGRESS_CALLS === 0) onProgress?.();
  }
  return keys;
}
