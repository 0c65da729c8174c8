import t from 'tap';
import { CollectionSupport } from '../../../../src/transfer/shared/collection-support.js';
import type { KvorumClient } from '../../../../src/client/client.js';

t.test('an unwritten database has the engine of the default keyspace', async (t) => {
  const keyspaces = [
    { keyspace: 'likes', engine: 'lww' },
    { keyspace: 'jobs', engine: 'raft' },
  ];
  const client = { keyspaces: async () => keyspaces, status: async () => ({ feature_level: null }) };
  const support = await CollectionSupport.of(client as unknown as KvorumClient);
  t.hasStrict(support.refusal('likes.5'), { code: 'unsupported_by_engine' });
  t.equal(support.refusal('jobs'), null);
  t.equal(support.refusal('missing'), null);
});
