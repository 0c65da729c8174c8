import { PROGRESS_ARGUMENTS } from '../../kv/command-fields.js';
import type { CallRequest, Command } from '../../kv/types.js';

/**
 * Copies a command that has to wait, because its caller reuses the bytes of its values. `structuredClone` would block
 * for seconds on a million arguments. Like it, this copies each buffer once, however many views share it.
 */
export function keptCommand({ calls, ...rest }: Command, onProgress?: () => void): Command {
  if (calls === undefined) return structuredClone(rest);
  const copies = new Map<ArrayBufferLike, ArrayBufferLike>();
  let count = 0;
  const copyOf = ({ buffer, byteOffset, length }: Uint8Array): Uint8Array => {
    const copy = copies.get(buffer) ?? buffer.slice(0);
    copies.set(buffer, copy);
    if (++count % PROGRESS_ARGUMENTS === 0) onProgress?.();
    return new Uint8Array(copy, byteOffset, length);
  };
  const list = calls.list.map((call): CallRequest => ({ ...call, args: call.args.map(copyOf) }));
  return { ...structuredClone(rest), calls: { ...calls, list } };
}
