import { basename, dirname } from 'node:path';
import type { Prng } from '../../../../base/prng.js';
import { groupAt } from '../../../../storage/checkpoint-directory.js';
import { DATA_DIR } from '../../../../storage/data-directory.js';
import { IDENTITY_FILE } from '../../../../storage/identity.js';
import type { SimulatedFileSystem } from '../../../../storage/memory/simulated-file-system.js';
import type { SimulatedInode } from '../../../../storage/memory/simulated-file.js';
import { isCorrupt } from '../../../../storage/runs/errors.js';
import { decodeManifest } from '../../../../storage/runs/manifest.js';
import { MANIFEST_NAME, tablePath, verifyIndex } from '../../../../storage/runs/table.js';
import { firstSeqOfName } from '../../../../storage/wal/format.js';
import { partitionOfGroup } from '../group-names.js';
import type { DamageTarget, FileDamage } from '../types.js';

/** The distance between scattered flips. They hit every block, so that clients often meet one before the scrubber. */
const SCATTER_BYTES = 1024;

export interface DamagedDisk {
  readonly dir: string;
  /** The current file system, which each crash replaces. */
  fs(): SimulatedFileSystem;
  provenBytes(segment: SimulatedInode): number;
}

/** Flips bits in a durable file, or deletes it. Returns null if there is no such file. */
export function damageFile(disk: DamagedDisk, target: DamageTarget, prng: Prng): FileDamage | null {
  const fs = disk.fs();
  const files = [...fs.durable]
    .filter(([path]) => isTarget(disk.dir, path, target) && fs.existsSync(path))
    .map(([path, file]) => ({
      path,
      file,
      bytes: target.file === 'segment' ? disk.provenBytes(file) : file.durableBytes.length,
    }))
    .filter(({ bytes, file, path }) => bytes > 0 && fs.content(path).equals(file.content()));
  const chosen = files[prng.between(0, Math.max(0, files.length - 1))];
  if (chosen === undefined) return null;
  const { bytes, file, path } = chosen;
  // A table of an incoming snapshot is renamed before it is read.
  const named = path.endsWith('.part') ? tablePath(dirname(path), Number.parseInt(basename(path), 10)) : path;
  const place = { group: target.group, path: named };
  if (target.how === 'delete') {
    fs.replace(path, null);
    return { ...place, covers: () => true, remains: () => false };
  }
  const starts = target.file === 'table' ? blockStartsOf(fs, path) : [];
  const blockAt = (offset: number): number => starts.findLastIndex((start) => start <= offset);
  const blocks = new Set<number>();
  const stepBytes = target.how === 'scatter' ? Math.min(SCATTER_BYTES, bytes) : bytes;
  for (let at = prng.between(0, stepBytes - 1); at < bytes; at += stepBytes) {
    file.flipBit(at, prng.between(0, 7));
    blocks.add(blockAt(at));
  }
  const damaged = file.content().subarray(0, bytes);
  return {
    ...place,
    covers: (offset) => blocks.has(blockAt(offset)),
    remains: () => disk.fs().existsSync(path) && disk.fs().content(path).subarray(0, bytes).equals(damaged),
  };
}

/** The offsets of a table's blocks and of its index. Empty if no intact manifest and index describe the table. */
function blockStartsOf(fs: SimulatedFileSystem, path: string): readonly number[] {
  const dir = dirname(path);
  const manifest = `${dir}/${MANIFEST_NAME}`;
  if (!fs.existsSync(manifest)) return [];
  try {
    const { runs } = decodeManifest(manifest, fs.content(manifest));
    const info = runs.flat().find(({ table }) => tablePath(dir, table.id) === path)?.table;
    if (info === undefined) return [];
    const buffer = new SharedArrayBuffer(info.indexBytes);
    fs.content(path).copy(new Uint8Array(buffer), 0, info.dataBytes);
    const index = verifyIndex(path, info, buffer);
    return Array.from({ length: index.blocks + 1 }, (_, block) => index.blockStart(block));
  } catch (error) {
    if (isCorrupt(error)) return [];
    throw error;
  }
}

function isTarget(dir: string, path: string, { file, group }: DamageTarget): boolean {
  const name = basename(path);
  if (file === 'identity') return path === `${dir}/${IDENTITY_FILE}`;
  if (file === 'segment') return dirname(path) === `${dir}/${DATA_DIR.log}` && firstSeqOfName(name) !== null;
  if (dirname(dirname(path)) !== `${dir}/${DATA_DIR.checkpoint}`) return false;
  return (
    partitionOfGroup(groupAt(dirname(path))) === group &&
    (file === 'manifest' ? name === MANIFEST_NAME : /^\d/.test(name))
  );
}
