import t from 'tap';
import { groupId, type LogIndex } from '../../../../../src/base/brand.js';
import { assert } from '../../../../../src/base/assert.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { InitialQuorum } from '../../../../../src/replica/groups/semisync/initial-quorum.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { converged, led, semisyncOf, startSemisync } from '../../../../fixtures/replica/engine-clusters.js';
import { get, put } from '../../../../fixtures/replica/semisync-caller.js';
import { Network } from '../../../engines/semisync/network.js';

t.test('where a follower is gone for good, the leader goes on with a write quorum that is left', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { writeQuorum: 2, promotion: 'manual' } });
  const { keyspace, member } = cluster.node('n1');
  const before = await put(keyspace, 'a', '1');
  assert(before.ok, 'all are there');
  const seen = { revision: before.revision, epoch: member.appliedTerm };
  await cluster.stop('n3');
  await cluster.until('that n3 is missed', () => member.core?.status().available === 1);
  t.hasStrict(await put(keyspace, 'a', '2'), { ok: false, code: 'not_enough_replicas' });
  await t.rejects(semisyncOf(keyspace).setWriteQuorum(1), { code: exactly('not_enough_replicas') });
  await t.rejects(semisyncOf(keyspace).promote(false, 1), { code: exactly('bad_request'), message: /force/ });
  for (const number of [0, 3, 1.5])
    await t.rejects(semisyncOf(keyspace).promote(true, number), { code: exactly('bad_request') });
  const promotion = await semisyncOf(keyspace).promote(true, 1);
  t.hasStrict(promotion, { leader: 'n1', promised: ['n1', 'n2'], required: 2, lossPossible: false, writeQuorum: 1 });
  t.ok(promotion.epoch > seen.epoch, 'it is another epoch');
  await led(cluster, 'n1', 1);
  t.matchStrict(await put(keyspace, 'a', '3'), { ok: true });
  t.hasStrict(await get(keyspace, 'a', 'leader', { seen }), { value: '3' }, 'no session has lost anything');
  t.hasStrict((await semisyncOf(keyspace).failovers())[0], { epoch: promotion.epoch, before: 'n1', forced: false });
  await cluster.start('n3');
  await led(cluster, 'n1', 2);
  await converged(cluster);
  t.equal(cluster.node('n3').member.core?.status().writeQuorum, 1);
});

t.test('what an operator chose by force is not undone by the topology, whatever else the log knows', async (t) => {
  for (const lossPossible of [false, true]) {
    const network = new Network(['a', 'b', 'c'], 1, { promotion: 'manual' });
    network.run(3);
    if (lossPossible) network.isolate('a');
    network.promote('a', true, 1);
    network.run(40);
    const core = network.engine('a');
    t.matchStrict(network.member('a').promotions, [{ refused: null, lossPossible }]);
    network.heal();
    network.run(3);
    const initialQuorum = new InitialQuorum({
      group: groupId('feed', 0),
      writeQuorum: 2,
      logger: silentLogger,
      core: () => core,
      step: () => t.fail('nothing is to be appended'),
      floor: () => 0 as LogIndex,
    });
    t.equal(initialQuorum.ensureLogged(), null);
  }
});
