import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { readStatement } from '../../../src/replica/control/members/addresses/records.js';
import { SYSTEM_GROUP } from '../../../src/replica/control/metadata/records.js';
import type { MemberRequest } from '../../../src/replica/member-control.js';
import { connectTo } from '../../fixtures/virtual-redis.js';
import { at, FOUNDERS, sites } from './sites.js';

t.test('peers follow a moved replica once they have a leader without it, and remember its address', async (t) => {
  const { call, meet, node, seen, start, stop, until } = await sites(t, { api: { redisStandalone: false } });
  await stop('n2', 'n3');
  await start('n3', { ...FOUNDERS, n3: 4 });
  const isRefused = (): boolean =>
    /once its groups have other leaders/.test(node('n3').router.links()[0]?.lastError ?? '');
  await until('the refusal of what may be an outdated copy', isRefused);
  await start('n2');
  await meet('n1', 'n2', 'n3');
  await stop('n2');
  await meet('n1', 'n3');
  await until('a leader that runs', () => !['n2', undefined].includes(node('n1').router.defaultKeyspace.leader()?.id));
  t.equal(await call('n1', 'SET k v'), '+OK');
  t.hasStrict(seen('n1', 'n3'), { ...at(4), http: `http://${at(4).http}` });
  t.matchStrict(await call('n1', 'CLUSTER NODES'), new RegExp(` ${at(4).redis}@`));
  const system = node('n1').replica.raftMember(SYSTEM_GROUP);
  await until('the record', () => readStatement(system, replicaId('n3'))?.current.peer === at(4).peer);

  await start('n2', { ...FOUNDERS, n2: 5 });
  await meet('n1', 'n2', 'n3');
  t.equal(seen('n2', 'n3')?.peer, at(4).peer, 'two moved replicas meet');

  await stop('n1', 'n2', 'n3');
  await start('n2', { ...FOUNDERS, n2: 5 });
  await start('n3', { ...FOUNDERS, n3: 4 });
  await meet('n2', 'n3');
  t.equal(await call('n2', 'GET k'), 'v', 'although neither file leads to the other');
  const isThird = node('n3').router.defaultKeyspace.leader()?.isSelf === true;
  const [follower, leader] = isThird ? ['n2', at(4)] : ['n3', at(5)];
  t.equal(node(follower).router.defaultKeyspace.leader()?.http, `http://${leader.http}`);
});

t.test('Sentinel announces a master that has moved', async (t) => {
  const keyspaces = { default: { engine: 'semisync', leader: 'n3', promotion: 'manual', writeQuorum: 2 } };
  const { call, node, start, stop, until } = await sites(t, { keyspaces });
  const portAt = (site: number): number => Number(at(site).redis.split(':')[1]);
  const subscriber = connectTo(node('n1'));
  subscriber.send('SUBSCRIBE +switch-master');
  await until('the subscription', () => subscriber.take()[0]);
  await stop('n3');
  await start('n3', { ...FOUNDERS, n3: 4 });
  t.matchStrict(
    await until('the message', () => subscriber.take()[0]),
    new RegExp(` ${portAt(3)} 127.0.0.1 ${portAt(4)}$`),
  );
  t.equal(await call('n1', 'SENTINEL get-master-addr-by-name default'), `*2 127.0.0.1 ${portAt(4)}`);
});

t.test('a clone does not displace a running original, and an empty disk succeeds a stopped one', async (t) => {
  const { call, cluster, copy, meet, node, seen, start, stop, until } = await sites(t);
  await call('n1', 'SET k v');
  await stop('n3');
  copy('n3');
  await start('n3');
  await meet('n1', 'n2', 'n3');
  for (const disk of ['copy', 'empty']) {
    await start('n3', { ...FOUNDERS, n3: 4 }, disk);
    const { router } = node(disk);
    await until('refusals', () => router.links().every(({ closedBy }) => 'duplicate_replica' in closedBy));
    await stop('n1');
    await start('n1');
    await meet('n1', 'n2', 'n3');
    t.strictSame([seen('n1', 'n3')?.peer, seen('n2', 'n3')?.peer], [at(3).peer, at(3).peer], disk);
    await stop(disk);
  }
  await stop('n2', 'n3');
  await start('n3', { ...FOUNDERS, n2: 7 });
  await meet('n1', 'n3');
  // If the original led a group, n2 would refuse the clone before the clone could withdraw.
  for (const group of [cluster.group, SYSTEM_GROUP]) await cluster.lead('n1', group);
  await start('n3', { ...FOUNDERS, n3: 4 }, 'copy');
  const closings = (link: number): number => node('copy').router.links()[link]?.closedBy['duplicate_replica'] ?? 0;
  await until('the refusal by n1', () => closings(0) > 0);
  await start('n2', { ...FOUNDERS, n3: 7 });
  await until('the clone withdraws from n2, which is cut off from the original', () => closings(1) > 1);
  t.hasStrict(node('n2').router.links()[1], { address: at(7).peer, connected: false });

  await stop('copy', 'n3');
  await start('n3', { ...FOUNDERS, n3: 4 }, 'empty');
  await meet('n1', 'n2', 'empty');
  t.equal(await call('empty', 'GET k'), 'v');
});

t.test('a refused clone takes no leaderless write, and a closed replica still answers probes', async (t) => {
  const keyspaces = { default: { engine: 'lww' }, orders: { partitions: 1, replicationFactor: 2 } };
  const { call, copy, meet, node, start, stop, until } = await sites(t, { keyspaces });
  await call('n3', 'SET k v');
  const { replica, router } = node('n3');
  await replica.raftMember(SYSTEM_GROUP).checkpointNow();
  await stop('n3');
  t.doesNotThrow(() => router.readiness());
  copy('n3');
  await start('n3');
  await meet('n1', 'n2', 'n3');
  await start('n3', { ...FOUNDERS, n3: 4 }, 'copy');
  await until('refusals', () =>
    node('copy')
      .router.links()
      .every(({ closedBy }) => 'duplicate_replica' in closedBy),
  );
  t.matchStrict(await call('copy', 'SET k lost'), /^-.*a second n3/);
});

t.test('the members find a joining and an emptied replica whose listed peers have gone', async (t) => {
  const { call, cluster, meet, node, seen, start, stop, until } = await sites(t);
  const change = async (request: MemberRequest): Promise<void> => {
    const results = await node('n1').router.system?.members.change(request, 30_000);
    t.strictSame(
      results?.filter(({ ok }) => !ok),
      [],
      `${request.op} ${request.id}`,
    );
  };
  await call('n1', 'SET k v');
  for (const site of [4, 5]) {
    const id = replicaId(`n${site}`);
    await start(id, { gone: 7, [id]: site });
    const member = { id, folder: null, peer: at(site).peer, http: null, redis: null, region: null };
    await change({ op: 'add', id, member, promote: true });
  }
  await meet('n1', 'n2', 'n3', 'n4', 'n5');
  t.hasStrict(seen('n1', 'n4'), { redis: at(4).redis, region: 'us' }, 'what the addition omitted');
  t.hasStrict(seen('n4', 'n2'), { redis: at(2).redis, region: 'eu' }, 'a founder, whose membership has no addresses');
  t.equal(node('n1').replica.regions, 2);

  for (const id of ['n2', 'n3']) await change({ op: 'remove', id: replicaId(id) });
  await stop('n1', 'n2', 'n3');
  await cluster.wipe('n1');
  await start('n1');
  await meet('n1', 'n4', 'n5');
  await until('the end of the contacts', () => node('n1').replica.addresses.contacts.length === 0);
  t.equal(await call('n1', 'GET k'), 'v');
});
