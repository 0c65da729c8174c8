import { KvorumError } from '../../base/errors/error.js';
import { shownKey } from '../../base/visible.js';
import type { KeyspaceView } from '../../client/status.js';
import { sizeProblemOf, type Element } from '../../kv/collections/chunk.js';
import type { KeyString } from '../../kv/types.js';

export { shownKey };

export type SizeCode = 'empty_key' | 'key_too_large' | 'value_too_large';

/** The error code with which the keyspace would refuse this key and value, or null. */
export function sizeProblem(keyspace: KeyspaceView, key: KeyString, valueBytes: number): SizeCode | null {
  const { limits } = keyspace;
  if (key === '') return 'empty_key';
  if (key.length > limits.key_bytes) return 'key_too_large';
  return valueBytes > limits.value_bytes ? 'value_too_large' : null;
}

/** Throws if the keyspace would refuse the key. `place`: file and line. */
export function checkSize(keyspace: KeyspaceView, key: KeyString, valueBytes: number, place: string): void {
  const code = sizeProblem(keyspace, key, valueBytes);
  if (code === null) return;
  const { limits } = keyspace;
  const [what, bytes, limit] =
    code === 'value_too_large' ? ['value', valueBytes, limits.value_bytes] : ['key', key.length, limits.key_bytes];
  const detail = `${place} (${shownKey(key)}) has a ${what} of ${bytes} bytes, and keyspace ${keyspace.keyspace} takes ${limit}. Nothing was imported`;
  throw new KvorumError(code, detail);
}

/** Says why the keyspace would refuse one of the elements; null if it takes all. */
export function elementsProblem(keyspace: KeyspaceView, elements: readonly Element[]): string | null {
  const { value_bytes: valueBytes } = keyspace.limits;
  for (const element of elements) {
    const problem = sizeProblemOf(element, valueBytes);
    if (problem !== null) return problem;
  }
  return null;
}
