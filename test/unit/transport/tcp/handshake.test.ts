import t from 'tap';
import type { ReplicaId } from '../../../../src/base/brand.js';
import { encodeFrames } from '../../../../src/wire/codec.js';
import type { HelloAnswer } from '../../../../src/wire/handshake.js';
import { exactly } from '../../../fixtures/patterns.js';
import { until } from '../../../fixtures/until.js';
import { ACCEPTED, at, FAST, heartbeat, N1, N2, node, rawListener, RawPeer } from './harness.js';

t.test('who is refused, and how both sides know', async (t) => {
  const cases: [string, object, object][] = [
    ['wrong_cluster', { cluster: 'other' }, {}],
    ['wrong_version', { versions: { min: 98, max: 99 } }, {}],
    ['wrong_version', { versions: { min: 1, max: 2 } }, {}],
    ['unknown_replica', {}, { self: 'n7' as ReplicaId }],
    ['wrong_recipient', {}, { peers: [{ id: 'n8' as ReplicaId, port: 0 }] }],
  ];
  for (const [code, options, dialler] of cases) {
    const a = await node(t, N1, { peers: [at(1, N2)] });
    const { self, peers } = { self: N2, peers: [{ id: N1, port: 0 }], ...dialler };
    const b = await node(t, self, { ...options, peers: peers.map(({ id }) => at(a.port, id)) });
    const target = (peers[0]?.id ?? N1) as string;
    await until(code, () => (b.transport.status()[0]?.closedBy[code] ?? 0) > 0);
    t.notOk(b.transport.isUp(target as ReplicaId));
    t.strictSame(b.recorder.links, [], 'not counted as a peer');
    const closed = b.log.find(({ event }) => event === 'peer_connection_closed');
    t.matchStrict(
      closed?.fields,
      { peer: exactly(target), reason: exactly(code), detail: /n1/, self: exactly(self) },
      `${code}: the dialler logs both ids`,
    );
    const said = a.log.find(({ event }) => event === 'peer_refused');
    t.matchStrict(
      said?.fields,
      { reason: exactly(code), from: exactly(self), to: exactly(target), detail: /n1/ },
      'and so does the acceptor',
    );
    const counted = code === 'unknown_replica' ? a.transport.unidentified() : a.transport.status()[0]?.closedBy;
    t.ok((counted?.[code] ?? 0) > 0, 'counted there too');
    await b.transport.close();
    await a.transport.close();
  }
});

t.test('after a refusal that only an operator can end, the dialler waits', async (t) => {
  const refused = { outcome: 'refused', text: 'no', from: 'n2', cluster: 'x', versions: { min: 1, max: 1 } } as const;
  const lasting = await rawListener(t, { ...refused, code: 'wrong_cluster' });
  const passing = await rawListener(t, { ...refused, code: 'duplicate_replica' });
  const n3 = 'n3' as ReplicaId;
  await node(t, N1, { peers: [at(lasting.port, N2), at(passing.port, n3)] });
  await until('the other one is dialled often', () => passing.hellos.length >= 5);
  t.equal(lasting.hellos.length, 1, 'no sooner than refusedRetryMs');
  await until('tried again', () => lasting.hellos.length === 2);
});

t.test('a replica whose id or disk is not welcome waits as long, and comes at once when it is called', async (t) => {
  const a = await node(t, N1, { folder: 'A' });
  for (const code of ['unknown_replica', 'removed_replica', 'foreign_folder'] as const) {
    const timings = { ...FAST, refusedRetryMs: 60_000 };
    a.recorder.verdict = () => code;
    const b = await node(t, N2, { peers: [at(a.port, N1)], folder: 'B', timings });
    await b.recorder.until(() => b.recorder.refusals.length === 1);
    t.matchStrict(b.recorder.refusals[0], { by: exactly('n1'), code: exactly(code), text: /replica n1 .*replica n2/ });
    t.hasStrict(b.log.find(({ event }) => event === 'peer_connection_closed')?.fields, { peer: 'n1', reason: code });
    t.hasStrict(a.log.findLast(({ event }) => event === 'peer_refused')?.fields, {
      reason: code,
      from: 'n2',
      to: 'n1',
    });
    a.recorder.verdict = () => null;
    a.transport.setPeers([at(b.port, N2)]);
    await b.recorder.until(() => b.transport.isUp(N1));
    t.equal(b.recorder.refusals.length, 1, `${code}: no retry meanwhile`);
    await b.transport.close();
    a.transport.setPeers([]);
  }
});

t.test('an answer from another replica is refused', async (t) => {
  const answers: [string, HelloAnswer][] = [
    ['wrong_cluster', { ...ACCEPTED, cluster: 'other' }],
    ['wrong_recipient', { ...ACCEPTED, from: 'n5' }],
    ['wrong_version', { ...ACCEPTED, version: 99 }],
    ['foreign_folder', { ...ACCEPTED, folder: 'another' }],
  ];
  for (const [reason, answer] of answers) {
    const listener = await rawListener(t, answer);
    const a = await node(t, N1, { peers: [at(listener.port, N2)] });
    a.recorder.verdict = (_, folder) => (folder === null ? null : 'foreign_folder');
    await until(reason, () => (a.transport.status()[0]?.closedBy[reason] ?? 0) > 0);
    t.strictSame(a.recorder.links, [], reason);
    await a.transport.close();
  }
});

t.test('no answer to the Hello', async (t) => {
  const listener = await rawListener(t, null);
  const a = await node(t, N1, { peers: [at(listener.port, N2)] });
  await until('given up', () => (a.transport.status()[0]?.closedBy['handshake_timeout'] ?? 0) > 0);
  await until('tried again', () => listener.accepted.length > 1);
  t.notOk(a.transport.isUp(N2));
});

t.test('a second connection of one replica', async (t) => {
  const a = await node(t, N1, { peers: [at(1, N2)], timings: { ...FAST, silenceTimeoutMs: 60_000 } });
  const first = await RawPeer.greet(t, a.port, { startNumber: 10 });
  t.equal(first.answer.outcome, 'accepted');

  const older = await RawPeer.greet(t, a.port, { startNumber: 9 });
  t.matchStrict(older.answer, {
    outcome: exactly('refused'),
    code: exactly('wrong_recipient'),
    text: /that started later is connected/,
  });
  await older.peer.closed;
  t.equal(a.transport.status()[0]?.closedBy['wrong_recipient'], 1, 'two processes with one id: counted');
  t.notOk(first.peer.isClosed, 'the newer start number keeps its connection');

  const reconnected = await RawPeer.greet(t, a.port, { startNumber: 10 });
  t.equal(reconnected.answer.outcome, 'accepted');
  await first.peer.closed;
  t.equal(a.transport.status()[0]?.closedBy['replaced'], 1);

  const restarted = await RawPeer.greet(t, a.port, { startNumber: 11 });
  t.equal(restarted.answer.outcome, 'accepted');
  await reconnected.peer.closed;
  restarted.peer.socket.write(Buffer.concat(encodeFrames([heartbeat(N2, N1, 1)]).buffers));
  await a.recorder.until(() => a.recorder.frames.length === 1);

  restarted.peer.socket.destroy();
  await until('gone', () => a.transport.status()[0]?.closedBy['replaced'] === 2);
  // A reset where something had not been read yet.
  await until('let in again', () => {
    const { closed_by_peer = 0, connection_lost = 0 } = a.transport.status()[0]?.closedBy ?? {};
    return closed_by_peer + connection_lost > 0;
  });
  const random = await RawPeer.greet(t, a.port, { startNumber: 3 });
  t.equal(random.answer.outcome, 'accepted', 'without a live rival any start number is fine');
});

t.test('what a replaced connection still had in flight does not arrive after the new one', async (t) => {
  const a = await node(t, N1, { peers: [at(1, N2)] });
  const old = await RawPeer.greet(t, a.port);
  const next = await RawPeer.greet(t, a.port);
  old.peer.socket.write(Buffer.concat(encodeFrames([heartbeat(N2, N1, 1)]).buffers));
  next.peer.socket.write(Buffer.concat(encodeFrames([heartbeat(N2, N1, 2)]).buffers));
  await a.recorder.until(() => a.recorder.frames.length > 0);
  await old.peer.closed;
  t.matchStrict(a.recorder.envelopes, [{ message: { readRound: 2 } }]);
});
