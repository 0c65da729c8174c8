import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { Gaps } from '../../../../../src/replica/streams/pubsub/gaps.js';
import { PubSub } from '../../../../../src/replica/streams/pubsub/pubsub.js';

const PEER = replicaId('n2');

for (const [what, dials, expected] of [
  ['nothing listened', [true, true, true], 0],
  ['one dial was reset', [true, false, true, false], 0],
  ['its address did not answer, where an earlier one may have run', [true, false, false, true], 1],
] as const) {
  t.test(`the first process of a peer connects after ${what}`, async (t) => {
    let reported = 0;
    const pubsub = Object.assign(new PubSub(), { onGap: () => void reported++ });
    const gaps = new Gaps({ pubsub, scheduler: { after: () => () => undefined }, peers: () => [] });
    for (const isAbsent of dials) gaps.onDialFailed(PEER, isAbsent);
    gaps.onHandshake(PEER, 7);
    t.equal(reported, expected);
  });
}

for (const followsStall of [false, true]) {
  t.test(`a peer that has sent nothing crashes ${followsStall ? 'during' : 'without'} a stall`, async (t) => {
    let reported = 0;
    const pubsub = new PubSub();
    pubsub.followsStall = () => followsStall;
    pubsub.subscribe('channel', 'c', { onDelivery: () => undefined, onGap: () => void reported++ });
    const gaps = new Gaps({ pubsub, scheduler: { after: () => () => undefined }, peers: () => [] });
    gaps.onHandshake(PEER, 7);
    gaps.onPeerDown(PEER, 'connection_lost');
    gaps.onDialFailed(PEER, true);
    gaps.onHandshake(PEER, 8);
    t.equal(reported, Number(followsStall));
  });
}
