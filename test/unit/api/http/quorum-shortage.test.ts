import t from 'tap';
import { shortageOf } from '../../../../src/api/http/views/semisync.js';
import type { Keyspace, Router } from '../../../../src/replica/router.js';

/** The shortage at n1 with a write quorum of 1, where the latest membership is n1 and n2. */
function shortage(committed: readonly string[], connected: boolean) {
  const admin = {
    semisync: {},
    status: () => ({ engine: { engine: 'semisync', writeQuorum: 1 } }),
    memberships: () => ({
      committed: { membership: { voters: committed } },
      latest: { membership: { voters: ['n1', 'n2'] } },
    }),
  };
  const router = { self: 'n1', links: () => [{ peer: 'n2', connected }] };
  return shortageOf(router as unknown as Router, { admin } as unknown as Keyspace);
}

t.test('a group that is adding its first follower does not lack one', async (t) => {
  t.equal(shortage(['n1'], true), null);
  t.equal(shortage(['n1', 'n2'], true), null);
  t.strictSame(shortage(['n1', 'n2'], false), { reachable: 0, writeQuorum: 1 });
});
