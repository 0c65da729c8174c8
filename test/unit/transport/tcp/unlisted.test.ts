import { X509Certificate } from 'node:crypto';
import t from 'tap';
import { replicaId } from '../../../../src/base/brand.js';
import { silentLogger } from '../../../../src/base/logger.js';
import { createPrng } from '../../../../src/base/prng.js';
import { createTcpTransport, type TcpTransportOptions } from '../../../../src/transport/tcp/index.js';
import { sockets } from '../../../../src/transport/tcp/sockets.js';
import type { StreamNetwork } from '../../../../src/transport/tcp/streams.js';
import type { AddressExchange } from '../../../../src/transport/transport.js';
import { Recorder } from '../../../contract/recorder.js';
import { TestAuthority } from '../../../fixtures/certificates.js';
import { testDirectory } from '../../../fixtures/test-directory.js';
import { until } from '../../../fixtures/until.js';
import { at } from './harness.js';

/** Starts a transport that admits n1 and every replica that seeks it, and knows n9 as removed. */
async function start(id: string, options: Partial<TcpTransportOptions>) {
  const transport = createTcpTransport({
    self: replicaId(id),
    cluster: 'demo',
    startNumber: 1,
    listen: { host: '127.0.0.1', port: 0 },
    advertise: { host: `${id}.kv.test`, port: 1 },
    peers: [],
    logger: silentLogger,
    prng: createPrng(1),
    ...options,
  });
  const known = new Set(['n1']);
  const addresses: AddressExchange = {
    statements: () => [],
    onStatements: () => undefined,
    statedBy: () => null,
    isQuarantined: () => false,
    obstacleToAddressChange: () => null,
    declarationsRevision: () => undefined,
    isRemoved: (peer) => peer === 'n9',
    seeks: () => true,
    onSought: (by) => void known.add(by),
  };
  const recorder = Object.assign(new Recorder(), { addresses });
  recorder.verdict = (peer) => {
    if (peer === 'n9') return 'removed_replica';
    return known.has(peer) ? null : 'unknown_replica';
  };
  await transport.start(recorder);
  return transport;
}

t.test('the certificate of a replica that the topology does not list', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const outcomeOf = async (id: string, ...subject: Parameters<TestAuthority['issue']>): Promise<string | undefined> => {
    const certificate = new X509Certificate(authority.issue(...subject).cert);
    const network: StreamNetwork = {
      connect: (to) => sockets.connect(to),
      listen: (address, handlers) =>
        sockets.listen(address, {
          ...handlers,
          onAccepted: (stream) => handlers.onAccepted(Object.assign(stream, { certificate })),
        }),
    };
    const n1 = replicaId('n1');
    const empty = await start(n1, { network });
    const member = await start(id, { peers: [at(empty.address?.port ?? 0, n1)] });
    const outcome = (): string | undefined =>
      member.isUp(n1) ? 'accepted' : Object.keys(member.status()[0]?.closedBy ?? {})[0];
    await until('an answer', () => outcome() !== undefined);
    const result = outcome();
    await member.close();
    await empty.close();
    return result;
  };
  t.equal(await outcomeOf('n4', 'n4'), 'accepted');
  t.equal(await outcomeOf('n4', 'shared', { hosts: ['*.kv.test'] }), 'accepted');
  t.equal(await outcomeOf('n4', 'n4', { purpose: 'client' }), 'wrong_certificate');
  t.equal(await outcomeOf('n4', 'host', { hosts: ['n4.kv.test'] }), 'wrong_certificate');
  t.equal(await outcomeOf('n9', 'host', { hosts: ['n9.kv.test'] }), 'removed_replica');
});
