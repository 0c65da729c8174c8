import t from 'tap';
import { systemClock } from '../../../../../src/base/clock.js';
import type { Membership } from '../../../../../src/engines/raft/membership.js';
import { SystemMembers } from '../../../../../src/replica/control/system/system-members.js';
import type { RaftMember } from '../../../../../src/replica/groups/raft/member.js';
import { formedBy } from '../../../../fixtures/membership.js';

t.test('the system group has followed a removal only after joint consensus', async (t) => {
  const before = formedBy('n1', 'n2').membership;
  const after = { ...formedBy('n1').membership, removed: before.voters.slice(1) };
  const agrees = (membership: Membership): boolean => {
    const system = { memberships: { committed: { membership } } } as unknown as RaftMember;
    return new SystemMembers(system, systemClock, () => after).agree;
  };
  const joint = { ...before, voters: after.voters, outgoing: before.voters };
  t.same([before, joint, after].map(agrees), [false, false, true]);
});
