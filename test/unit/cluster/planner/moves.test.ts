import t from 'tap';
import { movesBetween } from '../../../../src/cluster/planner/moves.js';
import { id, placed } from './cluster.js';

const candidates = placed({ eu: { a: 2, b: 2 }, us: { a: 2 } });

t.test('a copy goes to the same rack, else to the same region, else anywhere', (t) => {
  const before = [['eu-a1', 'eu-b1', 'us-a1'].map(id), ['eu-a1', 'gone'].map(id)];
  const after = [['us-a2', 'eu-b2', 'eu-a2'].map(id), ['eu-b1', 'us-a1'].map(id)];
  t.strictSame(movesBetween(before, after, candidates), [
    { partition: 0, from: 'eu-a1', to: 'eu-a2' },
    { partition: 0, from: 'eu-b1', to: 'eu-b2' },
    { partition: 0, from: 'us-a1', to: 'us-a2' },
    { partition: 1, from: 'eu-a1', to: 'eu-b1' },
    { partition: 1, from: 'gone', to: 'us-a1' },
  ]);
  t.end();
});

t.test('an additional copy does not take the place of a move within a region', (t) => {
  t.strictSame(movesBetween([[id('us-a1')]], [['eu-a1', 'us-a2'].map(id)], candidates), [
    { partition: 0, from: 'us-a1', to: 'us-a2' },
    { partition: 0, from: null, to: 'eu-a1' },
  ]);
  t.end();
});
