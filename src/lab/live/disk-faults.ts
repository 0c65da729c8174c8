import { statSync } from 'node:fs';
import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { groupId } from '../../base/brand.js';
import { DATA_DIR } from '../../storage/data-directory.js';
import type { Reply } from './requests.js';
import { keyspaceName } from './topology.js';

/** The group whose checkpoint `corrupt` damages. */
export const CORRUPTED_GROUP = groupId(keyspaceName('raft'), 0);

/** A replica's lost or damaged data, from the fault until the replica has repaired it. */
export type DiskFault = { readonly kind: 'wipe' } | Corruption;

interface Corruption {
  readonly kind: 'corrupt';
  readonly path: string;
  /** Tells the damaged table from one of the same name in the rebuilt checkpoint. */
  readonly inode: number;
}

/** Flips a bit in the middle of the oldest table of CORRUPTED_GROUP. Resolves to null if there is no table. */
export async function flipBit(replicaDirectory: string): Promise<Corruption | null> {
  const directory = join(replicaDirectory, DATA_DIR.checkpoint, encodeURIComponent(CORRUPTED_GROUP));
  const names = await readdir(directory).catch(() => []);
  const [name] = names.filter((each) => each.endsWith('.run')).sort();
  if (name === undefined) return null;
  const path = join(directory, name);
  const file = await open(path, 'r+');
  try {
    const { ino: inode, size } = await file.stat();
    const position = size >> 1;
    const { buffer } = await file.read(Buffer.alloc(1), 0, 1, position);
    await file.write(Buffer.of(buffer.readUInt8() ^ 1), 0, 1, position);
    return { kind: 'corrupt', path, inode };
  } finally {
    await file.close();
  }
}

interface Named {
  readonly name: string;
  readonly detail: string;
}

/** The progress of the repair of `fault`, from the replica's answer to GET /status; null once it is done. */
export function repairProgress(fault: DiskFault, { body, error }: Reply): string | null {
  if (error !== null) return error.message;
  const { not_ready: failed = [], warnings = [] } = body as Readonly<Record<string, readonly Named[] | undefined>>;
  const repair = [...failed, ...warnings].find(({ name }) => name === 'repair' || name.startsWith('copy_'));
  if (repair !== undefined) return repair.detail;
  if (fault.kind === 'wipe') return failed[0]?.detail ?? null;
  const isInPlace = statSync(fault.path, { throwIfNoEntry: false })?.ino === fault.inode;
  return isInPlace ? 'a bit of its raft data is flipped, and it has not noticed yet' : null;
}
