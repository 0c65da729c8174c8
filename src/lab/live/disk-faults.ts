import { statSync } from 'node:fs';
import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { groupId } from '../../base/brand.js';
import { DATA_DIR } from '../../storage/data-directory.js';
import { claimedDirectoryIn } from '../../replica/control/admission/claims.js';
import type { Reply } from './requests.js';
import { keyspaceName } from './topology.js';

/** The group whose checkpoint `corrupt` damages. */
export const CORRUPTED_GROUP = groupId(keyspaceName('raft'), 0);

export const UNNOTICED = 'a bit of its raft data is flipped, and it has not noticed yet';

/** A replica's lost or damaged data, from the fault until the replica has repaired it. */
export type DiskFault = { readonly kind: 'wipe' } | Corruption;

interface Corruption {
  readonly kind: 'corrupt';
  readonly path: string;
  /** Tells the damaged table from one of the same name in the rebuilt checkpoint. */
  readonly inode: number;
}

/**
 * Flips a bit in the middle of the oldest table of CORRUPTED_GROUP. Resolves to null if there is no table. While the
 * `earlier` damage is in place it does nothing, since the same flip would mend the table.
 */
export async function flipBit(replicaDirectory: string, earlier: DiskFault | null): Promise<Corruption | null> {
  if (earlier?.kind === 'corrupt' && isInPlace(earlier)) return earlier;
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

function isInPlace({ inode, path }: Corruption): boolean {
  return statSync(path, { throwIfNoEntry: false })?.ino === inode;
}

interface Named {
  readonly name: string;
  readonly detail: string;
}

/** The empty directory that waits for `kvorum member admit`, from its replica's answer to GET /status; null if none does. */
export function awaitedDirectory({ body, error }: Reply): string | null {
  const { not_ready: failed = [] } = (error === null ? body : {}) as Readonly<
    Record<string, readonly Named[] | undefined>
  >;
  return claimedDirectoryIn(failed.find(({ name }) => name === 'repair')?.detail ?? '');
}

/** A repair in the lab takes a few seconds. Until it is overdue, a replica's advice on lasting waits would mislead. */
const OVERDUE_MS = 20_000;
const WAY_OUT =
  'Repair ends any other faults. If the lost disks held a majority, or the only copy of a write, only Reset helps';

/**
 * The progress of the repair of `fault`, from the replica's answer to GET /status; null once it is done. `repairingMs`
 * is the time since the replica has begun it.
 */
export function repairProgress(fault: DiskFault, { body, error }: Reply, repairingMs: number): string | null {
  if (error !== null) return error.message;
  const { not_ready: failed = [], warnings = [] } = body as Readonly<Record<string, readonly Named[] | undefined>>;
  const repair = [...failed, ...warnings].find(({ name }) => name === 'repair' || name.startsWith('copy_'));
  const obstacle = repair ?? (fault.kind === 'wipe' ? failed[0] : undefined);
  if (obstacle === undefined) return fault.kind === 'corrupt' && isInPlace(fault) ? UNNOTICED : null;
  if (repairingMs < OVERDUE_MS) return 'it is being rebuilt from its peers';
  // The sentences after the first advise the operator of real disks.
  return `its repair does not finish: ${obstacle.detail.split('. ', 1)[0]}. ${WAY_OUT}`;
}
