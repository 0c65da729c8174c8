import t from 'tap';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { Lineages, type LineagesOptions } from '../../../../src/replica/routing/lineages.js';

t.test("a damaged system group leaves the cluster's last known identity in use", async (t) => {
  let failure: Error | null = new KvorumError('checkpoint_corrupt');
  const get = (key: string): object | undefined => {
    if (failure !== null) throw failure;
    return key === 'cluster' ? { source: Buffer.from('abc'), start: 0, end: 3 } : undefined;
  };
  const config = { name: 'default', partitions: 1 };
  const lineages = new Lineages({
    topology: { keyspaces: [config], session: { waitMs: 1 } },
    replica: { system: { records: [], member: { reader: { get }, raft: { status: () => ({ lastIndex: 1 }) } } } },
  } as unknown as LineagesOptions);
  t.throws(() => lineages.track(config), { code: /^checkpoint_corrupt$/ }, 'no identity is known yet');
  failure = null;
  const tracker = lineages.track(config);
  failure = new KvorumError('checkpoint_corrupt');
  t.doesNotThrow(() => lineages.follow(), 'the damage does not reach the caller');
  t.equal(tracker.history.cluster, 'abc');
  failure = new Error('a bug');
  t.throws(() => lineages.follow(), /a bug/);
});
