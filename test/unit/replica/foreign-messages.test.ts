import t, { type Test } from 'tap';
import { assertDefined, InvariantViolation } from '../../../src/base/assert.js';
import type { GroupId, LogIndex, ReplicaId, Term } from '../../../src/base/brand.js';
import { createPrng, type Prng } from '../../../src/base/prng.js';
import {
  isClientMessage,
  isDigestMessage,
  isMessageOf,
  isPubSubMessage,
  isRebuildMessage,
  type EngineMessage,
  type Protocol,
} from '../../../src/engines/messages.js';
import type { SemisyncEntry, SemisyncMessage } from '../../../src/engines/semisync/messages.js';
import type { AnyMember } from '../../../src/replica/groups/any-member.js';
import type { SemisyncCore } from '../../../src/replica/groups/semisync/member.js';
import type { Envelope, Transport } from '../../../src/transport/transport.js';
import { decodeFrame, encodeFrames, WireError } from '../../../src/wire/codec.js';
import { memoryAddress } from '../../fixtures/memory-network.js';
import {
  FEED,
  GROUP,
  startRaft,
  startSemisync,
  type SemisyncCluster,
  type SemisyncNode,
} from '../../fixtures/replica/engine-clusters.js';
import { put } from '../../fixtures/replica/semisync-caller.js';
import type { VirtualCluster } from '../../fixtures/virtual-cluster.js';
import { Recorder } from '../../contract/recorder.js';
import { anyEnvelope } from '../wire/arbitraries.js';
import * as fc from '../../fixtures/fast-check.js';

const [N1, N3] = ['n1', 'n3'] as [ReplicaId, ReplicaId];
const ROUTE = { from: N3, to: N1 };

/** Messages that the wire lets pass, from n3 to n1, in this group. */
function messages(group: GroupId, count: number, wanted: (message: EngineMessage) => boolean): Envelope[] {
  const some = anyEnvelope
    .filter(({ message }) => wanted(message))
    .map(({ message }): Envelope => ({ group, message: { ...message, ...ROUTE } }))
    .filter((envelope) => throughWire(envelope) !== null);
  return fc.sample(some, { numRuns: count, seed: 7 });
}

/** The messages of self-repair belong to groups of every engine, and the replica itself takes those of no group. */
function isForeign(protocol: Protocol, message: EngineMessage): boolean {
  const isOfRepair = message.type === 'incarnations' || isRebuildMessage(message) || isDigestMessage(message);
  const isOfReplica =
    ['diskReport', 'healthReport', 'numberClaims'].includes(message.type) ||
    isClientMessage(message) ||
    isPubSubMessage(message);
  return !isOfRepair && !isOfReplica && !isMessageOf(protocol, message);
}

/** As the wire would hand it on; null when it would not. */
function throughWire(envelope: Envelope): readonly Envelope[] | null {
  try {
    const { buffers } = encodeFrames([envelope]);
    return decodeFrame(Buffer.concat(buffers).subarray(12), ROUTE).envelopes;
  } catch (error) {
    if (error instanceof WireError || error instanceof InvariantViolation) return null;
    throw error;
  }
}

/** Puts a peer that sends any message in the place of n3. It finds no conflict in any log, so its messages reach the engine. */
async function rogueIn<Member extends AnyMember>(t: Test, cluster: VirtualCluster<Member>): Promise<Transport> {
  const { folder } = cluster.node(N3).storage;
  await cluster.stop(N3);
  const addresses = { listen: memoryAddress(N3), peers: cluster.ids.map(memoryAddress) };
  const transport = cluster.network.links(N3, {
    self: N3,
    cluster: cluster.topology.cluster,
    folder,
    ...addresses,
  });
  t.teardown(() => transport.close());
  const onMessages = (to: ReplicaId, envelopes: readonly Envelope[]): void => {
    for (const { group, message } of envelopes) {
      if (message.type !== 'compareRequest') continue;
      const agreement = { from: N3, to, term: message.term, index: 0 as LogIndex, isForced: false, isConfirmed: false };
      transport.send(to, [{ group, message: { type: 'compareResponse', ...agreement } }]);
    }
  };
  await transport.start(Object.assign(new Recorder(), { onMessages }));
  await cluster.until('a link to n1', () => transport.isUp(N1));
  return transport;
}

/** n1 leads, and n3 is the rogue. */
async function withRogue(t: Test, keyspace: object): Promise<[SemisyncNode, Transport, SemisyncCluster]> {
  const cluster = await startSemisync(t, { keyspace });
  return [cluster.node(N1), await rogueIn(t, cluster), cluster];
}

t.test('what no member of a semisync group says is dropped and counted, and nothing else happens', async (t) => {
  const [{ keyspace, member, replica }, n3, cluster] = await withRogue(t, { promotion: 'manual' });
  const { messagesForeign } = replica.stats;
  const term = member.core?.term;
  for (const envelope of messages(FEED, 300, (message) => isForeign('semisync', message))) n3.send(N1, [envelope]);
  await cluster.until('the last one', () => replica.stats.messagesForeign === messagesForeign + 300);
  t.equal(replica.failure, null);
  t.equal(member.core?.term, term);
  t.matchStrict(await put(keyspace, 'a', '1'), { ok: true });
});

t.test('what no member of a raft group says is dropped and counted, and nothing else happens', async (t) => {
  const cluster = await startRaft(t);
  const n3 = await rogueIn(t, cluster);
  const { replica } = cluster.node('n1');
  for (const envelope of messages(GROUP, 300, (message) => isForeign('raft', message))) n3.send(N1, [envelope]);
  await cluster.until('the last one', () => replica.stats.messagesForeign === 300);
  t.equal(replica.failure, null);
});

/** Any message of a member, with numbers that mean something to its receiver. */
function plausible(prng: Prng, core: SemisyncCore): SemisyncMessage {
  const flag = (): boolean => prng.between(0, 1) === 1;
  const some = <T>(...list: readonly T[]): T => assertDefined(list[prng.between(0, list.length - 1)], 'one of them');
  const own = core.term - (core.term % 64) + 2;
  const term = some<number>(core.term, own, own + 64, core.term - 64, 64) as Term;
  const index = (): LogIndex => {
    return Math.max(0, some<number>(core.lastIndex, core.commitIndex, 0, 1) + prng.between(-2, 3)) as LogIndex;
  };
  const older = (): Term => some<number>(term, core.term, 0, 64, 66) as Term;
  const prevIndex = index();
  const entries = Array.from({ length: prng.between(0, 3) }, (_, at): SemisyncEntry => {
    const payload = Buffer.alloc(prng.between(0, 1), prng.between(0, 3));
    return { index: (prevIndex + 1 + at) as LogIndex, term, kind: some('noop', 'quorum'), payload };
  });
  const base = { ...ROUTE, term };
  const hint = { hintIndex: index(), hintTerm: older() };
  const number = (): number => prng.between(0, 9);
  const tail = {
    lastIndex: (20 + index()) as LogIndex,
    lastTerm: 64 as Term,
    commit: index(),
    writeQuorum: prng.between(0, 4),
    quorums: [],
    forcedTerm: 0 as Term,
  };
  const piece = { streamId: 1, sequence: prng.between(0, 1), data: Buffer.from('x'), forcedTerm: 0 as Term };
  const acked = 0 as LogIndex; // Anything else would say that its disk forgot, which ends a member for good reason.
  const fresh = { freshCommit: index(), freshClock: number() };
  return some<SemisyncMessage>(
    { type: 'appendRequest', ...base, prevIndex, prevTerm: older(), commit: index(), entries },
    { type: 'appendResponse', ...base, rejected: flag(), index: index(), ...hint, diverged: number() === 0 },
    { type: 'epochHeartbeat', ...base, round: number(), commit: index(), acked, ...fresh },
    { type: 'epochHeartbeatResponse', ...base, round: number(), clock: number() },
    { type: 'invitation', ...base, slot: number() },
    { type: 'promiseRequest', ...base, ask: flag(), wanted: flag(), lastTerm: older() },
    { type: 'promiseResponse', ...base, ask: flag(), granted: flag(), tail },
    { type: 'fetchRequest', ...base, prevIndex, prevTerm: older() },
    { type: 'fetchResponse', ...base, rejected: false, prevIndex, prevTerm: older(), ...hint, entries },
    { type: 'fenced', ...base },
    { type: 'snapshotChunk', ...base, ...piece, index: index(), indexTerm: older(), last: flag(), replaces: flag() },
    { type: 'snapshotChunkResponse', ...base, streamId: number(), sequence: number(), ok: flag() },
  );
}

for (const promotion of ['manual', 'auto']) {
  t.test(`a member that sends any message at any time stops no other member (${promotion})`, async (t) => {
    const [{ keyspace, member, replica }, n3, cluster] = await withRogue(t, { promotion });
    await put(keyspace, 'a', '1');
    const prng = createPrng(promotion.length);
    for (let count = 0; count < 400 && replica.failure === null; count++) {
      const message = plausible(prng, assertDefined(member.core, 'the cluster is formed'));
      const envelopes = throughWire({ group: FEED, message });
      if (envelopes !== null) n3.send(N1, envelopes);
      await cluster.sleep(prng.between(0, 2));
    }
    t.equal(replica.failure, null, promotion);
  });
}

t.test('a snapshot of nothing, for a member that has more', async (t) => {
  const [{ keyspace, member, replica }, n3, cluster] = await withRogue(t, { promotion: 'manual' });
  await put(keyspace, 'a', '1');
  const core = assertDefined(member.core, 'the cluster is formed');
  const term = (core.term - (core.term % 64) + 66) as Term;
  const [index, indexTerm] = [0 as LogIndex, 0 as Term];
  const fields = {
    streamId: 1,
    sequence: 0,
    last: true,
    data: Buffer.from('x'),
    replaces: false,
    forcedTerm: indexTerm,
  };
  n3.send(N1, [{ group: FEED, message: { type: 'snapshotChunk', ...ROUTE, term, index, indexTerm, ...fields } }]);
  await cluster.until('the new epoch', () => core.term === term);
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
  t.equal(replica.failure, null);
});
