import t from 'tap';
import { rebuildText } from '../../../src/host/repair-warnings.js';

t.test('the progress of a rebuild leaves out the groups of earlier repairs', async (t) => {
  const rebuilding = [{ group: 'likes/0', waitsForPeers: false, isOnlyCopy: false, receivedBytes: 3 * 1024 ** 2 }];
  const rest = { waitsBecause: null, damaged: [], damagedSegments: 0, differing: [], waiting: [] };
  const textOf = (isNewIncarnation: boolean): string =>
    rebuildText({ ...rest, isNewIncarnation, rebuilding, rebuilt: 7 });
  t.equal(textOf(true), 'rebuilding likes/0 from other replicas (3 MiB received, 7 done)');
  t.equal(textOf(false), 'rebuilding likes/0 from other replicas (3 MiB received)');
});
