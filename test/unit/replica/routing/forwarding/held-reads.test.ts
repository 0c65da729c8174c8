import t from 'tap';
import { decodeAnswer } from '../../../../../src/replica/routing/forwarding/answer.js';
import { ForwardedRequests } from '../../../../../src/replica/routing/forwarding/receiver.js';
import { encodeRequest } from '../../../../../src/replica/routing/forwarding/request.js';
import { SUPPLY_CALL } from '../../../../../src/replica/routing/supply.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { connectTo } from '../../../../fixtures/virtual-redis.js';

t.test('a held read is refused if its partition has moved away when the key changes', async (t) => {
  const cluster = await VirtualCluster.start(t, { topology: { replicas: 1 } });
  const node = cluster.node('n1');
  const answers: string[] = [];
  let hasMoved = false;
  const requests = new ForwardedRequests({
    ...cluster.time,
    self: node.id,
    requestTimeoutMs: 5000,
    ownGroup: () => (hasMoved ? null : node.keyspace),
    holders: () => [],
    publish: () => undefined,
    send: (_group, { body }) => {
      const answer = decodeAnswer(body);
      answers.push(answer.kind === 'error' ? answer.error.code : answer.kind);
    },
  });
  const call = { name: SUPPLY_CALL, args: ['blpop', 'jobs', '0'].map((word) => Buffer.from(word)) };
  const body = encodeRequest({ kind: 'read', consistency: 'stale', options: { call, keys: ['jobs'], holds: true } });
  requests.onRequest(cluster.group, { type: 'clientRequest', from: node.id, to: node.id, id: 1, body });
  await cluster.sleep(100);
  t.strictSame(answers, []);
  hasMoved = true;
  connectTo(node).send('RPUSH jobs a');
  await cluster.until('the answer', () => answers.length > 0);
  t.strictSame(answers, ['not_member']);
});
