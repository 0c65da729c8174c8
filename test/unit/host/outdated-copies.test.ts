import t from 'tap';
import { at, FOUNDERS, sites } from './sites.js';

const FIVE = { ...FOUNDERS, n4: 4, n5: 5 };
const NEW_SITE = 6;

type Sites = Awaited<ReturnType<typeof sites>>;

/** Acknowledges a write at `mover` and `holder` alone, after the directory of `mover` was copied. Stops `mover` and `lagging`. */
async function outdate(
  { call, copy, meet, node, start, stop, until }: Sites,
  mover: string,
  holder: string,
  lagging: string,
) {
  await stop(mover);
  copy(mover);
  await start(mover);
  await meet(mover, holder, lagging);
  await stop(lagging);
  await until('a leader', () => [mover, holder].includes(node(mover).router.defaultKeyspace.leader()?.id ?? ''));
  await meet(mover, holder);
  const reply = await call(mover, 'SET k v');
  await stop(mover);
  return reply;
}

t.test('an outdated copy at a new address elects no leader in a placed partition', async (t) => {
  const cluster = await sites(t, { keyspaces: { default: { replicationFactor: 3 } } }, FIVE);
  const { call, meet, node, seen, start, stop, until } = cluster;
  const holders = node('n1').replica.system?.records.flatMap(({ assignment = [] }) => assignment.flat()) ?? [];
  const [mover = '', holder = '', lagging = ''] = holders;
  const [bystander = '', other = ''] = Object.keys(FIVE).filter((id) => !holders.some((each) => each === id));
  t.equal(await outdate(cluster, mover, holder, lagging), '+OK');
  await stop(holder);
  await start(lagging);
  await start(mover, { ...FIVE, [mover]: NEW_SITE }, 'copy');
  const isRefusedBy = (id: string): boolean =>
    node('copy')
      .router.links()
      .some(({ lastError, peer }) => peer === id && lastError?.includes('no other leader of default') === true);
  await until('refusals, also by replicas without the partition', () => [lagging, bystander, other].every(isRefusedBy));
  await start(holder);
  await until('the move', () => seen(lagging, mover)?.peer === at(NEW_SITE).peer);
  await meet(holder, lagging);
  t.equal(await call(lagging, 'GET k'), 'v');
});

t.test('an outdated copy of a semisync leader does not resume at a new address', async (t) => {
  const keyspaces = { default: { engine: 'semisync', leader: 'n3', promotion: 'manual', writeQuorum: 1 } };
  const cluster = await sites(t, { keyspaces });
  const { call, meet, node, seen, start, until } = cluster;
  t.equal(await outdate(cluster, 'n3', 'n2', 'n1'), '+OK');
  await start('n1');
  await start('n3', { ...FOUNDERS, n3: NEW_SITE }, 'copy');
  await until('the move', () => seen('n1', 'n3')?.peer === at(NEW_SITE).peer);
  await meet('n1', 'n2');
  const leader = node('n1').router.defaultKeyspace.leader()?.id ?? '';
  t.matchStrict(leader, /n[12]/);
  t.equal(await call(leader, 'GET k'), 'v');
});

t.test('a moved semisync leader is succeeded although one follower has missed its promotion', async (t) => {
  const keyspaces = { default: { engine: 'semisync', leader: 'n2', promotion: 'manual', writeQuorum: 1 } };
  const { call, meet, node, start, stop } = await sites(t, { keyspaces });
  await stop('n1');
  await node('n3').replica.semisyncMembers[0]?.operators.promote(false);
  await meet('n2', 'n3');
  t.equal(await call('n3', 'SET k v'), '+OK');
  await stop('n3');
  await start('n1');
  await start('n3', { ...FOUNDERS, n3: NEW_SITE });
  await meet('n1', 'n2', 'n3');
  t.equal(await call('n2', 'GET k'), 'v');
});
