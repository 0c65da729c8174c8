import t from 'tap';
import { WatchVerifier, type Event } from '../../../../../src/lab/sim/clients/watching/verifier.js';

function event(revision: number, lists: Readonly<Record<string, string>>): Event {
  return { revision, lists: new Map(Object.entries(lists)) };
}

function follower(first: Event | null = null): WatchVerifier {
  return new WatchVerifier('w', ['x', 'y'], first);
}

t.test('each change comes once and in order, with all that its transaction has changed', async (t) => {
  const watching = follower();
  watching.take(event(3, { x: 'a;b;' }));
  watching.take(event(5, { x: 'a;b;c;', y: 'c;' }));
  t.throws(() => watching.take(event(5, { x: 'a;b;c;d;' })), /revision 5 comes after 5/);
  t.throws(() => watching.take(event(7, { x: 'a;b;c;d;e;' })), /x was a;b;c;, and is/, 'd was left out');
  t.throws(() => follower().take(event(3, { x: 'a;', y: 'b;' })), /mixes several transactions/);
  t.throws(() => follower(event(3, { x: 'a;' })).take(event(4, { x: 'a;b;' })), /instead of 3/);
});

t.test('what was changed since the watch began is missing nowhere', async (t) => {
  const later = { client: 'c', mark: 'b;', call: 7, return: 8, writes: ['x'], reads: new Map<string, string>() };
  const watching = follower();
  watching.begunAt = 5;
  t.throws(() => watching.check(new Map([['x', 'a;b;']]), [later]), /x was changed by b/, 'no event came');
  watching.check(new Map([['x', 'a;b;']]), [{ ...later, call: 4 }]);
  watching.take(event(3, { x: 'a;b;' }));
  watching.check(new Map([['x', 'a;b;']]), [later]);
  t.throws(() => watching.check(new Map([['x', 'a;b;c;']]), [later]), /x ends as a;b;c;/);
  t.throws(() => watching.check(new Map([['x', 'a;']]), [later]), /x ends as a;,/, 'b was acknowledged');
  watching.check(new Map([['x', 'a;']]), [{ ...later, return: null }]);
});
