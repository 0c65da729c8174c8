import { Buffer } from 'node:buffer';

/** Text is moved out of the heap in pieces of this length. */
const PIECE_CHARS = 256 * 1024;

/**
 * `head`, the JSON of each element with commas between them, and `tail`. A control character takes six in JSON, so 16 MiB of values can be
 * more text than the heap holds: a long answer is collected in buffers.
 */
export function jsonList<T>(
  head: string,
  elements: readonly T[],
  toJson: (element: T, at: number) => string,
  tail: string,
): string | Buffer {
  const pieces: Buffer[] = [];
  let text = head;
  for (const [at, element] of elements.entries()) {
    text += at === 0 ? toJson(element, at) : `,${toJson(element, at)}`;
    if (text.length < PIECE_CHARS) continue;
    pieces.push(Buffer.from(text));
    text = '';
  }
  return pieces.length === 0 ? text + tail : Buffer.concat([...pieces, Buffer.from(text + tail)]);
}
