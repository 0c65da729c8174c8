import type { Warning } from '../observe/warnings.js';
import type { RepairStatus } from '../replica/repair-status.js';

/** Describes the progress of the rebuilds, and what the most hindered one waits for. */
export function rebuildText({ isNewIncarnation, rebuilding, rebuilt }: RepairStatus): string {
  const lost = rebuilding.find(({ isOnlyCopy, waitsForPeers }) => isOnlyCopy && waitsForPeers);
  if (lost !== undefined)
    return `${lost.group} had its only copy here: drop its keyspace, and restore it from a backup`;
  const mib = Math.round(rebuilding.reduce((sum, { receivedBytes }) => sum + receivedBytes, 0) / 1024 ** 2);
  const names = rebuilding.slice(0, 3).map(({ group }) => group);
  const left = `${names.join(', ')}${rebuilding.length > 3 ? ` and ${rebuilding.length - 3} more` : ''}`;
  // `rebuilt` counts from the start of the replica, which only for a new incarnation is the start of this repair.
  const progress = [mib > 0 && `${mib} MiB received`, isNewIncarnation && rebuilt > 0 && `${rebuilt} done`].filter(
    (part) => part !== false,
  );
  const waiting = rebuilding.find(({ waitsForPeers }) => waitsForPeers);
  const blocks = isNewIncarnation ? ', and no other replica can be replaced until then' : '';
  const why = waiting === undefined ? '' : `; ${waiting.group} waits for a quorum of intact members${blocks}`;
  return `rebuilding ${left} from other replicas${progress.length > 0 ? ` (${progress.join(', ')})` : ''}${why}`;
}

function differenceWarnings({ differing }: RepairStatus): Warning[] {
  const [first] = differing;
  if (first === undefined) return [];
  const others = differing.length > 1 ? ` (and ${differing.length - 1} more)` : '';
  const detail =
    `the copies of ${first.group}${others} here and at ${first.peers.join(', ')} differ, and no majority agrees. ` +
    'Start the members that are down, or replace the replica with the wrong data';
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
    : 'Replace this replica, or set repair.auto if other replicas hold the group';
  const detail = `the copy of ${first.group}${others} is damaged: ${first.detail}. ${remedy}`;
  return [...warnings, { name: 'copy_damaged', detail }];
}
