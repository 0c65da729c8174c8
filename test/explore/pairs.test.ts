/** All pairs of events in the gate, and an evenly spaced sample of them in CI. */
import t from 'tap';
import { effort } from '../fixtures/effort.js';
import { explore, isFailure, replayCommand } from './explore.js';
import { sequencesOf } from './sequences.js';

/** A prime, so that the sample does not keep step with the list of events. */
const STRIDE = effort(97, 1);

t.setTimeout(0);

t.test('pairs of events violate no invariant', async (t) => {
  const sequences = sequencesOf(2).filter((_, at) => at % STRIDE === 0);
  let cutShort = 0;
  for (const sequence of sequences) {
    const verdict = await explore(sequence);
    if (verdict.outcome === 'cut-short') cutShort++;
    t.equal(isFailure(verdict) ? `${verdict.outcome}: ${verdict.detail}` : null, null, replayCommand(sequence));
  }
  t.ok(cutShort < sequences.length / 10, `${cutShort} of ${sequences.length} sequences end at a refused event`);
});
