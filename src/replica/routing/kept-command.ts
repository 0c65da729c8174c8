import { PROGRESS_ARGUMENTS } from '../../kv/command-fields.js';
import type { CallRequest, Command, Operation } from '../../kv/types.js';

/** The values of a command that are copied singly. Each is a view of a buffer that may hold a whole pipeline. */
const SINGLE_COPIES_MAX = 256;

/**
 * Copies a command that has to wait, because its caller reuses the bytes of its values. `structuredClone` would block
 * for seconds on a million arguments. Beyond the first values, this copies each buffer once, however many views share it.
 */
export function keptCommand({ calls, operations, ...rest }: Command, onProgress?: () => void): Command {
  const copies = new Map<ArrayBufferLike, ArrayBufferLike>();
  let count = 0;
  const copyOf = (view: Uint8Array): Uint8Array => {
    if (++count % PROGRESS_ARGUMENTS === 0) onProgress?.();
    if (count <= SINGLE_COPIES_MAX) return new Uint8Array(view);
    const { buffer, byteOffset, length } = view;
    const copy = copies.get(buffer) ?? buffer.slice(0);
    copies.set(buffer, copy);
    return new Uint8Array(copy, byteOffset, length);
  };
  const trimmed = operations.map((each): Operation =>
    'value' in each ? { ...each, value: copyOf(each.value) } : each,
  );
  const kept = structuredClone({ ...rest, operations: trimmed });
  if (calls === undefined) return kept;
  const list = calls.list.map((call): CallRequest => ({ ...call, args: call.args.map(copyOf) }));
  return { ...kept, calls: { ...calls, list } };
}
