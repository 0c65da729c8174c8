import t from 'tap';
import { historyText } from '../../../../src/replica/routing/position/text.js';
import { isOtherHistory } from '../../../../src/transfer/shared/cluster/keyspace-copy.js';

t.test('a history differs by a new creation or cluster, not by what a replica does not know yet', async (t) => {
  const known = historyText({ cluster: 'ab', created: 7 });
  const unnamed = historyText({ cluster: null, created: 7 });
  for (const same of [known, unnamed, null, undefined]) {
    t.strictSame([isOtherHistory(known, same), isOtherHistory(same, known)], [false, false], String(same));
  }
  t.ok(isOtherHistory(known, historyText({ cluster: 'cd', created: 7 })));
  t.ok(isOtherHistory(unnamed, historyText({ cluster: 'ab', created: 9 })));
});
