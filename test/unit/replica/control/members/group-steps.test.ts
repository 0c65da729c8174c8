import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { lateGroups, possibleSteps, successorIn } from '../../../../../src/replica/control/members/group-steps.js';
import { NO_INTENTS } from '../../../../../src/replica/control/members/intents.js';
import type { Situation } from '../../../../../src/replica/control/members/situation.js';
import { targetOf } from '../../../../../src/replica/groups/raft/membership-effect.js';
import { group, ids, members, situation } from './situations.js';

function steps(of: Situation): readonly string[] {
  return of.groups.flatMap((state) =>
    possibleSteps(of, state).map((step) => `${step.op} ${targetOf(step)} ${state.keyspace}`),
  );
}

t.test('a semisync leader adds the voters that are up, then removes those that have left', async (t) => {
  t.strictSame(steps(situation(members('123'), [group('feed')])), []);
  t.strictSame(steps(situation(members('124', '3'), [group('feed')])), ['add n4 feed', 'remove n3 feed']);
  t.strictSame(steps(situation(members('124', '3'), [group('feed')], '4')), ['remove n3 feed']);
});

t.test('an outdated view of the cluster brings no removed member back', async (t) => {
  t.strictSame(
    steps(situation(members('123'), [group('feed', members('12', '3')), group('default', members('12', '3'))])),
    [],
  );
});

t.test('a leader that has left is succeeded by the first voter that is up', async (t) => {
  const feed = group('feed');
  t.strictSame(steps(situation(members('23', '1'), [feed])), [], 'it does not remove itself');
  t.strictSame(
    ['', '2', '23'].map((down) => successorIn(situation(members('23', '1'), [feed], down), feed)),
    ['n2', 'n3', null],
  );
  t.equal(successorIn(situation(members('123'), [feed], '1'), feed), null);
});

t.test('the system group removes a replica last, and is late until joint consensus ends', async (t) => {
  const after = members('12', '3');
  t.strictSame(steps(situation(after, [group('~system'), group('default')])), ['remove n3 default']);
  t.strictSame(steps(situation(after, [group('~system'), group('default', after)])), ['remove n3 ~system']);
  t.strictSame(steps(situation(after, [group('~system'), group('default')], '3')), ['remove n3 default']);
  const joint = { ...group('~system', { ...members('12'), outgoing: ids('123') }), isSettled: false };
  t.strictSame(
    [joint, group('~system', after)].map((state) => lateGroups(situation(after, [state]), replicaId('n3')).length),
    [1, 0],
  );
});

t.test('an exempt replica is left alone in raft keyspaces only', async (t) => {
  const grown = situation(members('1234'), [group('~system'), group('default'), group('feed')]);
  t.strictSame(steps({ ...grown, intents: { ...NO_INTENTS, exempt: ids('4') } }), ['add n4 ~system', 'add n4 feed']);
});
