/** A virtual cluster in which a rewind has closed a keyspace. */
import { Buffer } from 'node:buffer';
import t, { type Test } from 'tap';
import { commandOf } from '../../../../../src/api/resp/across/move-side.js';
import { readOf, submitted } from '../../../../../src/api/resp/keyspace-promises.js';
import { stepRewind } from '../../../../../src/api/revert-steps.js';
import { RevertWrites } from '../../../../../src/api/revert-writes.js';
import { REWIND_LEVEL } from '../../../../../src/kv/feature-level.js';
import type { Keyspace } from '../../../../../src/replica/router.js';
import { groupsOf } from '../../../../../src/replica/routing/keyspace-admin.js';
import { unitOf } from '../../../../../src/transfer/revert/unit-sender.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';

const PUT = { operations: [{ op: 'put', key: 'k', value: Buffer.from('v') }] } as const;
const REWINDING = { code: exactly('rewinding') };

/** Creates `shop` with the key `k`, and closes it. */
async function closed(t: Test, options: Readonly<Record<string, string | number>>) {
  const cluster = await VirtualCluster.start(t, { hasDisks: true });
  const router = (name = 'n1') => cluster.node(name).router;
  const shop = (name = 'n1'): Keyspace => router(name).keyspace('shop')!;
  await cluster.until('the level', () =>
    cluster.running.every((each) => each.router.featureLevel!.current >= REWIND_LEVEL),
  );
  await router().system!.create('shop', options);
  await cluster.until('the first write', () => submitted(shop(), PUT).catch(() => false));
  const step = { step: 'close', after: 0, owner: 'a', target: 't', atMs: 1, keyspaces: ['shop'], prefix: '' } as const;
  const { id } = (await stepRewind(router(), step)).rewind;
  const isClosedAt = (name: string): boolean =>
    router(name).keyspace('shop') !== undefined && groupsOf(shop(name)).every(({ reader }) => reader?.isRewinding);
  await cluster.until('the fence', () => cluster.ids.every(isClosedAt));
  const deletion = [unitOf({ deleted: [{ key: 'k', revision: 0 }] })];
  const write = (rewindId = id) => new RevertWrites(router(), shop(), { rewindId, load: 1 }, undefined).run(deletion);
  return { cluster, id, isClosedAt, router, shop, write };
}

t.test('the fence refuses each kind of request, also after a split and a restart of all replicas', async (t) => {
  const { cluster, id, isClosedAt, router, shop, write } = await closed(t, {});
  await router().system!.split('shop');
  await cluster.stopAll();
  await cluster.startAll();
  await cluster.until(
    'the children',
    () => cluster.ids.every(isClosedAt) && groupsOf(shop()).every((each) => each.leader()),
  );
  for (const command of [PUT, commandOf([['incr', 'n']]), commandOf([['flushdb']]), commandOf([['private.del', 'x']])])
    await t.rejects(submitted(shop(), command), REWINDING);
  for (const level of ['stale', 'linearizable'] as const)
    await t.rejects(
      readOf(shop('n2'), level, { keys: ['k'] }, () => true),
      REWINDING,
    );
  await t.rejects(write(id + 1), { code: exactly('busy') }, 'another rewind cannot write');
  t.strictSame(await write(), ['done']);
  await stepRewind(router(), { step: 'open', id });
  const read = () => readOf(shop(), 'linearizable', { keys: ['k'] }, (reader) => [reader.has('k')]).catch(() => false);
  t.strictSame(await cluster.until('the opening', read), [false]);
  await t.rejects(write(), { code: exactly('rewind_superseded') });
});

t.test('a replica that has lost its disk rebuilds a closed partition', async (t) => {
  const { cluster, isClosedAt, shop } = await closed(t, {});
  await cluster.wipe('n3');
  await cluster.start('n3');
  const isRebuilt = () => isClosedAt('n3') && shop('n3').isUnderRepair !== true && shop('n3').reader?.has('k');
  t.equal(await cluster.until('the rebuild', isRebuilt).catch(() => false), true);
});

for (const conflicts of ['lww', 'siblings', 'merge']) {
  t.test(`${conflicts}: a rewind writes to a leaderless keyspace whose writes first fetch their keys`, async (t) => {
    const { cluster, shop, write } = await closed(t, { engine: 'causal', conflicts, reads: 'quorum' });
    await t.rejects(submitted(shop(), PUT), REWINDING);
    t.strictSame(await write().catch(String), ['done']);
    t.strictSame(
      cluster.ids.map((id) => shop(id).reader?.has('k')),
      [false, false, false],
    );
  });
}
