import t from 'tap';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { LIMITS } from '../../../../../src/base/limits.js';
import type { CallRequest } from '../../../../../src/kv/types.js';
import type { WriteBatch } from '../../../../../src/replica/groups/common/pending.js';
import { Writes } from '../../../../../src/replica/groups/common/writes.js';
import type { WriteWaiter } from '../../../../../src/replica/router.js';
import { call, transaction } from '../../../kv/hostile-input.js';

const ignore = (): void => undefined;
const WAITER: WriteWaiter = { onPut: ignore, onResult: ignore, onError: ignore };

/** Writes whose engine takes no batch, so that all stay pending. */
class Stalled extends Writes {
  constructor() {
    super({ clock: { monotonicMs: () => 0, wallMs: () => 0 }, requestTimeoutMs: 5000, wake: ignore, read: ignore });
  }

  protected propose(batch: WriteBatch): void {
    this.park(batch);
  }

  protected parkedTooLong(): KvorumError {
    return new KvorumError('no_leader');
  }

  protected countRefused = ignore;
  protected countUnknown = ignore;
  protected countReads = ignore;
}

function batchesOf(count: number, request: CallRequest): number {
  const writes = new Stalled();
  for (let token = 0; token < count; token++) writes.submit(transaction(request), WAITER, token);
  return writes.pendingBatches;
}

t.test('the commands of one turn are spread over batches by their arguments', async (t) => {
  const removal = (keys: number): CallRequest => call('del', ...Array.from({ length: keys }, (_, at) => `k${at}`));
  t.equal(batchesOf(1000, call('incr', 'a')), 1);
  t.equal(batchesOf(1024, removal(28)), 8);
  t.equal(batchesOf(20, removal(4096)), 20);
  t.ok(batchesOf(1100, removal(4096)) < LIMITS.forwardedProposals, 'a follower can still forward all of them');
});
