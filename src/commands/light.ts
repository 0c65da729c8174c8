/**
 * A light call stages little more than its few arguments, whatever the keys hold, so it fits every budget. It is logged
 * without a run at the leader, which would cost it a third of its throughput.
 */
import type { Calls } from '../kv/types.js';
import { CALLS } from './table.js';

const ARGUMENTS_MAX = 32;
const ARGUMENT_BYTES_MAX = 64 * 1024;

/** True for a request that consists of one light call. In a transaction, only the leader's run undoes the other calls. */
export function isLight({ list }: Calls): boolean {
  const [call] = list;
  if (call === undefined || list.length > 1 || call.args.length > ARGUMENTS_MAX) return false;
  const light = CALLS.get(call.name)?.isLight;
  if (light !== true && (light === undefined || !light(call.args))) return false;
  return call.args.every(({ length }) => length <= ARGUMENT_BYTES_MAX);
}
