import { groupLabel } from '../base/brand.js';
import { listed } from '../base/listed.js';
import type { Warning } from '../observe/warnings.js';
import type { RebuildStatus, RepairStatus } from '../replica/repair-status.js';

const MIB = 1024 ** 2;

function namesOf(rebuilds: readonly RebuildStatus[]): string {
  return listed(rebuilds.map(({ group }) => groupLabel(group)));
}

/** Describes the progress of the rebuilds, and what the most hindered one waits for. */
export function rebuildText({ isNewIncarnation, rebuilding, rebuilt }: RepairStatus): string {
  const short = rebuilding.filter(({ lackingBytes }) => lackingBytes > 0);
  if (short.length > 0) {
    const mib = Math.ceil(short.reduce((sum, { lackingBytes }) => sum + lackingBytes, 0) / MIB);
    return `the rebuild of ${namesOf(short)} lacks room: add at least ${mib} MiB of space to the disk, plus the free space that writes need (docs/storage.md). Files in set-aside are deleted first, once a peer has verified its copy. Keep the other replicas running until it ends`;
  }
  const lost = rebuilding.filter(({ isOnlyCopy, waitsForPeers }) => isOnlyCopy && waitsForPeers);
  if (lost.length > 0)
    return `the only copy of ${namesOf(lost)} was on the lost disk. If that is gone for good, \`kvorum keyspace recover\` starts it empty, for a restore or an import`;
  const mib = Math.round(rebuilding.reduce((sum, { receivedBytes }) => sum + receivedBytes, 0) / MIB);
  // `rebuilt` counts from the start of the replica, which only for a new incarnation is the start of this repair.
  const progress = [mib > 0 && `${mib} MiB received`, isNewIncarnation && rebuilt > 0 && `${rebuilt} done`].filter(
    (part) => part !== false,
  );
  const waiting = rebuilding.find(({ isStuck }) => isStuck);
  const blocks = isNewIncarnation ? ', and no other replica can be replaced until then' : '';
  const why =
    waiting === undefined
      ? ''
      : `; ${groupLabel(waiting.group)} waits for a quorum of intact members${blocks}. ${wayOutOf(waiting)}`;
  return `rebuilding ${namesOf(rebuilding)} from other replicas${progress.length > 0 ? ` (${progress.join(', ')})` : ''}${why}`;
}

function wayOutOf({ engine, isPlaced }: RebuildStatus): string {
  const recover = isPlaced ? '`kvorum keyspace recover --plan`' : '`kvorum recover` on a survivor';
  const promote = engine === 'semisync' ? '`kvorum leader transfer --force`, or ' : '';
  const remove =
    engine === 'raft' || engine === 'semisync' || isPlaced ? '' : '`kvorum member remove`, or if that is refused ';
  const save = remove === '' ? '' : '. If all wait, `kvorum export` their stopped directories for a new cluster';
  return `Start those that are down; if they are gone for good, see ${promote}${remove}${recover}${save}`;
}

function differenceWarnings({ differing }: RepairStatus): Warning[] {
  const [first] = differing;
  if (first === undefined) return [];
  const others = differing.length > 1 ? ` (and ${differing.length - 1} more)` : '';
  const detail =
    `the copies of ${groupLabel(first.group)}${others} here and at ${first.peers.join(', ')} differ, and no majority agrees. ` +
    'Start the members that are down; otherwise compare the keys at each replica, and write the wrong ones again';
  return [{ name: 'copies_differ', detail }];
}

export function repairWarnings(status: RepairStatus): Warning[] {
  const { damaged, isNewIncarnation, rebuilding, waiting } = status;
  const warnings = waiting.map(({ reason, replica: peer }): Warning => {
    return { name: 'replica_empty', peer, detail: `${peer} has come back with an empty data directory: ${reason}` };
  });
  // A new incarnation fails its readiness check with the same text.
  if (rebuilding.length > 0 && !isNewIncarnation)
    warnings.push({ name: 'copy_rebuilding', detail: rebuildText(status) });
  warnings.push(...differenceWarnings(status));
  const [first] = damaged;
  if (first === undefined && status.damagedSegments > 0) {
    const detail =
      'a segment of the WAL is damaged, and is dropped once its entries are committed: avoid a restart until then';
    return [...warnings, { name: 'copy_damaged', detail }];
  }
  if (first === undefined) return warnings;
  const others = damaged.length > 1 ? ` (and ${damaged.length - 1} more)` : '';
  const remedy = first.isRepaired
    ? 'It is rebuilt once another replica reports a sound copy; if none has one, restore a backup'
    : 'Set repair.auto or replace this replica, if another one has a sound copy. Otherwise keep its data, and restore a backup';
  const detail = `the copy of ${groupLabel(first.group)}${others} is damaged: ${first.detail}. ${remedy}`;
  return [...warnings, { name: 'copy_damaged', detail }];
}
