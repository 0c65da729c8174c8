import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { unavailableText } from '../../../src/host/partition-warnings.js';

t.test('the advice names every way to the data before the command that gives it up', async (t) => {
  const adviceFor = (lost: string[], down: string[], refused: string[] = []): string =>
    unavailableText(
      [
        {
          keyspace: 'k',
          partition: 0,
          isOrphaned: false,
          survivors: [],
          lost: lost.map(replicaId),
          down: down.map(replicaId),
        },
      ],
      refused.map((id) => [replicaId(id), 'db9:7100']),
    );
  t.matchStrict(adviceFor([], ['n3']), /\. Start n3\. If that is impossible, `kvorum keyspace recover --lost n3`/);
  t.matchStrict(adviceFor(['n2'], []), /mount it\. If the data is gone for good, `kvorum keyspace recover`/);
  t.matchStrict(adviceFor(['n2'], ['n3']), /\. Start n3, and mount the disk of n2 if it still exists\. If that/);
  t.matchStrict(
    adviceFor([], ['n3'], ['n3']),
    /: n3 is refused at its new address\. Follow the advice of address_not_followed\. If that/,
  );
  t.matchStrict(
    adviceFor([], ['n2', 'n3'], ['n3']),
    /: n2 is down, and n3 is refused at its new address\. Start n2\. If that/,
  );
});
