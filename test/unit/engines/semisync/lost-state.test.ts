import t from 'tap';
import { replicaId } from '../../../../src/base/brand.js';
import { Network } from './network.js';
import type { NetworkOptions } from './options.js';

function group(ids: string, options: NetworkOptions = {}): Network {
  const network = new Network(ids.split(''), 1, { promotion: 'manual', ...options });
  network.run(3);
  return network;
}

/** The leader a commits a write, which c misses if it `lags`. Then a and b set their copies aside, and c is promoted. */
function promotedAfterDamage(lags: boolean, force = false): Network {
  const network = group('abc');
  if (lags) network.isolate('c');
  network.propose('a');
  network.run(2);
  for (const id of 'ab') network.setAside(id);
  network.heal();
  network.promote('c', force);
  network.run(40);
  return network;
}

t.test('rule M10: the floors of damaged members count beside a log that reaches them', async (t) => {
  const network = promotedAfterDamage(false);
  t.matchStrict(network.member('c').promotions, [{ refused: null, lossPossible: false }]);
  for (const id of 'ab') t.strictSame(network.member(id).state, network.member('c').state);
  t.equal(network.checker.lost.size, 0);
});

t.test(
  'rule M10: a log that ends before the floors is promoted only by force, and then refills their members',
  async (t) => {
    t.doesNotThrow(() => promotedAfterDamage(true), 'no acknowledged write is lost');
    t.hasStrict(promotedAfterDamage(true).member('c').promotions, [{ refused: 'not_enough_promises' }]);
    const network = promotedAfterDamage(true, true);
    t.matchStrict(network.member('c').promotions, [{ refused: null, lossPossible: true }]);
    for (const id of 'ab') {
      t.strictSame(network.member(id).state, network.member('c').state);
      t.equal(network.engine(id).isIntact, true);
    }
  },
);

t.test('rule M10: a member states a floor without a quorum only if no write was acknowledged without it', async (t) => {
  const stating = (network: Network): string =>
    [...network.members.keys()].filter((id) => network.engine(id).isInEveryQuorum).join('');
  t.equal(stating(group('ab')), 'ab');
  t.equal(stating(group('abc')), '');
  t.equal(stating(group('ab', { allowAsync: true })), 'a');
  const damaged = group('ab');
  damaged.setAside('b');
  t.equal(stating(damaged), 'a');
});

t.test('rule M10: the log of a member that is being removed can back a floor', async (t) => {
  const network = group('abc');
  // The second entry of the removal reaches only the leaving member c.
  const second = network.engine('a').lastIndex + 2;
  network.lost = (message) =>
    message.type === 'appendRequest' && message.to === 'b' && message.entries.some(({ index }) => index >= second);
  network.changeMembers('a', { op: 'remove', replica: replicaId('c') });
  network.run(5);
  t.strictSame([network.engine('b').commitIndex, network.engine('c').lastIndex], [second - 1, second]);
  network.setAside('a');
  network.heal();
  network.promote('b');
  network.run(40);
  t.matchStrict(network.member('b').promotions, [{ refused: null, lossPossible: false }]);
});
