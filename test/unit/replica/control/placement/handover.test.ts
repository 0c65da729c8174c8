import t from 'tap';
import { originOf, replicaId } from '../../../../../src/base/brand.js';
import { covers } from '../../../../../src/base/dot.js';
import { Handover, type Source } from '../../../../../src/replica/control/placement/handover.js';

const [SOURCE, WRITER, DESTINATION] = [replicaId('n1'), replicaId('n2'), replicaId('n3')];
const [OWN, OTHER] = [originOf(SOURCE, '0'.repeat(16)), originOf(WRITER, '0'.repeat(16))];
const MEMBERS = [SOURCE, WRITER, DESTINATION];

/** The verdict at each step, in which the source has the first position of `origin`, and the destination reports the second. */
function verdicts(steps: string, { alive = MEMBERS, origin = OTHER, pendingWrites = 0 } = {}): boolean[] {
  const [vector, reported] = [new Map([[origin, 1]]), new Map([[origin, 0]])];
  const core: Source['core'] = {
    origin: OWN,
    members: MEMBERS,
    retired: [],
    aliveMembers: () => alive,
    coverage: (dots) => (dots.every((dot) => covers(reported, dot)) ? MEMBERS : [SOURCE, WRITER]),
  };
  const handover = new Handover({ core, kv: { vector }, writes: { pendingWrites } });
  return steps.split(' ').map((step) => {
    vector.set(origin, Number(step[0]));
    reported.set(origin, Number(step[2]));
    return handover.advance([]);
  });
}

t.test('the source leaves an idle group as soon as all members have its data', async (t) => {
  t.strictSame(verdicts('1/0 1/1'), [false, true]);
  t.strictSame(verdicts('1/1', { pendingWrites: 1 }), [false]);
});

t.test('the source leaves although the digests always trail the writes of another member', async (t) => {
  t.strictSame(verdicts('2/0 5/1 6/4 7/5'), [false, false, false, true]);
});

t.test('the source hands over all its own writes, and all those of a member that is down', async (t) => {
  for (const options of [{ origin: OWN }, { alive: [SOURCE, DESTINATION] }])
    t.strictSame(verdicts('2/1 3/2 4/3 4/4', options), [false, false, false, true]);
});
