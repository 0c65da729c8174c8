import t from 'tap';
import type { Logger } from '../../../src/base/logger.js';
import { silentLogger } from '../../../src/base/logger.js';
import type { TlsPortConfig } from '../../../src/config/topology.js';
import { Credentials } from '../../../src/tls/credentials.js';
import { createTlsNetwork } from '../../../src/transport/tcp/tls-sockets.js';
import type { StreamNetwork } from '../../../src/transport/tcp/streams.js';
import { TestAuthority } from '../../fixtures/certificates.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { until } from '../../fixtures/until.js';
import { at, heartbeat, N1, N2, node, type Node } from '../transport/tcp/harness.js';

/** Handshakes take longer than in the other tests of links. */
const timings = { handshakeTimeoutMs: 5000, silenceTimeoutMs: 5000, frameDeadlineMs: 5000 };

async function network(
  authority: TestAuthority,
  name: string,
  accept: TlsPortConfig['accept'] = 'tls',
  logger: Logger = silentLogger,
): Promise<StreamNetwork> {
  const config = { ...authority.files(name), clients: 'required', minVersion: 'TLSv1.2', accept } as const;
  return createTlsNetwork(await Credentials.open('peer', config), logger);
}

/** `a` dials `b`. */
function link(a: Node, b: Node): void {
  a.transport.setPeers([at(b.port, N2)]);
  b.transport.setPeers([at(a.port, N1)]);
}

t.test('replicas refuse the certificate of another one, and say so', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const a = await node(t, N1, { network: await network(authority, 'n1'), timings });
  // It shows what was issued for n3.
  const b = await node(t, N2, { network: await network(authority, 'n3'), timings });
  a.transport.setPeers([at(b.port, N2), { ...at(1, N2), id: 'n3' as typeof N2 }]);
  b.transport.setPeers([at(a.port, N1)]);
  const closed = (one: Node): number => one.transport.status()[0]?.closedBy['wrong_certificate'] ?? 0;
  await until('both have noticed', () => closed(a) > 0 && closed(b) > 0);
  t.matchStrict(a.transport.status()[0]?.lastError, /the certificate is that of replica n3, not of n2/);
  t.matchStrict(b.transport.status()[0]?.lastError, /n1 refuses n2: the certificate is that of replica n3/);
  t.notOk(a.transport.isUp(N2) || b.transport.isUp(N1));
});

t.test('a cluster moves to TLS replica by replica', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const plain = await node(t, N1, { timings });
  const events: string[] = [];
  const logger = { ...silentLogger, warn: (event: string) => void events.push(event) };
  const both = await node(t, N2, { network: await network(authority, 'n2', 'both', logger), timings });
  plain.transport.setPeers([at(both.port, N2)]);
  both.transport.setPeers([at(plain.port, N1)]);
  await until('the first replica has moved', () => plain.transport.isUp(N2) && both.transport.isUp(N1));
  t.ok(events.includes('peer_not_encrypted'), 'its log says that a link is not encrypted');
  t.equal(both.transport.status()[0]?.encrypted, undefined);
  await plain.transport.close();

  const moved = await node(t, N1, { network: await network(authority, 'n1'), timings, startNumber: 11 });
  link(moved, both);
  await until('the second one has', () => moved.transport.isUp(N2) && both.transport.isUp(N1));
  t.equal(both.transport.status()[0]?.encrypted, true);
  t.equal(moved.transport.status()[0]?.encrypted, true);
});

t.test('a replica that wants TLS never talks without it', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const plain = await node(t, N1, { timings });
  const strict = await node(t, N2, { network: await network(authority, 'n2'), timings });
  plain.transport.setPeers([at(strict.port, N2)]);
  strict.transport.setPeers([at(plain.port, N1)]);
  const attempts = (): number => Object.values(strict.transport.status()[0]?.closedBy ?? {}).reduce((a, b) => a + b, 0);
  await until(
    'it has tried several times',
    () => attempts() > 3 && strict.transport.unidentified()['wrong_certificate'] !== undefined,
  );
  t.notOk(strict.transport.isUp(N1) || plain.transport.isUp(N2));
});

t.test('the keep-alives of a blocked replica arrive for many groups, and end with the block', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  // No periodic pong may end the repetition.
  const rarePings = { ...timings, pingIntervalMs: 3_600_000 };
  const a = await node(t, N1, { network: await network(authority, 'n1'), timings: rarePings });
  const b = await node(t, N2, { network: await network(authority, 'n2'), timings: rarePings });
  link(a, b);
  await until('both links are up', () => a.transport.isUp(N2) && b.transport.isUp(N1));
  const keepAlives = Array.from({ length: 1000 }, () => heartbeat(N1, N2, 0));
  a.transport.reportBlocked?.(N2, { blockedMs: 50, intervalMs: 1, repeatMs: 3_600_000 }, keepAlives);
  await b.recorder.until(() => b.recorder.frames.length > 0 || b.recorder.downReasons.length > 0);
  t.equal(b.recorder.frames[0]?.envelopes.length, keepAlives.length);
  const counts: number[] = [];
  await until(
    'the repetition has ended',
    () => counts.push(b.recorder.frames.length) > 10 && counts.at(-10) === counts.at(-1),
  );
  t.strictSame(b.recorder.links, ['up n1']);
});

t.test('two replicas that cannot dial each other talk through a third, encrypted on both hops', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const N3 = 'n3' as typeof N2;
  const start = async (id: typeof N2) =>
    node(t, id, {
      network: await network(authority, id),
      timings: { ...timings, pingIntervalMs: 20, probeAfterMs: 40 },
    });
  const [a, b, c] = [await start(N1), await start(N2), await start(N3)];
  b.transport.setPeers([at(a.port, N1), at(c.port, N3)]);
  a.transport.setPeers([at(1, N3), at(b.port, N2)]);
  c.transport.setPeers([at(1, N1), at(b.port, N2)]);
  await until('a message has arrived', () => {
    a.transport.send(N3, [heartbeat(N1, N3, 1)]);
    return c.recorder.envelopes.length > 0 && a.transport.isUp(N3);
  });
  t.hasStrict(a.transport.status()[0], { peer: N3, connected: true, via: N2, encrypted: true });
});
