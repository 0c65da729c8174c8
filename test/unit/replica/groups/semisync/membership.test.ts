import t from 'tap';
import { votersOnly } from '../../../../../src/engines/raft/membership.js';
import { changed, formedWith, type Members } from '../../../../../src/engines/semisync/members.js';
import { Memberships } from '../../../../../src/replica/groups/semisync/membership.js';
import { EMPTY } from '../../../../fixtures/patterns.js';

const ids = (names: string) => names.split('') as never[];

t.test('members are described once, and again when they or their place have changed', async (t) => {
  const memberships = new Memberships(votersOnly(ids('abc')));
  const at = (index: number, members: Members | null) => ({ index: index as never, members });
  const first = formedWith(ids('abc'));
  const formed = memberships.of({ committed: at(0, first), latest: at(0, first) });
  t.strictSame(formed, memberships.formed);
  const next = changed(first, { op: 'remove', replica: ids('b')[0] as never }) as Members;
  const during = { committed: at(0, first), latest: at(5, next) };
  const described = memberships.of(during);
  t.hasStrict(described.committed, { index: 0, membership: { voters: ids('abc'), outgoing: EMPTY } });
  t.hasStrict(described.latest, { index: 5, membership: { voters: ids('ac'), outgoing: ids('abc') } });
  t.equal(memberships.of({ ...during }), described);
  const committed = memberships.of({ committed: at(5, next), latest: at(5, next) });
  t.equal(committed.committed, committed.latest);
  t.hasStrict(committed.committed, { index: 5, membership: { voters: ids('ac') } });
  const unknown = memberships.of({ committed: at(0, null), latest: at(0, null) });
  t.matchStrict(unknown.latest, { membership: { voters: EMPTY, members: EMPTY } });
});
