import t from 'tap';
import type { KeyspaceView } from '../../../../src/client/status.js';
import { collectionRefusal } from '../../../../src/transfer/shared/collection-support.js';

t.test('an unwritten database has the engine of the default keyspace', async (t) => {
  const keyspaces = [
    { keyspace: 'likes', engine: 'lww' },
    { keyspace: 'jobs', engine: 'raft' },
  ] as KeyspaceView[];
  t.matchStrict(collectionRefusal(keyspaces, 'likes.5'), /^the engine lww of keyspace likes\.5 holds only strings/);
  t.equal(collectionRefusal(keyspaces, 'jobs'), null);
  t.equal(collectionRefusal(keyspaces, 'missing'), null);
});
