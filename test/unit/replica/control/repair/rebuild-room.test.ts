import t from 'tap';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import { createPrng } from '../../../../../src/base/prng.js';
import type { RebuildResponse } from '../../../../../src/engines/messages.js';
import { RebuildRoom } from '../../../../../src/replica/control/repair/rebuild-room.js';
import type { AnyMember } from '../../../../../src/replica/groups/any-member.js';
import { TransferRoom } from '../../../../../src/replica/groups/common/transfer-room.js';

const MIB = 1024 * 1024;

/** Two members under repair, of which the first has run out of room after 20 of 30 MiB. */
function short() {
  const disk = { freeBytes: 20 * MIB, pruned: [] as number[] };
  const ids = new Map<string, number>();
  const room = new RebuildRoom({
    prng: createPrng(1),
    freeBytes: () => disk.freeBytes,
    isLagging: () => false,
    storedBytes: () => 0,
    prune: (bytes) => void disk.pruned.push(bytes),
    ask: (group, { id }) => void ids.set(group, id),
  });
  const memberOf = (partition: number): AnyMember =>
    ({ group: groupId('default', partition), transferRoom: new TransferRoom() }) as unknown as AnyMember;
  const [member, other] = [memberOf(0), memberOf(1)];
  let nowMs = 0;
  const pass = (elapsedMs = 500): void => room.check([member, other], (nowMs += elapsedMs));
  const answer = (to: AnyMember, fields: Partial<RebuildResponse>): void => {
    const response = { id: ids.get(to.group), from: replicaId('n1'), isSound: true, bytes: 30 * MIB, ...fields };
    room.onResponse(to, response as RebuildResponse, nowMs);
  };
  const fail = (): void => {
    member.transferRoom.onAllowance();
    member.transferRoom.shortAtBytes = 20 * MIB;
    pass();
  };
  pass();
  fail();
  return { answer, disk, fail, member, other, pass, room };
}

t.test('files are deleted only on a recent word for a verified copy of every group under repair', async (t) => {
  const { answer, disk, member, other, pass } = short();
  answer(member, { isVerified: true });
  answer(other, { isVerified: false });
  pass();
  answer(other, { isVerified: true });
  answer(member, { isVerified: true });
  pass(5000);
  t.strictSame(disk.pruned, []);
  for (const each of [member, other]) answer(each, { isVerified: true });
  pass();
  t.strictSame(disk.pruned, [10 * MIB]);
});

t.test('no snapshot is taken again until there is more room, or the copy has shrunk', async (t) => {
  const { answer, disk, fail, member, pass, room } = short();
  answer(member, {});
  disk.freeBytes += MIB;
  pass(30_000);
  t.strictSame([member.transferRoom.isHeld, room.lackingBytes(member)], [true, 10 * MIB]);
  disk.freeBytes += 9 * MIB;
  pass();
  t.strictSame([member.transferRoom.isHeld, room.lackingBytes(member)], [false, 0]);
  fail();
  pass(100_000);
  t.ok(member.transferRoom.isHeld, 'the same room does not count twice, and the pause has doubled');
  answer(member, { bytes: 15 * MIB });
  pass();
  t.notOk(member.transferRoom.isHeld);
});

t.test('room that appears during a snapshot counts as a gain when that snapshot fails', async (t) => {
  const { disk, member, pass } = short();
  member.transferRoom.onAllowance();
  disk.freeBytes += 40 * MIB;
  pass();
  member.transferRoom.shortAtBytes = 20 * MIB;
  pass();
  t.equal(member.transferRoom.isHeld, false);
});

t.test('a snapshot that has failed at its very start is tried again within seconds', async (t) => {
  const { member, other, pass } = short();
  other.transferRoom.onAllowance();
  other.transferRoom.shortAtBytes = 2000;
  pass();
  t.equal(other.transferRoom.isHeld, true);
  pass(1000);
  t.strictSame([other.transferRoom.isHeld, member.transferRoom.isHeld], [false, true]);
});

t.test('failures at the very start do not multiply the pause after a late one', async (t) => {
  const { other, pass } = short();
  for (const bytes of [0, 0, 0, 0, 0, 20 * MIB]) {
    other.transferRoom.onAllowance();
    other.transferRoom.shortAtBytes = bytes;
    pass();
    pass(60_000);
  }
  t.equal(other.transferRoom.isHeld, false);
});
