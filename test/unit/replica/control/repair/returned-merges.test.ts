import { Buffer } from 'node:buffer';
import t from 'tap';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { FORMAT_LEVEL } from '../../../../../src/kv/feature-level.js';
import type { Command } from '../../../../../src/kv/types.js';
import { ReturnedMerges } from '../../../../../src/replica/control/repair/returned-merges.js';
import type { LeaderlessMember } from '../../../../../src/replica/groups/leaderless/member.js';
import type { RaftMember } from '../../../../../src/replica/groups/raft/member.js';
import type { WriteWaiter } from '../../../../../src/replica/router.js';
import { Group } from '../../../kv/merged/members.js';

t.test('returned writes that were refused overwrite nothing that a client has written since', async (t) => {
  const group = new Group();
  const [survivor, lost] = group.members;
  lost.run('set k old', 'incr n');
  const returned = new ReturnedMerges(group.batches.map((batch) => ({ ...batch, encoded: batch.payload })));
  let isBusy = true;
  const submit = ({ calls }: Command, waiter: WriteWaiter): void => {
    if (isBusy || calls === undefined) return waiter.onError(0, new KvorumError('busy'));
    survivor.run({ operations: [], calls: { ...calls, level: FORMAT_LEVEL } });
    waiter.onResult(0, { operations: [] } as never);
  };
  const claim = { source: Buffer.from('run'), start: 0, end: 3 };
  const system = { reader: { get: () => claim } } as unknown as RaftMember;
  const member = {
    kv: survivor.kv,
    reader: survivor.reader,
    merges: true,
    writes: { submit },
  } as unknown as LeaderlessMember;
  returned.advance(member, system, 'run');
  survivor.run('set other 1', 'set other 2', 'set k new');
  isBusy = false;
  returned.advance(member, system, 'run');
  t.strictSame(
    [survivor.read('get k'), survivor.read('get n'), returned.isDone, returned.shortfall],
    ['new', '1', true, null],
  );
});
