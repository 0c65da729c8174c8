import t from 'tap';
import type { GroupId, LogIndex, ReplicaId } from '../../../../../src/base/brand.js';
import { LIMITS } from '../../../../../src/base/limits.js';
import { createPrng } from '../../../../../src/base/prng.js';
import type { ReadRoundMessage } from '../../../../../src/engines/messages.js';
import { SharedReadRounds, type SharingMember } from '../../../../../src/replica/groups/raft/shared-read-rounds.js';
import { Network } from '../../../engines/raft/network.js';
import { arrayWith } from '../../../../fixtures/patterns.js';

const TIMEOUT_MS = 100;

/** Replicas with real engines for several groups. The test delivers the messages of the shared rounds. */
class Replicas {
  readonly groups: readonly Network[];
  /** The outcomes so far, as `<replica><group>=<index>`. */
  readonly outcomes: string[] = [];
  readonly down = new Set<string>();
  wire: ReadRoundMessage[] = [];
  readonly #rounds = new Map<string, SharedReadRounds>();

  /** Group n is led by `leaders[n]`, and has committed the index n + 1. */
  constructor(ids: string, leaders: string) {
    this.groups = leaders.split('').map((leader, group) => {
      const network = new Network(ids.split(''), 1);
      network.elect(leader);
      for (let count = 0; count < group; count++) network.propose(leader);
      network.settle();
      return network;
    });
    for (const id of ids) this.restart(id, 1);
  }

  restart(id: string, seed: number): void {
    const rounds = new SharedReadRounds({
      self: id as ReplicaId,
      clock: { monotonicMs: () => 0, wallMs: () => 0 },
      prng: createPrng(seed).fork(id),
      timeoutMs: TIMEOUT_MS,
      isUp: (peer) => !this.down.has(peer),
      nameFor: (_peer, group) => group,
      memberNamed: (name) => (Number(name) < this.groups.length ? this.#member(id, Number(name)) : undefined),
      send: (message) => void this.wire.push(message),
      wake: () => undefined,
    });
    this.#rounds.set(id, rounds);
  }

  #member(id: string, group: number): SharingMember {
    const raft = this.group(group).raft(id);
    return {
      group: String(group) as GroupId,
      closed: false,
      raft,
      readIndexFor: () => raft.unconfirmedReadIndex,
      onSharedRound: (_id, index) => void this.outcomes.push(`${id}${group}=${index}`),
    };
  }

  group(group: number): Network {
    return this.groups[group] as Network;
  }

  at(id: string): SharedReadRounds {
    return this.#rounds.get(id) as SharedReadRounds;
  }

  /** Runs one turn of `id` with reads in `groups`; returns for each whether it is in a shared round. */
  read(id: string, ...groups: readonly number[]): boolean[] {
    const asked = groups.map((group) => this.at(id).ask(this.#member(id, group), 1));
    this.at(id).flush();
    return asked;
  }

  /** Delivers the messages from and to `peer`, or all, with their responses. */
  deliver(peer?: string): void {
    const matches = ({ from, to }: ReadRoundMessage): boolean => peer === undefined || from === peer || to === peer;
    for (let at = this.wire.findIndex(matches); at !== -1; at = this.wire.findIndex(matches)) {
      for (const message of this.wire.splice(at, 1)) this.at(message.to).onMessage(message);
    }
  }

  /** Lets the others elect `next` in a group, without the knowledge of `leader`. */
  depose(group: number, leader: string, next: string): void {
    const network = this.group(group);
    network.step(leader, { type: 'transfer', target: next as ReplicaId });
    network.deliverAll('timeoutNow');
    network.isolate(leader);
    network.wire = network.wire.filter(({ to }) => to !== leader);
    network.settle();
  }
}

t.test('one request per peer confirms the reads of all groups, whoever leads them', async (t) => {
  const replicas = new Replicas('abc', 'aabc');
  t.strictSame(replicas.read('a', 0, 1, 2, 3), [true, true, true, true]);
  t.strictSame(
    replicas.wire.map(({ to }) => to),
    ['b', 'c'],
  );
  replicas.deliver();
  t.strictSame(replicas.outcomes, ['a0=1', 'a1=2', 'a2=3', 'a3=4']);
  for (const { wire } of replicas.groups) t.strictSame(wire, []);
});

t.test('L9: a deposed leader is not confirmed, while its other groups are', async (t) => {
  const replicas = new Replicas('abc', 'aa');
  replicas.depose(0, 'a', 'b');
  t.equal(replicas.group(0).raft('a').role, 'leader');
  t.equal(replicas.group(0).raft('b').role, 'leader');
  replicas.read('a', 0, 1);
  replicas.deliver();
  t.strictSame(replicas.outcomes, ['a1=2', 'a0=null']);
});

t.test('L9: a leader of five needs two followers, and a follower leaves the round to its engine', async (t) => {
  const replicas = new Replicas('abcde', 'a');
  t.strictSame(replicas.read('b', 0), [false]);
  replicas.read('a', 0);
  replicas.deliver('b');
  t.strictSame(replicas.outcomes, []);
  replicas.deliver('e');
  t.strictSame(replicas.outcomes, ['a0=1']);
  replicas.deliver();
  t.strictSame(replicas.outcomes, ['a0=1'], 'later answers change nothing');
});

t.test('L9: a leader gives no index to a follower that is no quorum with it, or is in another term', async (t) => {
  for (const [ids, ahead, index] of [
    ['abc', 0, 1],
    ['abc', 1, 0],
    ['abcde', 0, 0],
  ] as const) {
    const replicas = new Replicas(ids, 'a');
    const term = replicas.group(0).raft('a').term + ahead;
    const groups = ['0', '7'].map((group) => ({ group, term, index: 0 }));
    replicas.at('a').onMessage({ type: 'readRoundRequest', from: 'b', to: 'a', id: 1, groups } as never);
    t.matchStrict(replicas.wire, [{ indexes: [index, 0] }]);
  }
});

t.test('L1: a new leader has no read index before its first commit', async (t) => {
  const replicas = new Replicas('abc', 'a');
  const network = replicas.group(0);
  network.lost = ({ type }) => type === 'appendResponse';
  network.step('a', { type: 'transfer', target: 'b' as ReplicaId });
  network.settle();
  t.equal(network.raft('b').role, 'leader');
  t.strictSame([...replicas.read('b', 0), ...replicas.read('c', 0)], [false, true]);
  replicas.deliver();
  t.strictSame(replicas.outcomes, ['c0=null']);
});

t.test('L2: a response confirms only its own request, also after a restart', async (t) => {
  const replicas = new Replicas('abc', 'a');
  replicas.read('b', 0);
  for (const request of replicas.wire.splice(0)) replicas.at('a').onMessage(request);
  const [old] = replicas.wire.splice(0) as [ReadRoundMessage];
  replicas.restart('b', 2);
  replicas.read('b', 0);
  const [{ id }] = replicas.wire as [ReadRoundMessage];
  replicas.at('b').onMessage(old);
  replicas.at('b').onMessage({ ...old, id, from: 'c' as ReplicaId });
  t.strictSame(replicas.outcomes, []);
  replicas.at('b').onMessage({ ...old, type: 'readRoundResponse', id, indexes: [1, 1] as LogIndex[] });
  t.strictSame(replicas.outcomes, ['b0=null'], 'a response of another length is a refusal');
});

t.test('a lost link, a dropped request and a timeout hand the read to the engine', async (t) => {
  const endings: readonly ((rounds: SharedReadRounds, request: ReadRoundMessage) => void)[] = [
    (rounds, { to }) => rounds.onPeerDown(to),
    (rounds, request) => rounds.onDropped(request),
    (rounds) => rounds.expire(TIMEOUT_MS),
  ];
  for (const end of endings) {
    const replicas = new Replicas('abc', 'a');
    replicas.read('b', 0);
    replicas.at('b').expire(TIMEOUT_MS - 1);
    t.strictSame(replicas.outcomes, []);
    end(replicas.at('b'), replicas.wire[0] as ReadRoundMessage);
    replicas.deliver();
    t.strictSame(replicas.outcomes, ['b0=null']);
  }
});

t.test('disconnected peers are not asked, nor does a sole voter ask', async (t) => {
  const replicas = new Replicas('abc', 'ab');
  replicas.down.add('b');
  t.strictSame(replicas.read('a', 0, 1), [true, false]);
  t.hasStrict(replicas.wire, arrayWith({ length: 1, 0: { to: 'c' } }));
  replicas.down.add('c');
  t.strictSame(replicas.read('a', 0), [false]);
  t.strictSame(new Replicas('a', 'a').read('a', 0), [false]);
});

t.test('a turn with more groups than a request may list sends several', async (t) => {
  const replicas = new Replicas('abc', 'a');
  replicas.read('b', ...Array.from({ length: LIMITS.readRoundGroups + 1 }, () => 0));
  t.matchStrict(replicas.wire, [{ groups: { length: LIMITS.readRoundGroups } }, { groups: { length: 1 } }]);
  replicas.deliver();
  t.equal(replicas.outcomes.length, LIMITS.readRoundGroups + 1);
});
