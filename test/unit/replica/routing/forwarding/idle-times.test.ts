import assert from 'node:assert/strict';
import t from 'tap';
import type { ReplicaId } from '../../../../../src/base/brand.js';
import { nextTurn } from '../../../../../src/base/timers.js';
import type { Forwarder } from '../../../../../src/replica/routing/forwarding/forwarder.js';
import { answerIdleTime, IdleTimes } from '../../../../../src/replica/routing/forwarding/idle-times.js';
import { decodeRequest } from '../../../../../src/replica/routing/forwarding/request.js';

/** The peer `old` answers as release 0.9 does, and has used the odd hashes. */
function askingPeers(...peers: string[]): { readonly times: IdleTimes; readonly asked: string[] } {
  const asked: string[] = [];
  const askOne: Forwarder['askOne'] = (_group, peer, body, end) => {
    const request = decodeRequest(body);
    const call = (request.kind === 'read' ? request.options.call : undefined) ?? assert.fail('no call');
    asked.push(`${peer} ${call.args.length - 1}`);
    const isOld = peer === 'old';
    const result = answerIdleTime(call, (keyspace, hash) => {
      if (keyspace !== 'known') return undefined;
      return isOld && hash % 2 === 1 ? 0 : 10 * hash;
    });
    end({
      kind: 'result',
      result: isOld && call.args.length !== 2 ? { ...result, replies: [null] } : result,
    });
  };
  return { times: new IdleTimes({ askOne }, () => peers as ReplicaId[], nextTurn), asked };
}

t.test('the questions of one turn share bounded requests per keyspace', async () => {
  const { asked, times } = askingPeers('new');
  const hashes = Array.from({ length: 300 }, (_, at) => at);
  const answers = await Promise.all([...hashes.map((hash) => times.ask('known', hash)), times.ask('other', 1)]);
  assert.deepEqual(answers, [...hashes.map((hash) => 10 * hash), Infinity]);
  assert.equal(await times.ask('known', 7), 70);
  assert.deepEqual(asked, ['new 256', 'new 44', 'new 1', 'new 1']);
});

t.test('a peer of release 0.9 is asked about one key at a time', async () => {
  const { times } = askingPeers('new', 'old');
  assert.deepEqual(await Promise.all([1, 2, 3].map((hash) => times.ask('known', hash))), [0, 20, 0]);
});
