import t from 'tap';
import { isOfLocalCopy } from '../../../../src/replica/damage-errors.js';
import { GatheredRead } from '../../../../src/replica/routing/partitioned/gathered-read.js';
import { fresh } from '../../kv/support.js';

for (const [change, expected] of [
  [{}, 'served'],
  [{ reader: null }, 'repeated'],
  [{ reader: { isRewinding: true } }, 'rewinding'],
] as const) {
  t.test(`a read is ${expected} after ${JSON.stringify(change)} at a partition that has answered`, async (t) => {
    const [early, late] = [{ reader: fresh().reader }, { reader: fresh().reader }];
    const outcomes: string[] = [];
    const gathered = new GatheredRead(
      new Map([early, late].entries()),
      () => 0,
      {
        onReadable: () => outcomes.push('served'),
        onError: (_token, error) => outcomes.push(isOfLocalCopy(error) ? 'repeated' : error.code),
      },
      0,
    );
    gathered.onReadable(0, early.reader);
    Object.assign(early, change);
    gathered.onReadable(1, late.reader);
    t.strictSame(outcomes, [expected]);
  });
}
