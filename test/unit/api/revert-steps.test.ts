import t from 'tap';
import { rewindAfter } from '../../../src/api/revert-steps.js';

const CLOSE = {
  step: 'close',
  after: 0,
  owner: 'a',
  target: '/t',
  atMs: 5,
  keyspaces: ['x', 'y'],
  prefix: 'p:',
} as const;
const SUPERSEDED = { code: /^rewind_superseded$/ };
const closed = rewindAfter(null, CLOSE, 100);
const writing = rewindAfter(closed, { step: 'write', id: closed.id, abandonedMs: 110 }, 120);

t.test('each step can be repeated', async (t) => {
  t.equal(rewindAfter(closed, CLOSE, 101), closed);
  t.equal(rewindAfter(writing, { step: 'write', id: closed.id, abandonedMs: 115 }, 121), writing);
  const opened = rewindAfter(writing, { step: 'open', id: closed.id }, 130);
  t.strictSame([opened.abandonedMs, opened.endedMs], [110, 130]);
  t.equal(rewindAfter(opened, { step: 'open', id: closed.id }, 131), opened);
  t.throws(() => rewindAfter(opened, CLOSE, 132), SUPERSEDED, 'a late request closes nothing');
});

t.test(
  'a takeover fences the earlier command, also under a clock that is behind, and keeps the abandoned time',
  async (t) => {
    const taken = rewindAfter(writing, { ...CLOSE, after: closed.id, owner: 'b' }, 50);
    t.strictSame([taken.id, taken.abandonedMs], [closed.id + 1, 110]);
    t.throws(() => rewindAfter(taken, { step: 'open', id: closed.id }, 140), SUPERSEDED);
    t.throws(() => rewindAfter(writing, { ...CLOSE, owner: 'b' }, 140), SUPERSEDED, 'of two at once, one begins');
  },
);

t.test('once keys have changed, a takeover must cover them', async (t) => {
  for (const narrower of [{ keyspaces: ['x'] }, { prefix: 'p:1' }]) {
    const step = { ...CLOSE, ...narrower, after: closed.id, owner: 'b' };
    t.throws(() => rewindAfter(writing, step, 140), SUPERSEDED);
    t.hasStrict(rewindAfter(closed, step, 140), narrower);
  }
});
