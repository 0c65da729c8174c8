import t from 'tap';
import { groupLedBy } from '../../../../../src/api/http/peers/forward.js';
import type { Keyspace } from '../../../../../src/replica/router.js';

const ledBy = (id: string, http: string | null): Keyspace =>
  ({ leader: () => ({ id, http, isSelf: false }) }) as Keyspace;
const keyspaceOf = (...groups: Keyspace[]): Keyspace => ({ partitions: { groups } }) as unknown as Keyspace;

t.test('a refused request follows a partition that knows the address of the named leader', async (t) => {
  const [remote, other, held] = [ledBy('n2', null), ledBy('n3', 'http://n3'), ledBy('n2', 'http://n2')];
  t.equal(groupLedBy(keyspaceOf(remote, other, held), 'n2'), held);
  t.equal(groupLedBy(keyspaceOf(other, remote), 'n2'), remote);
  const unled = keyspaceOf(other);
  t.equal(groupLedBy(unled, 'n2'), unled);
});
