import t from 'tap';
import { connect } from '../../src/client/client.js';
import { effort } from '../fixtures/effort.js';
import { retryUntil, until } from '../fixtures/until.js';
import { launch, leaderOf } from './supervised.js';

/** The leader's thread is killed under a supervisor: another replica leads, and the thread comes back. */
const KILLS = effort(2, 5);

t.test('the leader’s thread dies', async (t) => {
  const { launcher } = await launch(t);
  t.ok(await launcher.waitForLeaders(), 'a leader is elected within the launcher’s patience');
  const gapsMs: number[] = [];
  for (let kill = 0; kill < KILLS; kill++) {
    const replicas = [...launcher.replicas.values()];
    const leader = await leaderOf(launcher);
    const other = replicas.find(({ id }) => id !== leader.id);
    const client = connect({ node: other?.endpoints?.http ?? '', timeoutMs: 5000 });
    await retryUntil('a write before the kill', () => client.put('before', String(kill)));
    await leader.kill();
    const startMs = performance.now();
    await retryUntil('a write after the kill', () => client.put('after', String(kill)));
    gapsMs.push(Math.round(performance.now() - startMs));
    const { item } = await retryUntil('a read after the kill', async () => ({ item: await client.get('before') }));
    t.equal(item?.value, String(kill), 'what was acknowledged before is there');
    await launcher.until(() => leader.state === 'ready');
    t.equal(leader.restarts > 0, true, 'the supervisor has started the thread again');
    await retryUntil('everyone follows', () => launcher.waitForLeaders());
  }
  t.comment(`milliseconds to the next acknowledged write: ${gapsMs.join(', ')}`);
});

t.test('draining the leader hands leadership over before the thread ends', async (t) => {
  const { launcher } = await launch(t);
  await launcher.untilServing();
  const replicas = [...launcher.replicas.values()];
  const leader = await leaderOf(launcher);
  const other = replicas.find((replica) => replica !== leader);
  const client = connect({ node: other?.endpoints?.http ?? '', timeoutMs: 5000 });
  await client.put('x', '1');
  await leader.drain();
  t.equal(leader.state, 'stopped');
  t.equal((await client.put('x', '2')).result, 'replaced', 'the next write needs no retry');
  await until('one of the others leads', () =>
    replicas.some((it) => it !== leader && it.roles.get('default/0')?.role === 'leader'),
  );
});
