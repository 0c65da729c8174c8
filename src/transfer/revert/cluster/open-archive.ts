/** Opens an archive, and the temporary stores in which it is replayed. */
import { systemClock } from '../../../base/clock.js';
import { systemScheduler } from '../../../base/scheduler.js';
import type { RunStore } from '../../../storage/runs/index.js';
import { withArchive, withStores } from '../../archive/cluster/archived-backup.js';
import type { Survey } from '../../archive/survey.js';
import { bytesText, type Progress } from '../../shared/progress.js';
import { ArchiveTail, type Timing } from '../archive-tail.js';
import type { FollowerOptions } from '../log-follower.js';

export interface OpenArchive extends Timing, Pick<FollowerOptions, 'onProgress' | 'scratch' | 'tail'> {
  readonly found: Survey;
}

/** Rejects if the newest segments are damaged, since the writes in them would be overlooked. */
export function withOpenArchive<Result>(
  address: string,
  progress: Progress,
  use: (open: OpenArchive) => Promise<Result>,
): Promise<Result> {
  let bytes = 0;
  const onProgress = (read: number): void => {
    bytes += read;
    progress.show(() => `replayed ${bytesText(bytes)}`);
  };
  const timing = { clock: systemClock, scheduler: systemScheduler, progress };
  return withArchive(address, (target, found) => {
    if (found.damage[0] !== undefined) throw found.damage[0];
    return withStores((disk) => {
      const scratch: OpenArchive['scratch'] = {
        newStore: () => disk.newRunStore(),
        discard: (store) => disk.discard(store as RunStore),
      };
      return use({ ...timing, tail: new ArchiveTail(target, found.contents), found, scratch, onProgress });
    });
  }).finally(() => progress.end());
}
