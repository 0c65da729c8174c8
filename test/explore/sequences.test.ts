import t from 'tap';
import { EVENTS } from './events.js';
import { parseSequence, sequencesOf } from './sequences.js';

t.test('the triples are distinct, can be replayed, and contain every event', async (t) => {
  const triples = sequencesOf(3);
  t.equal(new Set(triples).size, triples.length);
  const used = new Set(triples.flatMap((triple) => parseSequence(triple).past));
  t.strictSame(
    Object.keys(EVENTS).filter((name) => !used.has(name)),
    [],
  );
});

t.test('a change that is advanced to a stage counts as one event', async (t) => {
  t.ok(sequencesOf(2).includes('mixed begin-add advance advance wipe:n4'));
});

t.test('a sequence that cannot run is refused with the reason', async (t) => {
  t.throws(() => parseSequence('stop:n1 reboot'), /^There is no event reboot\./);
  t.throws(() => parseSequence('remove:n3 wipe:n3'), /^wipe:n3 makes no sense after: mixed remove:n3$/);
  t.throws(() => parseSequence('leaderless add'), /^add makes no sense after: leaderless$/);
});
