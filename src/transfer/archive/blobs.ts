/** A blob is a sequence of chunks of any total size, stored as numbered objects, so that no target needs multipart uploads. */
import { Buffer } from 'node:buffer';
import { decoded, readObject, sealObject } from './objects.js';
import type { ArchiveTarget } from './target.js';

export interface Blob {
  /** Its objects are `<name>.0`, `<name>.1` and so on. */
  readonly name: string;
  readonly objects: number;
  /** The size of its objects. */
  readonly bytes: number;
}

const LENGTH_BYTES = 4;

export function objectsOf({ name, objects }: Blob): string[] {
  return Array.from({ length: objects }, (_, at) => `${name}.${at}`);
}

export function lengthOf({ length }: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(LENGTH_BYTES);
  bytes.writeUInt32LE(length);
  return bytes;
}

/** Stores `chunks` in objects of about `objectBytes`. A chunk must stay unchanged after it was yielded. */
export async function writeBlob(
  name: string,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  objectBytes: number,
  put: (name: string, object: Uint8Array) => Promise<void>,
): Promise<Blob> {
  let [objects, bytes, heldBytes] = [0, 0, 0];
  const held: Uint8Array[] = [];
  const store = async (): Promise<void> => {
    const part = `${name}.${objects++}`;
    const object = sealObject(part, held.splice(0));
    heldBytes = 0;
    bytes += object.length;
    await put(part, object);
  };
  for await (const chunk of chunks) {
    held.push(lengthOf(chunk), chunk);
    heldBytes += chunk.length;
    if (heldBytes >= objectBytes) await store();
  }
  if (held.length > 0) await store();
  return { name, objects, bytes };
}

/** Yields the chunks of a blob. Throws like `readObject`. */
export async function* readBlob(target: ArchiveTarget, blob: Blob): AsyncGenerator<Buffer, void, undefined> {
  for (const reading of readAhead(objectsOf(blob), (name) => readObject(target, name))) {
    const content = await reading.result;
    for (let at = 0; at < content.length;) {
      const end = at + LENGTH_BYTES + decoded(target, reading.name, () => content.readUInt32LE(at));
      yield content.subarray(at + LENGTH_BYTES, end);
      at = end;
    }
  }
}

/** The requests that wait for a bucket at the same time. Each holds an object, which usually has up to 8 MiB. */
const READ_AHEAD = { least: 4, most: 16, bytes: 32 * 1024 * 1024 } as const;

/** How many objects of this size may be read at the same time. */
export function readAheadFor(bytes: number): number {
  return Math.max(READ_AHEAD.least, Math.min(READ_AHEAD.most, Math.floor(READ_AHEAD.bytes / bytes)));
}

export interface Reading<T> {
  readonly name: string;
  readonly result: Promise<T>;
}

/** Yields each name with its read, while the reads of the next names are under way: the more, the smaller the last result was. */
export function* readAhead<T>(
  names: Iterable<string>,
  read: (name: string) => Promise<T>,
  bytesOf: (result: T) => number = () => Infinity,
): Generator<Reading<T>, void, undefined> {
  const started: Reading<T>[] = [];
  let bytes = Infinity;
  for (const name of names) {
    const result = read(name);
    // The consumer gets the error, or stops before it awaits this one.
    result.then((value) => (bytes = bytesOf(value))).catch(() => undefined);
    started.push({ name, result });
    while (started.length >= readAheadFor(bytes)) yield* started.splice(0, 1);
  }
  yield* started;
}
