import assert from 'node:assert/strict';
import t from 'tap';
import type { ReplicaId } from '../../../../../src/base/brand.js';
import { nextTurn } from '../../../../../src/base/timers.js';
import type { Forwarder } from '../../../../../src/replica/routing/forwarding/forwarder.js';
import { answerIdleTime, IdleTimes } from '../../../../../src/replica/routing/forwarding/idle-times.js';
import { decodeRequest } from '../../../../../src/replica/routing/forwarding/request.js';

function askingPeers(...peers: string[]): { readonly times: IdleTimes; readonly asked: string[] } {
  const asked: string[] = [];
  const askOne: Forwarder['askOne'] = (_group, peer, body, end) => {
    const request = decodeRequest(body);
    const call = (request.kind === 'read' ? request.options.call : undefined) ?? assert.fail('no call');
    asked.push(`${peer} ${call.args.length - 1}`);
    if (peer === 'silent') return end('late');
    end({
      kind: 'result',
      result: answerIdleTime(call, (keyspace, hash) => (keyspace === 'known' ? 10 * hash : undefined)),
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

t.test('a peer that does not answer may have used every key', async () => {
  assert.equal(await askingPeers('new', 'silent').times.ask('known', 7), 0);
});
