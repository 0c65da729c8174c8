import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { Gaps } from '../../../../../src/replica/streams/pubsub/gaps.js';

const PEER = replicaId('n2');

for (const [what, dials, expected] of [
  ['nothing listened', [true, true, true], 0],
  ['one dial was reset', [true, false, true, false], 0],
  ['its address did not answer, where an earlier one may have run', [true, false, false, true], 1],
] as const) {
  t.test(`the first process of a peer connects after ${what}`, async (t) => {
    let reported = 0;
    const pubsub = { onGap: () => void reported++, onGapIn: () => t.fail('no channel is known') };
    const gaps = new Gaps({ pubsub, scheduler: { after: () => () => undefined }, peers: () => [] });
    for (const isAbsent of dials) gaps.onDialFailed(PEER, isAbsent);
    gaps.onHandshake(PEER, 7);
    t.equal(reported, expected);
  });
}
