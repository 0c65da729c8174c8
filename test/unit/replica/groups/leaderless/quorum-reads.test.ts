import t from 'tap';
import { originId, replicaId, type ReplicaId } from '../../../../../src/base/brand.js';
import type { Dot, Vector } from '../../../../../src/base/dot.js';
import type { LeaderlessEvent } from '../../../../../src/engines/leaderless/events.js';
import type { LeaderlessMessage, VersionAnswer, VersionProbe } from '../../../../../src/engines/leaderless/messages.js';
import type { KvReader } from '../../../../../src/kv/types.js';
import { ReplicationWaits } from '../../../../../src/replica/groups/leaderless/replication-waits.js';
import { requirementOf } from '../../../../../src/replica/groups/common/levels.js';
import { QuorumReads } from '../../../../../src/replica/groups/leaderless/quorum-reads.js';
import { createLeaderlessStats } from '../../../../../src/replica/groups/leaderless/stats.js';

const [N1, N2, N3] = ['n1', 'n2', 'n3'].map(replicaId) as [ReplicaId, ReplicaId, ReplicaId];
const A = originId('n1~a');
const B = originId('n2~b');

/** One member with everything around it faked. */
function stage(own: Record<string, readonly Dot[]> = {}, run = 1) {
  const sent: LeaderlessMessage[] = [];
  const events: LeaderlessEvent[] = [];
  const answers: string[] = [];
  const counting = { self: true };
  const clock = { now: 0, monotonicMs: () => clock.now, wallMs: () => 0 };
  const replicationWaits = new ReplicationWaits((event) => events.push(event));
  const stats = createLeaderlessStats();
  const scope = { self: N1, members: [N1, N2, N3], regionOf: () => null };
  const reader = { version: (key: string) => ({ dots: own[key] ?? [], counter: 0 }) } as unknown as KvReader;
  const reads = new QuorumReads({
    self: N1,
    core: { run },
    clock,
    requestTimeoutMs: 1000,
    stats,
    replicationWaits,
    wake: () => undefined,
    send: (message) => sent.push(message),
    requirement: (level) => requirementOf(level, scope, 'read'),
    reader: () => reader,
    vector: (): Vector => new Map(),
    counts: () => counting.self,
  });
  const waiter = {
    onReadable: (token: number) => answers.push(`read ${token}`),
    onError: (token: number, error: { code: string; message: string }) =>
      answers.push(`${error.code} ${token}: ${error.message}`),
  };
  const probes = (): VersionProbe[] => sent.filter((message) => message.type === 'versionProbe');
  const answer = (from: ReplicaId, versions: readonly (readonly Dot[])[]): void => {
    const [probe] = probes();
    const message: VersionAnswer = { type: 'versionAnswer', from, to: N1, id: probe?.id ?? 0, versions };
    reads.onAnswer(message);
  };
  return { counting, sent, events, answers, clock, replicationWaits, stats, reads, waiter, probes, answer };
}

const AT_3: Dot = { origin: A, seq: 3 };
const AT_5: Dot = { origin: A, seq: 5 };
const OF_B: Dot = { origin: B, seq: 1 };

t.test('members that hold the same version: the answer needs no more', async (t) => {
  const { answer, events, probes, reads, answers, waiter } = stage({ k: [AT_3] });
  reads.read('quorum', ['k'], waiter, 1);
  reads.seal();
  t.strictSame(
    probes().map(({ to, keys }) => ({ to, keys })),
    [
      { to: N2, keys: ['k'] },
      { to: N3, keys: ['k'] },
    ],
  );
  t.strictSame(answers, []);
  answer(N3, [[AT_3]]);
  t.strictSame(answers, ['read 1']);
  t.strictSame(events, []);
  answer(N2, [[AT_5]]);
  t.strictSame(answers, ['read 1'], 'a late answer changes nothing');
});

t.test('members that differ are brought together before the answer, by the writes themselves (rule G9)', async (t) => {
  const { answer, replicationWaits, events, reads, stats, answers, waiter } = stage({ k: [AT_3], l: [OF_B] });
  reads.read('quorum', ['k'], waiter, 1);
  reads.read('quorum', ['l'], waiter, 2);
  reads.seal();
  answer(N2, [[AT_5], [OF_B]]);
  t.strictSame(answers, []);
  t.strictSame(
    events,
    [{ type: 'awaitDots', id: 1, dots: [AT_5], need: [{ members: [N2, N1], count: 2 }] }],
    'the last of the origin',
  );
  t.equal(stats.readRepairs, 1);
  replicationWaits.onOutcome({ id: 1, result: 'covered', missing: [] });
  t.strictSame(answers, ['read 1', 'read 2']);
  t.equal(reads.pending, 0);
});

t.test('a version that only this member has is brought to those asked (monotonic quorum reads)', async (t) => {
  const { answer, events, reads, waiter } = stage({ k: [AT_3] });
  reads.read('quorum', ['k'], waiter, 1);
  reads.seal();
  answer(N2, [[]]);
  t.hasStrict(events, [{ type: 'awaitDots', dots: [AT_3], need: [{ members: [N2, N1], count: 2 }] }]);
});

t.test(
  'what comes here while others are brought up to date is brought to them as well (rule G9: no going back)',
  async (t) => {
    const own = { k: [AT_3] };
    const { answer, replicationWaits, events, reads, stats, answers, waiter } = stage(own);
    reads.read('quorum', ['k'], waiter, 1);
    reads.seal();
    answer(N2, [[]]);
    own.k = [AT_5];
    replicationWaits.onOutcome({ id: 1, result: 'covered', missing: [] });
    t.strictSame(answers, [], 'n2 was made to have 3: a later read there would show less than 5');
    t.hasStrict(events.slice(1), [{ type: 'awaitDots', id: 2, dots: [AT_5], need: [{ members: [N2, N1], count: 2 }] }]);
    replicationWaits.onOutcome({ id: 2, result: 'covered', missing: [] });
    t.strictSame(answers, ['read 1']);
    t.equal(events.length, 2, 'what all of them have is not asked for again');
    t.equal(stats.readRepairs, 2);
  },
);

t.test(
  'a version of another origin is not left out, and one that no member can confirm is not shown (rule G9)',
  async (t) => {
    const own: { k: Dot[] } = { k: [AT_3] };
    const { answer, replicationWaits, events, reads, answers, waiter } = stage(own);
    reads.read('quorum', ['k'], waiter, 1);
    reads.seal();
    answer(N2, [[AT_5]]);
    own.k = [AT_5, OF_B];
    replicationWaits.onOutcome({ id: 1, result: 'covered', missing: [] });
    t.hasStrict(events.slice(1), [{ type: 'awaitDots', id: 2, dots: [OF_B] }], 'only what they were not made to have');
    replicationWaits.expire(1000);
    t.matchStrict(answers, [/^read_timeout 1: /]);
    t.equal(reads.pending, 0);
  },
);

t.test('two reads one after the other, at two members: the second shows no less (rule G9)', async (t) => {
  // What each member holds; a write of n1 comes to n1 while its read is repaired.
  const held = new Map([N1, N2, N3].map((id) => [id, { k: [AT_3] as readonly Dot[] }]));
  const at = (id: ReplicaId): { k: readonly Dot[] } => held.get(id) ?? { k: [] };
  at(N2).k = [];
  const first = stage(at(N1));
  first.reads.read('quorum', ['k'], first.waiter, 1);
  first.reads.seal();
  first.answer(N2, [at(N2).k]);
  at(N1).k = [AT_5];
  for (let id = 1; first.answers.length === 0; id++) {
    const awaitDots = first.events[id - 1];
    if (awaitDots?.type === 'awaitDots') at(N2).k = awaitDots.dots;
    first.replicationWaits.onOutcome({ id, result: 'covered', missing: [] });
  }
  const shown = at(N1).k;
  const second = stage(at(N3));
  second.reads.read('quorum', ['k'], second.waiter, 1);
  second.reads.seal();
  second.answer(N2, [at(N2).k]);
  t.hasStrict(second.events, [{ type: 'awaitDots', dots: shown }], 'it has to have what the first one has shown');
});

t.test('members that do not answer are asked again, and given up in time', async (t) => {
  const { clock, probes, reads, answers, waiter } = stage();
  reads.read('all', ['k'], waiter, 7);
  reads.seal();
  t.equal(probes().length, 2);
  clock.now = 300;
  reads.expire(clock.now);
  t.equal(probes().length, 4);
  clock.now = 1000;
  reads.expire(clock.now);
  t.strictSame(answers, ['read_timeout 7: 1 of 3 replicas answered (level all)']);
  t.equal(reads.pending, 0);
});

t.test('answers that are none are not taken for one', async (t) => {
  const { answer, reads, answers, waiter } = stage();
  reads.read('quorum', ['k'], waiter, 1);
  reads.seal();
  answer(N2, []);
  answer(N2, [[], []]);
  t.strictSame(answers, []);
  answer(replicaId('n9'), [[]]);
  t.strictSame(answers, [], 'nor of a member that was not asked');
});

t.test('many keys are asked for in several questions', async (t) => {
  const { probes, reads, waiter } = stage();
  for (let at = 0; at < 2500; at++) reads.read('quorum', [`k${at}`], waiter, at);
  reads.seal();
  t.ok(probes().every(({ keys }) => keys.length <= 1024));
  t.equal(
    probes().reduce((sum, { keys }) => sum + keys.length, 0),
    2 * 2500,
  );
});

t.test('a member with a new disk neither answers nor counts: it may lack what it once confirmed', async (t) => {
  const { answer, counting, reads, sent, answers, waiter } = stage({ k: [AT_3] });
  counting.self = false;
  reads.onProbe({ type: 'versionProbe', from: N2, to: N1, id: 1, keys: ['k'] });
  t.strictSame(sent, []);
  reads.read('quorum', ['k'], waiter, 1);
  reads.seal();
  answer(N2, [[AT_3]]);
  t.strictSame(answers, [], 'one of the other two is no majority of three');
  answer(N3, [[AT_3]]);
  t.strictSame(answers, ['read 1']);
});

t.test('an answer to a read of before the restart is no answer to another one', async (t) => {
  const [before, after] = [stage({ k: [AT_3] }, 1), stage({ k: [AT_3] }, 2)];
  for (const { reads, waiter } of [before, after]) {
    reads.read('quorum', ['k'], waiter, 1);
    reads.seal();
  }
  const [old] = before.probes();
  after.reads.onAnswer({ type: 'versionAnswer', from: N2, to: N1, id: old?.id ?? 0, versions: [[AT_3]] });
  t.strictSame(after.answers, []);
  after.answer(N2, [[AT_3]]);
  t.strictSame(after.answers, ['read 1']);
});
