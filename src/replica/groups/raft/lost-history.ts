import type { GroupId, ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';
import type { LostHistory } from '../../../engines/raft/lost-history.js';
import { describeLoss } from '../ordered/log-check.js';

export interface LostHistoryWatchOptions {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly logger: Logger;
  onFailedAfterNotice(error: KvorumError): void;
}

/**
 * Reports a loss of committed entries that the engine has found itself, as with a peer that compares no logs. The replica
 * that holds them stops, and the leader logs the loss.
 */
export class LostHistoryWatch {
  readonly #options: LostHistoryWatchOptions;
  #notified: LostHistory | null = null;

  constructor(options: LostHistoryWatchOptions) {
    this.#options = options;
  }

  check(lost: LostHistory | null): void {
    if (lost === null || lost === this.#notified) return;
    this.#notified = lost;
    const { group, logger, self } = this.#options;
    const { acknowledgedBy, holder, index, leader } = lost;
    if (holder === self) this.#options.onFailedAfterNotice(new KvorumError('history_lost', describe(group, lost)));
    else logger.error('history_lost', { group, index, holder, leader, acknowledgedBy, detail: describe(group, lost) });
  }
}

function describe(group: GroupId, { acknowledgedBy, holder, index, leader }: LostHistory): string {
  const [first, ...more] = acknowledgedBy;
  if (first === undefined) return describeLoss(group, holder, index, leader);
  const forgetful = more.length === 0 ? `Replica ${first}` : `One of ${acknowledgedBy.join(', ')}`;
  return describeLoss(group, holder, index, leader, forgetful);
}
