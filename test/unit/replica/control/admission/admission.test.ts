import t from 'tap';
import { replicaId, type ReplicaId } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { loadTopology } from '../../../../../src/config/load.js';
import type { Topology } from '../../../../../src/config/topology.js';
import { votersOnly, type Membership } from '../../../../../src/engines/raft/membership.js';
import { AddressBook } from '../../../../../src/replica/control/members/addresses/address-book.js';
import { ClusterAdmission } from '../../../../../src/replica/control/admission/admission.js';
import type { BootstrapRecord, Storage } from '../../../../../src/storage/storage.js';
import { LinkCounters } from '../../../../../src/transport/link-counters.js';
import type {
  BootstrapMessage,
  PeerAddress,
  PeerLinkStatus,
  Transport,
  IntroducedMember,
} from '../../../../../src/transport/transport.js';
import { NO_REPAIR } from '../../../../../src/storage/repair-record.js';
import { exactly } from '../../../../fixtures/patterns.js';

/** Introductions, as n3 gets them: bootstrapped with n1 and n2, and down while others joined. */
const [N1, N2, N3, N4] = ['n1', 'n2', 'n3', 'n4'].map(replicaId) as [ReplicaId, ReplicaId, ReplicaId, ReplicaId];
const FIRST = [N1, N2, N3];
const PREPARED = FIRST.map((id) => ({ id, folder: `${id}-1` }));
const N4_INFO: IntroducedMember = { id: N4, folder: 'n4-1', peer: '127.0.0.1:44' };

function topologyOf(...engines: readonly string[]): Topology {
  const text = JSON.stringify({
    cluster: 'demo',
    replicas: FIRST.map((id, at) => ({ id, peer: `127.0.0.1:${at + 1}` })),
    keyspaces: Object.fromEntries(engines.map((engine, at) => [at === 0 ? 'default' : `k${at}`, { engine }])),
  });
  return loadTopology({ text }).topology;
}

function membership(change: Partial<Membership> = {}): Membership {
  const base = votersOnly(FIRST);
  return { ...base, members: base.members.map((info) => ({ ...info, folder: `${info.id}-1` })), ...change };
}

function withN4(folder = N4_INFO.folder): Membership {
  const { members } = membership();
  const info = { ...N4_INFO, folder, http: null, redis: null, region: null };
  return membership({ voters: [...FIRST, N4], members: [...members, info] });
}

function linkTo(peer: ReplicaId): PeerLinkStatus {
  return new LinkCounters().status(peer, `${peer}:1`, true, 0);
}

interface BenchOptions {
  readonly engines?: readonly string[];
  readonly folder?: string | null;
}

/** A gate between a transport and a storage that only remember. */
class GateBench {
  readonly gate: ClusterAdmission;
  readonly up = new Set<ReplicaId>([N1, N2]);
  readonly sent: BootstrapMessage[] = [];
  queueFull = false;
  dialled: readonly PeerAddress[] = [];
  latest = membership();
  committed = membership();
  /** Set where no group has a membership. */
  #memberships: readonly Membership[] | null = null;
  formed = 0;
  readonly failures: string[] = [];
  readonly forgot: ReplicaId[] = [];
  /** How often it asked for another look at the peers. */
  asked = 0;

  constructor(record: BootstrapRecord | null, { engines = ['raft'], folder = 'n3-1' }: BenchOptions = {}) {
    if (!engines.includes('raft')) this.#memberships = [];
    const shared = {
      topology: topologyOf(...engines),
      self: N3,
      storage: storageOf(record, folder),
      logger: silentLogger,
    };
    this.gate = new ClusterAdmission({
      ...shared,
      addresses: new AddressBook({ ...shared, onChanged: () => undefined }),
      transport: this.#transport(),
      memberships: () => this.#memberships ?? [this.committed, this.latest],
      committed: () => this.#memberships ?? [this.committed],
      onBootstrapped: () => void this.formed++,
      onFailed: (error) => void this.failures.push(error.message),
      history: { id: null, isBlank: true, of: () => null, onStated: () => undefined, adoptFrom: () => undefined },
      roster: { ids: FIRST, committed: null },
      admittedFor: () => null,
      isCurrent: () => false,
      onPeersChanged: () => void this.asked++,
      onDirectoryReplaced: (peer) => void this.forgot.push(peer),
    });
    this.gate.onMembership();
    this.gate.start(0);
  }

  #transport(): Transport {
    return {
      start: () => Promise.resolve(),
      close: () => Promise.resolve(),
      send: () => false,
      sendBootstrap: (message) => {
        if (this.queueFull || !this.up.has(message.to)) return false;
        this.sent.push(message);
        return true;
      },
      setPeers: (peers) => void (this.dialled = peers),
      folderOf: (peer) => `${peer}-1`,
      isUp: (peer) => this.up.has(peer),
      versionOf: () => 0,
      queuedBytes: () => 0,
      ping: () => undefined,
      received: () => 0,
      status: () => [...this.up].map((peer) => linkTo(peer)),
    };
  }

  /** A handshake, as the links report it. */
  meet(peer: ReplicaId, folder: string): string | null {
    const refusal = this.gate.admits(peer, folder, { history: null });
    this.gate.onHandshake(peer, folder, { history: null });
    return refusal;
  }

  /** What a peer that is formed says. */
  introduce(from: ReplicaId, ...members: readonly IntroducedMember[]): void {
    this.gate.onBootstrap({ from, to: N3, replicas: PREPARED, prepared: true, formed: true, members });
    if (this.asked > 0) this.gate.onMembership();
  }

  get dials(): readonly string[] {
    return this.dialled.map(({ id, port }) => `${id}:${port}`);
  }

  sentBy(): readonly (readonly [ReplicaId, number])[] {
    return this.sent.splice(0).map(({ to, members }) => [to, members.length] as const);
  }
}

function storageOf(record: BootstrapRecord | null, folder: string | null): Storage {
  return {
    folder,
    formation: record,
    recordBootstrap: () => undefined,
    history: null,
    recordHistory: () => undefined,
    featureLevel: 0,
    recordFeatureLevel: () => undefined,
    promiseMs: 0,
    recordPromise: () => undefined,
    addresses: [],
    recordAddresses: () => undefined,
    peerHeapsMiB: {},
    recordPeerHeaps: () => undefined,
    formerKeyspaces: [],
    numberClaims: [],
    recordNumberClaims: () => undefined,
    repair: NO_REPAIR,
    recordRepair: () => undefined,
    onDamaged: () => undefined,
    closeCheckpoint: () => Promise.resolve(),
    setAside: () => undefined,
    pruneSetAside: () => undefined,
    setAsideBytes: 0,
    beginWriting: () => undefined as never,
    renewWriterId: () => undefined as never,
    log: { recovered: new Map() } as never,
    reserve: null,
    lostWrites: undefined as never,
    checkpoint: () => undefined as never,
    groups: () => [],
    forget: async () => undefined,
    onFailed: () => undefined,
    close: () => Promise.resolve(),
  };
}

const FORMED: BootstrapRecord = { prepared: PREPARED, formed: true, joining: false };

t.test('a replica that was away admits and dials members that a peer introduces', async (t) => {
  const bench = new GateBench(FORMED);
  t.equal(bench.gate.admits('n4', 'n4-1'), 'unknown_replica');
  bench.introduce(N1, ...PREPARED.map((info) => ({ ...info, peer: null })), N4_INFO);
  t.equal(bench.gate.admits('n4', 'n4-1'), null);
  t.ok(bench.gate.accepts(N4));
  t.equal(bench.gate.admits('n4', 'n4-2'), 'foreign_folder', 'its disk was wiped (rule M4)');
  t.strictSame(bench.dials, ['n1:1', 'n2:2', 'n4:44']);
  t.equal(bench.asked, 1);
  bench.introduce(N1, ...PREPARED.map((info) => ({ ...info, peer: null })), N4_INFO);
  t.equal(bench.asked, 1, 'nothing new');
});

t.test('a learner may come with another data directory, a voter may not (rules M4, M6)', async (t) => {
  const bench = new GateBench(FORMED);
  const { members } = membership();
  const info = { ...N4_INFO, folder: null, http: null, redis: null, region: null };
  bench.latest = bench.committed = membership({ learners: [N4], members: [...members, info] });
  t.equal(bench.meet(N4, 'n4-1'), null);
  t.equal(bench.meet(N4, 'n4-1'), null);
  t.equal(bench.gate.admits('n4', 'n4-2'), null);
  t.strictSame(bench.forgot, [], 'the question alone changes nothing');
  t.equal(bench.meet(N4, 'n4-2'), null);
  t.strictSame(bench.forgot, [N4], 'what it acknowledged before counts no more');
  bench.latest = withN4('n4-2');
  t.equal(bench.gate.admits('n4', 'n4-1'), 'foreign_folder', 'with its vote it is bound');
  bench.latest = withN4(null);
  t.equal(bench.gate.admits('n4', 'n4-1'), 'foreign_folder', 'also where the membership names no directory');
  t.equal(bench.gate.admits('n4', 'n4-2'), null);
  t.equal(bench.forgot.length, 1);
});

t.test('a refusal that only one of two can be right about, and one of an earlier process', async (t) => {
  const bench = new GateBench(FORMED);
  const admitted = () => bench.gate.checks().find(({ name }) => name === 'admission');
  bench.gate.onRefused(N1, 'wrong_cluster', 'replica n1 belongs to cluster other');
  t.matchStrict(admitted(), { ok: true, detail: /cluster other/ }, 'n2 understands this replica: n1 is the odd one');
  bench.up.clear();
  t.matchStrict(admitted(), { ok: false, detail: /cluster other/ });
  t.equal(bench.meet(N1, 'n1-2'), 'foreign_folder');
  t.matchStrict(admitted(), { ok: false });
  t.equal(bench.meet(N1, 'n1-1'), null, 'its next process speaks with this replica');
  t.hasStrict(admitted(), { ok: true, detail: 'no peer refuses this replica' });
  bench.gate.onRefused(N1, 'foreign_folder', 'wiped');
  t.equal(bench.meet(N1, 'n1-1'), null);
  t.hasStrict(admitted(), { ok: false, detail: 'wiped' }, 'that it knows this replica better stays true');
});

t.test('a replica that joins is to be added, unless a member refuses it', async (t) => {
  const bench = new GateBench({ prepared: [], formed: false, joining: true });
  const others = membership({ voters: [N1, N2] });
  bench.latest = bench.committed = { ...others, members: others.members.filter(({ id }) => id !== N3) };
  const failed = () => bench.gate.checks().filter(({ ok }) => !ok);
  t.matchStrict(failed(), [{ name: exactly('formation'), detail: /n3 waits for a member to connect$/ }]);
  bench.gate.onTick(60_000);
  t.matchStrict(failed(), [{ name: exactly('formation'), detail: /kvorum member add n3.*init --anew/ }]);
  bench.gate.onRefused(N1, 'foreign_folder', 'wiped');
  t.strictSame(failed(), [{ name: 'admission', ok: false, detail: 'wiped' }], 'it is a member whose disk was wiped');
});

t.test('a newer list replaces the introductions of a peer; what was known stays', async (t) => {
  const bench = new GateBench(FORMED);
  bench.introduce(N1, N4_INFO);
  bench.introduce(N2, N4_INFO);
  bench.introduce(N1);
  t.equal(bench.gate.admits('n4', 'n4-1'), null, 'n2 still introduces it');
  bench.introduce(N2);
  t.equal(bench.gate.admits('n4', 'n4-1'), 'unknown_replica');
  t.strictSame(bench.dials, ['n1:1', 'n2:2']);
  bench.latest = bench.committed = withN4();
  t.equal(bench.gate.admits('n4', 'n4-1'), null, 'its log has brought it meanwhile');
});

t.test('a removal takes precedence, and introductions of removed replicas are dropped (rules M3, M5)', async (t) => {
  const bench = new GateBench(FORMED);
  bench.introduce(N1, N4_INFO);
  bench.latest = bench.committed = membership({ removed: [N4] });
  bench.gate.onMembership();
  t.equal(bench.gate.admits('n4', 'n4-1'), 'removed_replica');
  t.strictSame(bench.dials, ['n1:1', 'n2:2']);
  const { members } = membership();
  const other = new GateBench(FORMED);
  other.introduce(N1, N4_INFO);
  other.latest = other.committed = membership({ voters: [N2, N3], members: members.slice(1), removed: [N1] });
  other.gate.onMembership();
  t.equal(other.gate.admits('n4', 'n4-1'), 'unknown_replica');
  t.strictSame(other.dials, ['n2:2']);
});

t.test('no member is introduced before the cluster is formed (rule M4)', async (t) => {
  const bench = new GateBench(null);
  const word = { from: N1, to: N3, replicas: PREPARED, prepared: true, formed: false, members: [N4_INFO] };
  bench.gate.onBootstrap(word);
  t.notOk(bench.gate.open);
  t.equal(bench.gate.admits('n4', 'n4-1'), 'unknown_replica');
  t.strictSame(bench.dials, ['n1:1', 'n2:2']);
  bench.committed = withN4();
  bench.gate.onMembership();
  bench.gate.onPeerUp(N2);
  t.ok(bench.sent.length > 0 && bench.sent.every(({ members }) => members.length === 0));
  const late = new GateBench({ prepared: PREPARED, formed: false, joining: false });
  late.introduce(N1, N4_INFO);
  t.ok(late.gate.open, 'the word that forms it');
  t.equal(late.gate.admits('n4', 'n4-1'), null, 'introduces members as well');
});

t.test('a replica that joins takes the word of those that it knows', async (t) => {
  const bench = new GateBench({ prepared: [], formed: false, joining: true });
  bench.introduce(N1, N4_INFO);
  t.equal(bench.gate.admits('n4', 'n4-1'), null);
  t.ok(bench.gate.accepts(N4));
});

t.test('the membership is sent on every link, and when the committed membership changes', async (t) => {
  const bench = new GateBench(FORMED);
  bench.sent.length = 0;
  bench.gate.onPeerUp(N1);
  t.strictSame(bench.sentBy(), [[N1, 3]]);
  bench.latest = withN4();
  bench.gate.onMembership();
  t.strictSame(bench.sentBy(), [], 'not what may be undone (rule M2)');
  bench.committed = withN4();
  bench.gate.onMembership();
  t.strictSame(bench.sentBy(), [
    [N1, 4],
    [N2, 4],
  ]);
  bench.gate.onMembership();
  bench.gate.onTick(1000);
  t.strictSame(bench.sentBy(), [], 'once');
  bench.queueFull = true;
  bench.latest = bench.committed = membership({ removed: [N4] });
  bench.gate.onMembership();
  bench.gate.onTick(2000);
  bench.up.delete(N2);
  bench.queueFull = false;
  bench.gate.onTick(3000);
  bench.up.add(N2);
  bench.gate.onTick(4000);
  t.strictSame(bench.sentBy(), [[N1, 3]], 'again where the queue was full; n2 is sent it when its link is up');
});

t.test('where no keyspace votes, any replica serves alone, and a wiped disk is let in (rule G1)', async (t) => {
  const bench = new GateBench(null, { engines: ['lww', 'causal'] });
  t.ok(bench.gate.open, 'nothing is to be agreed');
  t.equal(bench.gate.notBootstrapped, null);
  t.equal(bench.formed, 0);
  t.matchStrict(bench.gate.checks(), [
    { name: exactly('formation'), ok: true, detail: /no keyspace votes/ },
    { name: exactly('admission'), ok: true },
    { name: exactly('addresses'), ok: true },
  ]);
  t.strictSame(bench.dials, ['n1:1', 'n2:2'], 'the members are those of the topology');
  t.equal(bench.gate.admits('n1', 'n1-1'), null);
  t.ok(bench.gate.accepts(N1));
  t.equal(bench.gate.admits('n1', 'n1-2'), null, 'it is another origin now');
  t.equal(bench.gate.admits('n1', null), null);
  t.ok(bench.gate.accepts(N1));
  t.equal(bench.gate.admits('n9', 'n9-1'), 'unknown_replica', 'not whoever comes along');
  bench.gate.onPeerUp(N1);
  bench.gate.onTick(1000);
  t.strictSame(bench.sentBy(), [], 'nothing is to be sent');
  bench.introduce(N1, N4_INFO);
  t.equal(
    bench.gate.admits('n4', 'n4-1'),
    'unknown_replica',
    'nor introduced: there is no membership to be a member of',
  );
  t.strictSame(bench.failures, ['n3 restarts to join the system group of n1'], 'that cluster may have users');
});

t.test('one keyspace that votes shuts the gate for all of them until the cluster is formed', async (t) => {
  const bench = new GateBench(null, { engines: ['lww', 'raft'] });
  t.notOk(bench.gate.open);
  t.notOk(bench.gate.accepts(N1));
  bench.introduce(N1);
  t.notOk(bench.gate.open, 'formed without this folder: it was wiped');
  const formed = new GateBench(FORMED, { engines: ['lww', 'raft'] });
  t.ok(formed.gate.open);
  t.equal(
    formed.gate.admits('n1', 'n1-2'),
    'foreign_folder',
    'a vote that was forgotten could be given twice (rule M4)',
  );
  t.ok(new GateBench(null, { engines: ['lww', 'raft'], folder: null }).gate.open, 'unless nothing is kept');
});
