import t from 'tap';
import { groupId, logIndex, type GroupId } from '../../../../../src/base/brand.js';
import { DroppedGroups } from '../../../../../src/replica/control/metadata/dropped-groups.js';

const GROUP = groupId('k~3', 0);

function setUp(checkpointed: number) {
  const deleted: GroupId[] = [];
  const system = { appliedIndex: logIndex(7), checkpointIndex: logIndex(2), checkpointNow: () => Promise.resolve() };
  system.checkpointNow = () => {
    system.checkpointIndex = logIndex(checkpointed);
    return Promise.resolve();
  };
  const forget = (group: GroupId): Promise<void> => {
    deleted.push(group);
    return Promise.resolve();
  };
  const onFailed = (error: unknown): void => void t.fail(String(error));
  const checkpoint = (index: number): void => void (checkpointed = index);
  return { checkpoint, deleted, dropped: new DroppedGroups({ system, storage: { forget }, onFailed }) };
}

async function settle(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

t.test('a group that a start finds on the disk while its member is being closed is deleted once', async (t) => {
  const { deleted, dropped } = setUp(7);
  let close: () => void = () => undefined;
  dropped.delete(GROUP, new Promise((resolve) => (close = resolve)));
  dropped.delete(GROUP);
  await settle();
  t.strictSame(deleted, [], 'its member may still use the files');
  close();
  await settle();
  t.strictSame(deleted, [GROUP]);
});

t.test('a group is kept until the replica remembers that it was dropped', async (t) => {
  const { checkpoint, deleted, dropped } = setUp(6);
  dropped.delete(GROUP);
  await settle();
  t.strictSame(deleted, []);
  dropped.check(1000);
  await settle();
  t.strictSame(deleted, [], 'the disk is still full');
  checkpoint(7);
  dropped.check(1001);
  await settle();
  t.strictSame(deleted, [], 'not with every tick');
  dropped.check(11_000);
  await settle();
  t.strictSame(deleted, [GROUP]);
  dropped.check(21_000);
  await settle();
  t.strictSame(deleted, [GROUP], 'once');
});
