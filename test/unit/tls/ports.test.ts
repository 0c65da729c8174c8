import { connect, type Socket } from 'node:net';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';
import t from 'tap';
import { CURRENT_RELEASE, PROTOCOL_VERSIONS } from '../../../src/base/releases.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { FrameDecoder } from '../../../src/wire/frame-decoder.js';
import { decodeAnswer, encodeHello } from '../../../src/wire/handshake.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { expired, TestAuthority } from '../../fixtures/certificates.js';
import { rowsOf } from '../../fixtures/security-table.js';
import { testDirectory } from '../../fixtures/test-directory.js';

/** Sends `request`, and gives what comes until `isWhole` or the end of the connection; null: it was closed without a byte. */
async function ask(
  port: number,
  tls: ConnectionOptions | null,
  request: string | Buffer,
  isWhole: (answer: Buffer) => boolean,
): Promise<Buffer | null> {
  const at = { host: '127.0.0.1', port };
  const socket: Socket = tls === null ? connect(at) : connectTls({ ...at, ...tls });
  let answer = Buffer.alloc(0);
  await new Promise<void>((resolve) => {
    socket.on('error', () => undefined); // A refused handshake: the connection closes.
    socket.on('close', () => resolve());
    socket.on('data', (chunk: Buffer) => {
      answer = Buffer.concat([answer, chunk]);
      if (isWhole(answer)) socket.destroy();
    });
    socket.once(tls === null ? 'connect' : 'secureConnect', () => socket.write(request));
  });
  return answer.length === 0 ? null : answer;
}

t.test('each port treats each client as docs/security.md says', async (t) => {
  const folder = testDirectory(t);
  const authority = new TestAuthority(folder);
  const stranger = new TestAuthority(folder, 'other');
  const [peer = 0, http = 0, redis = 0, other = 0] = await portsBelowEphemeral(4);
  const replicas = [
    { id: 'n1', peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}`, redis: `127.0.0.1:${redis}` },
    { id: 'n2', peer: `127.0.0.1:${other}` },
    { id: 'n3', peer: '127.0.0.2:1', joining: true },
  ];
  const tls = { ...authority.files('n1'), clients: 'required' };
  const text = JSON.stringify({ cluster: 'shop', memory: true, local: ['n1'], replicas, tls });
  await using _cluster = await createCluster({ topology: loadTopology({ text }).topology });

  const ca = authority.pem;
  const clients: Readonly<Record<string, ConnectionOptions | null>> = {
    'without TLS': null,
    'without a certificate': { ca },
    'with one of another authority': { ca, ...stranger.issue('n2') },
    'with one that has expired': { ca, ...authority.issue('n2', expired()) },
    'with one of a client': { ca, ...authority.issue('n2', { purpose: 'client', hosts: [] }) },
    'with that of another replica': { ca, ...authority.issue('n3') },
    'with that of the replica': { ca, ...authority.issue('n2') },
    'with TLS 1.1': { ca, ...authority.issue('n2'), minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1' },
  };

  const askHttp = async (client: ConnectionOptions | null): Promise<string> => {
    const answer = await ask(http, client, 'GET /health HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n', () => false);
    const [head = '', body = ''] = answer?.toString().split('\r\n\r\n') ?? [];
    if (answer === null) return 'closed';
    return head.startsWith('HTTP/1.1 200') ? 'served' : `403: ${(JSON.parse(body) as { detail: string }).detail}`;
  };
  const askRedis = async (client: ConnectionOptions | null): Promise<string> => {
    const answer = await ask(redis, client, 'PING\r\n', (bytes) => bytes.includes('\r\n'));
    return answer?.toString().trim().replace('+PONG', 'served') ?? 'closed';
  };
  const askPeer = async (client: ConnectionOptions | null): Promise<string> => {
    const nonce = Buffer.alloc(16, 7);
    const names = {
      cluster: 'shop',
      from: 'n2',
      to: 'n1',
      folder: null,
      levels: { current: 0, supported: CURRENT_RELEASE.level },
    };
    const hello = encodeHello({ ...names, versions: PROTOCOL_VERSIONS, startNumber: 1, nonce });
    let found = 'closed';
    await ask(peer, client, hello, (bytes) => {
      const decoder = new FrameDecoder();
      decoder.feed(bytes);
      const body = decoder.next();
      if (body === null) return false;
      const answer = decodeAnswer(body, nonce);
      found = answer.outcome === 'refused' ? answer.code : 'connected';
      return true;
    });
    return found;
  };

  const rows = rowsOf('### Certificate checks by port');
  t.strictSame(new Set(rows.map(({ client }) => client)), new Set(Object.keys(clients)), 'a row for each of them');
  for (const row of rows) {
    const { client = '', HTTP, Redis, peer: link } = row;
    const given = clients[client] ?? null;
    t.equal(await askHttp(given), HTTP, `HTTP ${client}`);
    t.equal(await askRedis(given), Redis, `Redis ${client}`);
    t.equal(await askPeer(given), link, `peer ${client}`);
  }
});
