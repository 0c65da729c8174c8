import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { GroupId } from '../base/brand.js';
import { readFileSync, replaceFileSync, type FileSystem } from './file-system.js';
import type { Salvage } from './storage.js';

export const SALVAGE_DIR = 'salvaged';
/** The length and the CRC-32 of a batch, both little-endian. */
const HEADER_BYTES = 8;

/** A directory with one file per leaderless group, which has the batches of logs that a repair has voided. */
export class SalvageDirectory implements Salvage {
  readonly #fs: FileSystem;
  readonly #dir: string;

  constructor(fs: FileSystem, dataDir: string) {
    this.#fs = fs;
    this.#dir = join(dataDir, SALVAGE_DIR);
  }

  #pathOf(group: GroupId): string {
    return join(this.#dir, encodeURIComponent(group));
  }

  read(group: GroupId): readonly Uint8Array[] {
    if (!this.#fs.existsSync(this.#pathOf(group))) return [];
    const file = readFileSync(this.#fs, this.#pathOf(group));
    const batches: Uint8Array[] = [];
    for (let at = 0; at + HEADER_BYTES <= file.length;) {
      const end = at + HEADER_BYTES + file.readUInt32LE(at);
      const batch = file.subarray(at + HEADER_BYTES, end);
      if (crc32(batch) === file.readUInt32LE(at + 4)) batches.push(batch);
      at = end;
    }
    return batches;
  }

  write(group: GroupId, batches: readonly Uint8Array[]): void {
    const fs = this.#fs;
    const path = this.#pathOf(group);
    if (batches.length === 0) {
      for (const each of [path, `${path}.tmp`]) if (fs.existsSync(each)) fs.unlinkSync(each);
      return;
    }
    const parts = batches.flatMap((batch) => {
      const header = Buffer.alloc(HEADER_BYTES);
      header.writeUInt32LE(batch.length, 0);
      header.writeUInt32LE(crc32(batch), 4);
      return [header, batch];
    });
    fs.makeDirSync(this.#dir);
    try {
      replaceFileSync(fs, this.#dir, path, Buffer.concat(parts));
    } finally {
      if (fs.existsSync(`${path}.tmp`)) fs.unlinkSync(`${path}.tmp`);
    }
  }
}
