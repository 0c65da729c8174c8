import t from 'tap';
import { listenToKey } from '../../../../src/replica/routing/key-listeners.js';
import { FakeFeed } from '../../../fixtures/fake-feed.js';

t.test('listeners are called once per turn for their keys, and all after a gap in the feed', async (t) => {
  const feed = new FakeFeed();
  const called: string[] = [];
  const stops = ['a', 'b', 'c'].map((key) => listenToKey(feed, key, () => void called.push(key)));
  feed.put('b', 'other', 'a', 'b');
  t.strictSame(called.splice(0), ['b', 'a']);
  feed.skip();
  t.strictSame(called.splice(0), ['a', 'b', 'c'], 'a command with too many changes');
  feed.replace();
  t.strictSame(called.splice(0), ['a', 'b', 'c'], 'a snapshot');
  feed.put('c');
  t.strictSame(called, ['c']);
  for (const stop of stops) stop();
  t.equal(feed.listeners, 0);
});
