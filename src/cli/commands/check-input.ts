import { createReadStream } from 'node:fs';
import { KvorumError } from '../../base/errors/error.js';
import { textLines } from '../../base/text-lines.js';
import { wereRounded } from '../../lab/check/exact.js';
import { HistoryReader } from '../../lab/check/history.js';
import type { Operation, OperationKind } from '../../lab/check/operation.js';

const ROUNDED =
  'warning: the times were rounded to 256 units when they were recorded, so that successive operations may seem concurrent; ' +
  'record them as whole numbers (BigInt in JavaScript), or as distances from the start\n';
/** Magic numbers of compressed files, with the command that unpacks each. */
const PACKED = [
  { magic: [0x1f, 0x8b], remedy: 'zcat FILE | kvorum check -' },
  { magic: [0x28, 0xb5, 0x2f, 0xfd], remedy: 'zstdcat FILE | kvorum check -' },
  { magic: [0x50, 0x4b, 0x03, 0x04], remedy: 'unzip it first' },
];

/** Reads a history line by line, keeping only its operations. `name` is the file's name in errors. */
export async function readHistory(
  file: string,
  name: string,
  kinds: readonly OperationKind[],
  readsVersions: boolean,
): Promise<Operation[]> {
  const reader = new HistoryReader(name, kinds, readsVersions);
  for await (const { text } of textLines(openHistory(file, name), name, 'history_invalid')) reader.line(text);
  const operations = reader.end();
  if (wereRounded(operations)) process.stderr.write(ROUNDED);
  return operations;
}

async function* openHistory(file: string, name: string): AsyncGenerator<Buffer> {
  let isFirst = true;
  try {
    for await (const chunk of (file === '-' ? process.stdin : createReadStream(file)) as AsyncIterable<Buffer>) {
      const packed = isFirst ? PACKED.find(({ magic }) => magic.every((byte, at) => chunk[at] === byte)) : undefined;
      if (packed !== undefined) throw new KvorumError('history_invalid', `${name} is packed: ${packed.remedy}`);
      isFirst = false;
      yield chunk;
    }
  } catch (cause) {
    if (file === '-' || !(cause instanceof Error && 'syscall' in cause)) throw cause;
    throw new KvorumError('usage', `${file} cannot be read: ${cause.message}`, { cause });
  }
}
