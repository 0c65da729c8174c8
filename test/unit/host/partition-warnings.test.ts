import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { unavailableText } from '../../../src/host/partition-warnings.js';

t.test('the advice names every way to the data before the command that gives it up', async (t) => {
  const adviceFor = (lost: string[], down: string[]): string =>
    unavailableText([
      {
        keyspace: 'k',
        partition: 0,
        isOrphaned: false,
        survivors: [],
        lost: lost.map(replicaId),
        down: down.map(replicaId),
      },
    ]);
  t.matchStrict(adviceFor([], ['n3']), /\. Start n3\. If that is impossible, `kvorum keyspace recover --lost n3`/);
  t.matchStrict(adviceFor(['n2'], []), /mount it\. If the data is gone for good, `kvorum keyspace recover`/);
  t.matchStrict(adviceFor(['n2'], ['n3']), /\. Start n3, and mount the disk of n2 if it still exists\. If that/);
});
