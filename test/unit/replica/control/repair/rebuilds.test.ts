import t from 'tap';
import { systemClock } from '../../../../../src/base/clock.js';
import type { RebuildResponse } from '../../../../../src/engines/messages.js';
import { Rebuilds, type RebuildsOptions } from '../../../../../src/replica/control/repair/rebuilds.js';
import type { AnyMember } from '../../../../../src/replica/groups/any-member.js';

/** Whether the leaderless member n1 of three still waits after n2 has answered. */
function waits(unstranded: readonly string[]): boolean {
  const member = {
    engine: 'lww',
    core: { members: ['n1', 'n2', 'n3'] },
    scope: { members: unstranded },
  } as unknown as AnyMember;
  const rebuilds = new Rebuilds({
    self: 'n1',
    clock: systemClock,
    prng: { uint32: () => 0 },
  } as unknown as RebuildsOptions);
  rebuilds.waitsForPeers(member); // Begins the attempt that the response refers to.
  rebuilds.onResponse(member, { from: 'n2', id: 1, isSound: true, vector: [] } as unknown as RebuildResponse);
  return rebuilds.waitsForPeers(member);
}

t.test('a leaderless rebuild does not wait for a stranded member', async (t) => {
  t.equal(waits(['n1', 'n2', 'n3']), true);
  t.equal(waits(['n1', 'n2']), false);
});
