import t from 'tap';
import { replicaId } from '../../../../src/base/brand.js';
import { Network } from './network.js';
import type { NetworkOptions } from './options.js';

function group(ids: string, options: NetworkOptions = {}): Network {
  const network = new Network(ids.split(''), 1, { promotion: 'manual', ...options });
  network.run(3);
  return network;
}

/** Writes 2, 3, 4 are acknowledged by a with b, while c and d are away; then c leads by force. */
function lossy(cut = false): Network {
  const network = group('abcd');
  network.isolate('a', 'b');
  for (let at = 0; at < 3; at++) network.propose('a');
  network.settle();
  network.run(2);
  if (cut) for (const id of 'ab') network.checkpoint(id);
  network.isolate('c', 'd');
  network.promote('c', true);
  for (let at = 0; at < 35; at++)
    for (const id of 'cd') {
      network.tick(id);
      network.settle();
    }
  return network;
}

t.test('rule Q4: force takes the members that answer in time, and says that this may lose writes', async (t) => {
  const network = lossy();
  t.hasStrict(network.member('c').promotions, [
    { refused: null, accepted: { term: 130, index: 2 }, promised: ['c', 'd'], required: 3, lossPossible: true },
  ]);
  t.equal(network.engine('c').commitIndex, 2, 'd is enough for W = 1');
  t.strictSame([...network.checker.lost], ['2@64', '3@64', '4@64']);
});

t.test(
  'by force, too, nothing is acknowledged before half of the members know of it: the others may go on',
  async (t) => {
    const network = group('abcdef');
    network.isolate('c', 'd');
    t.ok(network.setQuorum('a', 3)?.accepted);
    network.settle();
    network.propose('a');
    network.run(3);
    t.equal(network.engine('a').commitIndex, 3);
    network.promote('c', true);
    network.run(35);
    t.hasStrict(network.member('c').promotions, [
      { refused: null, promised: ['c', 'd'], required: 5, lossPossible: true },
    ]);
    t.strictSame(
      network.engine('c').acksOf(2 as never),
      { acks: 1, required: 2 },
      'W = 1 is not enough for the first entry',
    );
    t.ok(network.propose('c')?.accepted);
    network.run(3);
    t.equal(network.engine('c').commitIndex, 1);
    // To them W is 3 and P is 4: they need neither c nor d, and lose nothing that anybody acknowledged.
    network.promote('b');
    network.run(5);
    t.matchStrict(network.member('b').promotions, [{ refused: null, required: 4, lossPossible: false }]);
    network.promote('e'); // With a ballot above the forced one.
    network.run(5);
    network.heal();
    network.run(10);
    t.equal(network.leader?.id, 'e');
    t.strictSame(network.member('c').state, network.member('e').state);
    t.strictSame(network.member('c').state.slice(0, 3), ['1@64', '2@64', '3@64']);
  },
);

t.test('rule Q4: force with promises enough loses nothing, and says so', async (t) => {
  const network = group('abcd');
  network.crash('a');
  network.promote('c', true);
  network.run(3);
  t.hasStrict(network.member('c').promotions, [{ refused: null, promised: ['b', 'c', 'd'], lossPossible: false }]);
});

t.test(
  'rule Q5: what was discarded is reported by every member that had it, exactly, with what was acknowledged',
  async (t) => {
    const network = lossy();
    network.heal();
    network.run(10);
    for (const id of 'ab') {
      t.strictSame([...network.member(id).disk.lostWrites], ['2@64', '3@64', '4@64'], id);
      t.strictSame(network.member(id).state, network.member('c').state, 'and replaced by a full sync');
      t.equal(network.engine(id).status().diverged, false);
    }
    t.strictSame([...network.member('d').disk.lostWrites], []);
  },
);

t.test('rule Q5: the tail that was never acknowledged is truncated, and reported', async (t) => {
  const network = group('abc');
  network.isolate('a');
  network.propose('a');
  network.propose('a');
  network.settle();
  network.promote('b');
  network.run(5);
  network.heal();
  network.run(5);
  t.strictSame([...network.member('a').disk.lostWrites], ['2@64', '3@64']);
  t.strictSame(network.member('a').state, ['1@64', '2@129']);
  t.equal(network.checker.lost.size, 0, 'nothing that was acknowledged');
});

t.test('rule Q5: what is in a checkpoint only is kept as a state', async (t) => {
  const network = lossy(true);
  network.heal();
  network.run(10);
  for (const id of 'ab') {
    t.ok(
      ['2@64', '3@64', '4@64'].every((key) => network.member(id).disk.lostWrites.has(key)),
      id,
    );
    t.strictSame(network.member(id).state, network.member('c').state);
  }
});

t.test('who is rebuilt after force does not count towards P until it has what the leader has', async (t) => {
  const network = lossy();
  network.heal();
  network.lost = ({ type }) => type === 'snapshotChunk';
  network.run(4);
  t.equal(network.engine('a').status().diverged, true);
  t.strictSame(network.member('a').disk.hardState, { term: 130, vote: null, commit: 4 });
  network.crash('a');
  network.restart('a');
  t.equal(network.engine('a').status().diverged, true, 'not even after a restart');
  network.promote('a');
  t.hasStrict(network.member('a').promotions, [{ refused: 'diverged' }]);
  network.crash('c');
  network.promote('d');
  network.run(35);
  t.hasStrict(network.member('d').promotions, [{ refused: 'not_enough_promises', promised: ['d'] }]);
  network.heal();
  network.restart('c');
  network.run(50);
  t.equal(network.leader?.id, undefined, 'c led last, but two of four are no P');
  network.promote('c', true);
  network.run(50);
  t.equal(network.leader?.id, 'c');
  t.matchStrict(network.member('c').promotions.at(-1), { lossPossible: true });
  t.equal(network.engine('a').status().diverged, false);
  t.strictSame(network.member('a').disk.hardState?.vote, 'c');
});

t.test('by force even one that is being rebuilt leads: it may be all that is left', async (t) => {
  const network = lossy();
  network.heal();
  network.lost = ({ type }) => type === 'snapshotChunk';
  network.run(4);
  network.crash('c');
  network.crash('d');
  network.promote('b');
  t.hasStrict(network.member('b').promotions, [{ refused: 'diverged' }]);
  network.promote('b', true);
  network.run(40);
  t.hasStrict(network.member('b').promotions.at(-1), { refused: null, promised: ['b'], lossPossible: true });
  t.strictSame(network.member('b').state.slice(0, 4), ['1@64', '2@64', '3@64', '4@64'], 'with its own history');
  network.heal();
  for (const id of 'cd') network.restart(id);
  network.run(60);
  const [first, ...others] = [...network.members.values()].map(({ state }) => state.join());
  t.ok(
    others.every((other) => other === first),
    'which is everybody’s now',
  );
  t.ok(network.member('c').disk.lostWrites.has('2@130'));
});

t.test('rule Q5: a member sends no promise that reaches its disk only with the beginning of a rebuild', async (t) => {
  const request = { type: 'promiseRequest', ask: false, wanted: true, lastTerm: 64 };
  const noop = { index: 2, term: 130, kind: 'noop', payload: Uint8Array.of(1) };
  const append = { type: 'appendRequest', prevIndex: 1, prevTerm: 64, commit: 2, entries: [noop] };
  const inOneTurn = (...messages: object[]) => {
    const engine = lossy().engine('b');
    for (const each of messages)
      engine.step({ type: 'message', message: { ...each, from: 'c', to: 'b', term: 130 } as never });
    const { afterPersist, persist } = engine.drain();
    return { vote: persist?.hardState?.vote, sent: afterPersist.map(({ type }) => type) };
  };
  t.strictSame(inOneTurn(request), { vote: 'c', sent: ['promiseResponse'] });
  t.strictSame(inOneTurn(request, append), { vote: null, sent: ['appendResponse'] });
});

t.test('a member that joins after a forced promotion reports no lost writes', async (t) => {
  const network = lossy();
  for (const id of 'cd') network.checkpoint(id);
  network.join('e');
  const engine = network.engine('e');
  const drain = engine.drain.bind(engine);
  const discarded: unknown[] = [];
  engine.drain = () => {
    const effects = drain();
    discarded.push(...effects.discarded);
    return effects;
  };
  network.isolate('c', 'd', 'e');
  for (let id = 100; id < 110; id++) {
    network.step('c', { type: 'changeMembers', id, change: { op: 'add', replica: replicaId('e') } });
    network.run(3);
  }
  t.ok(network.engine('e').isMember);
  t.strictSame(discarded, []);
});

t.test('force replaces a running unforced promotion, and nothing replaces force', async (t) => {
  const network = new Network(['a', 'b', 'c'], 1, { writeQuorum: 1 });
  network.run(6);
  network.isolate('b');
  const ids = [false, true, false, true].map((force) => network.promote('b', force));
  const outcomeOf = (id: number) => network.member('b').promotions.find((each) => each.id === id);
  network.run(200);
  t.strictSame(
    ids.map((id) => outcomeOf(id)?.refused),
    ['replaced', null, 'busy', 'busy'],
  );
});
