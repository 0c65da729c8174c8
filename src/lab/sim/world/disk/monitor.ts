import { assertDefined } from '../../../../base/assert.js';
import { silentLogger } from '../../../../base/logger.js';
import { FullDisk } from '../../../../host/full-disk.js';
import type { Replica } from '../../../../replica/loop/replica.js';
import type { Router } from '../../../../replica/router.js';
import { adminOf } from '../../../../replica/routing/keyspace-admin.js';
import type { Storage } from '../../../../storage/storage.js';
import type { DirectoryOptions } from '../process-run.js';

/** The production monitor of a small disk; null if the disk is unbounded. */
export function monitorOf({ dir, machine, measure, runId, self }: DirectoryOptions, storage: Storage): FullDisk | null {
  if (measure === undefined) return null;
  const reserve = assertDefined(storage.reserve, 'a disk has a reserve');
  const timers = { clock: machine.clock, scheduler: machine.schedulerOf(runId) };
  return new FullDisk({ self, dir, storage, reserve, measure, logger: silentLogger, ...timers });
}

/** Connects the monitor to a replica, as src/host does. Only Raft leaders hand over: semisync uses an HTTP route. */
export function watchDisk(space: FullDisk, replica: Replica, groups: () => Router['keyspaces']): void {
  space.watch(replica.members);
  space.onHandOver(() => {
    for (const group of groups().filter((each) => !each.can.writeQuorum && each.leader()?.isSelf === true)) {
      adminOf(group)
        .transferLeader(null)
        .catch(() => undefined);
    }
  });
}
