import t, { type Test } from 'tap';
import type { ReplicaId } from '../../../../src/base/brand.js';
import { createPrng } from '../../../../src/base/prng.js';
import { DEFAULT_TIMINGS } from '../../../../src/transport/tcp/index.js';
import type { ByteStream } from '../../../../src/transport/tcp/streams.js';
import { Tunnels } from '../../../../src/transport/tcp/tunnels.js';
import type { Transport } from '../../../../src/transport/transport.js';
import { decodeFrame } from '../../../../src/wire/codec.js';
import { FRAME_HEADER_BYTES } from '../../../../src/wire/protocol.js';
import type { TunnelSegment } from '../../../../src/wire/tunnel.js';
import { Recorder } from '../../../contract/recorder.js';
import { memoryAddress, MemoryNetwork } from '../../../fixtures/memory-network.js';
import { virtualTime } from '../../../fixtures/replica/test-time.js';
import { chunk, heartbeat, N1, N2 } from './harness.js';

const N3 = 'n3' as ReplicaId;
const N4 = 'n4' as ReplicaId;

/** Connected transports with the production timings, on virtual time. */
async function meshOf(test: Test, ids = [N1, N2, N3]) {
  const time = virtualTime();
  const network = new MemoryNetwork(undefined, time);
  const transports = new Map<ReplicaId, Transport>();
  const recorders = new Map(ids.map((id) => [id, new Recorder()]));
  const links = (id: ReplicaId) => transports.get(id) as Transport;
  const seen = (id: ReplicaId) => recorders.get(id) as Recorder;
  const sleep = (ms: number) => new Promise<void>((resolve) => time.scheduler.after(ms, resolve));
  const start = async (self: ReplicaId) => {
    const addresses = { listen: memoryAddress(self), peers: ids.map(memoryAddress) };
    transports.set(self, network.links(self, { self, cluster: 'c', timings: DEFAULT_TIMINGS, ...addresses }));
    await links(self).start(seen(self));
    await sleep(370); // The replicas tick at different times.
  };
  /** `direct`, `down`, or the replica in the middle. */
  const path = (from: ReplicaId, to: ReplicaId) => {
    const link = links(from)
      .status()
      .find(({ peer }) => peer === to);
    return link?.connected === true ? (link.via ?? 'direct') : 'down';
  };
  test.teardown(async () => void (await Promise.all(ids.map((id) => links(id).close()))));
  // Virtual time skips to the next timer, also while a segment is between two hops.
  test.teardown(time.scheduler.every(10, () => undefined));
  for (const id of ids) await start(id);
  await sleep(1000);
  for (const recorder of recorders.values()) recorder.links.length = 0;
  const rounds = (at: ReplicaId) =>
    seen(at).envelopes.flatMap(({ message }) => (message.type === 'heartbeat' ? message.readRound : []));
  return { network, time, links, seen, sleep, start, rounds, paths: () => [path(N1, N3), path(N3, N1)] };
}

const FAULTS: Record<string, (network: MemoryNetwork) => void> = {
  refused: (network) => network.cut(N1, N3),
  'silent in one direction': (network) => network.drop(N1, N3),
  silent: (network) => {
    network.drop(N1, N3);
    network.drop(N3, N1);
  },
};

for (const [name, fault] of Object.entries(FAULTS)) {
  t.test(`a link that is ${name} moves into a tunnel, and back without losing a message`, async (t) => {
    const { links, network, paths, rounds, seen, sleep, time } = await meshOf(t);
    fault(network);
    await sleep(3600);
    t.strictSame(paths(), [N2, N2]);
    const sent: number[] = [];
    const stop = time.scheduler.every(20, () => sendBoth());
    const sendBoth = () => {
      sent.push(sent.length + 1);
      links(N1).send(N3, [heartbeat(N1, N3, sent.length)]);
      links(N3).send(N1, [heartbeat(N3, N1, sent.length)]);
    };
    await sleep(12_000);
    t.strictSame(paths(), [N2, N2]);
    // The replica in the middle lags, so that the direct connection overtakes the tunnel.
    network.heal(N1, N3);
    let isPaused = false;
    const stopPauses = time.scheduler.every(170, () => network.pause(N2, (isPaused = !isPaused)));
    await sleep(8000);
    stopPauses();
    network.pause(N2, false);
    stop();
    await sleep(100);
    t.strictSame(paths(), ['direct', 'direct']);
    t.strictSame([rounds(N1), rounds(N3)], [sent, sent]);
    t.strictSame(
      [N1, N2, N3].map((id) => seen(id).links),
      [['down n3', 'up n3'], [], ['down n1', 'up n1']],
    );
  });
}

t.test('a tunnel carries a message of several segments', async (t) => {
  const { links, network, seen, sleep } = await meshOf(t);
  network.cut(N1, N3);
  await sleep(4000);
  const prng = createPrng(1);
  const data = Buffer.from(Uint32Array.from({ length: 700_000 }, () => prng.uint32()).buffer);
  t.equal(links(N1).send(N3, [chunk(N1, N3, data)]), true);
  await seen(N3).until(() => seen(N3).envelopes.length > 0);
  const message = seen(N3).envelopes[0]?.message;
  t.equal(message?.type === 'snapshotChunk' && data.equals(message.data), true);
});

t.test('a peer that pauses or restarts keeps a direct link', async (t) => {
  const { links, network, paths, seen, sleep, start } = await meshOf(t);
  for (let pauseMs = 1500; pauseMs < 4000; pauseMs += 230) {
    network.pause(N3, true);
    await sleep(pauseMs);
    network.pause(N3, false);
    await sleep(2500);
  }
  t.strictSame(seen(N1).links, []);
  await links(N3).close();
  await sleep(10_000);
  t.strictSame(paths(), ['down', 'down']);
  await start(N3);
  await sleep(5000);
  t.strictSame([paths(), seen(N1).links].flat(), ['direct', 'direct', 'down n3', 'up n3']);
});

t.test('a tunnel moves to another replica when the one in its middle ends or hangs', async (t) => {
  for (const isHung of [false, true]) {
    const { links, network, paths, sleep } = await meshOf(t, [N1, N2, N3, N4]);
    network.cut(N1, N3);
    await sleep(4000);
    const middle = paths()[0] as ReplicaId;
    if (isHung) network.pause(middle, true);
    else await links(middle).close();
    await sleep(4000);
    const other = middle === N2 ? N4 : N2;
    t.strictSame(paths(), [other, other]);
  }
});

t.test('a peer that restarts behind a broken link is reached again', async (t) => {
  const { links, network, paths, sleep, start } = await meshOf(t);
  network.cut(N1, N3);
  await sleep(4000);
  await links(N3).close();
  await sleep(1100);
  t.strictSame(paths(), ['down', 'down']);
  await start(N3);
  await sleep(3600);
  t.strictSame(paths(), [N2, N2]);
});

t.test('a path that passes only handshakes is tried ever more rarely', async (t) => {
  const { links, network, seen, sleep, time } = await meshOf(t);
  network.drop(N1, N3, 1000);
  t.teardown(time.scheduler.every(500, () => links(N1).send(N3, [chunk(N1, N3, new Uint8Array(2000))])));
  await sleep(120_000);
  t.strictSame(seen(N1).links, ['down n3', 'up n3', 'down n3', 'up n3', 'down n3', 'up n3']);
});

t.test('a tunnel admits nobody whom the peer refuses', async (t) => {
  const { links, network, paths, seen, sleep } = await meshOf(t);
  seen(N3).verdict = (peer) => (peer === N1 ? 'removed_replica' : null);
  network.cut(N1, N3);
  await sleep(10_000);
  t.strictSame([paths(), links(N1).isUp(N2)], [['down', 'down'], true]);
  t.strictSame([...new Set(seen(N1).refusals.map(({ by, code }) => `${by}: ${code}`))], ['n3: removed_replica']);
});

/** The tunnels of n2, with what they send and accept. */
function tunnelsOfN2(encrypted: readonly ReplicaId[] = [], quarantined: ReplicaId | null = null) {
  const sent: string[] = [];
  const events: string[] = [];
  const onAccepted = (stream: ByteStream) =>
    stream.attach({
      onConnected: () => void events.push('connected'),
      onData: (data) => void events.push(data.toString()),
      onEnd: () => void events.push('end'),
      onClosed: (error) => void events.push(String(error?.message)),
    });
  const tunnels = new Tunnels({
    prng: createPrng(1),
    scheduler: virtualTime().scheduler,
    peers: () => [N1, N3],
    carrierTo: (to) => ({
      isEncrypted: encrypted.includes(to),
      sentBytes: 0,
      queuedBytes: 0,
      sendFrame(frame) {
        const { segment } = decodeFrame(frame.subarray(FRAME_HEADER_BYTES), { from: N2, to });
        sent.push(`${segment?.kind} to ${to} about ${segment?.peer}`);
        return true;
      },
    }),
    isQuarantined: (peer) => peer === quarantined,
    onAccepted,
    onProbe: () => void events.push('probe'),
    onProbeReply: () => void events.push('reply'),
  });
  const receive = (fields: Partial<TunnelSegment>, text = '') => {
    const segment = { kind: 'data', peer: N3, isForwarded: true, tunnel: 7, offset: 0, ...fields } as const;
    tunnels.onSegment(N1, { ...segment, data: Buffer.from(text) }, encrypted.includes(N1));
  };
  return { events, receive, sent, tunnels };
}

t.test('a gap in the data resets a tunnel, and a duplicate is ignored', async (t) => {
  const { events, receive, sent } = tunnelsOfN2();
  receive({ kind: 'open' });
  receive({}, 'ab');
  receive({}, 'ab');
  receive({ offset: 4 }, 'ef');
  receive({ offset: 2 }, 'cd');
  t.strictSame(events, ['ab', 'the tunnel through n1 has lost data']);
  t.strictSame(sent, ['reset to n1 about n3', 'reset to n1 about n3']);
});

t.test('segments of an unknown replica open nothing', async (t) => {
  const { events, receive, sent } = tunnelsOfN2();
  for (const peer of [N1, N2, N4]) for (const kind of ['probe', 'open', 'data'] as const) receive({ kind, peer }, 'x');
  t.strictSame([events, sent], [[], []]);
});

t.test('a quarantined replica is the middle of no tunnel', async (t) => {
  const { events, receive, sent, tunnels } = tunnelsOfN2([], N1);
  for (const kind of ['probe', 'open', 'data'] as const) receive({ kind }, 'x');
  tunnels.probe(N3);
  t.strictSame([events, sent], [[], []]);
});

t.test('no segment is forwarded between an encrypted and a plaintext link', async (t) => {
  const sentWith = (encrypted: readonly ReplicaId[]) => {
    const { receive, sent } = tunnelsOfN2(encrypted);
    receive({ isForwarded: false }, 'x');
    return sent;
  };
  t.strictSame([[], [N1, N3], [N1], [N3]].flatMap(sentWith), [
    'data to n3 about n1',
    'data to n3 about n1',
    'reset to n1 about n3',
    'reset to n1 about n3',
  ]);
});
