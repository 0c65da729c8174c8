import t from 'tap';
import { originId, replicaId } from '../../../../../src/base/brand.js';
import type { Dot } from '../../../../../src/base/dot.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import type { ReplicationWaitOutcome, LeaderlessEvent } from '../../../../../src/engines/leaderless/events.js';
import { ReplicationWaits } from '../../../../../src/replica/groups/leaderless/replication-waits.js';
import { Sessions } from '../../../../../src/replica/groups/leaderless/sessions.js';
import { createLeaderlessStats } from '../../../../../src/replica/groups/leaderless/stats.js';

const A = originId('n2~a');
const AT_3: Dot = { origin: A, seq: 3 };
const B = originId('n3~b');
const OF_B: Dot = { origin: B, seq: 1 };

/** A request that waits for both of A:3 and B:1 at a member that has nothing, with everything around it faked. */
function waiting() {
  const vector = new Map<Dot['origin'], number>();
  const clock = { now: 0, monotonicMs: () => clock.now, wallMs: () => 0 };
  const events: LeaderlessEvent[] = [];
  const answers: string[] = [];
  const stats = createLeaderlessStats();
  const replicationWaits = new ReplicationWaits((event) => events.push(event));
  const sessions = new Sessions({
    self: replicaId('n1'),
    clock,
    replicationWaits,
    stats,
    waitMs: 100,
    vector: () => vector,
    stopped: () => new KvorumError('draining'),
  });
  const missing = sessions.awaited({ seen: { dots: [AT_3, OF_B] } });
  sessions.wait(
    missing,
    undefined,
    () => answers.push('served'),
    ({ code, extra }) => answers.push(`${code} ${JSON.stringify(extra?.['missing'] ?? null)}`),
  );
  const expire = (): void => {
    clock.now = 100;
    replicationWaits.expire(clock.now);
  };
  const end = (result: ReplicationWaitOutcome['result']): void =>
    replicationWaits.onOutcome({ id: 1, result, missing: [] });
  return { end, replicationWaits, events, expire, sessions, stats, answers, vector };
}

const HERE = [
  [A, 3],
  [B, 1],
] as const;

t.test(
  'a request is served if the writes have arrived at its deadline (rule D4: 503 names what is missing)',
  async (t) => {
    const { expire, sessions, stats, answers, vector } = waiting();
    // Merged by a full sync that is not durable yet: the engine does not report it.
    for (const [origin, seq] of HERE) vector.set(origin, seq);
    expire();
    t.strictSame(answers, ['served']);
    t.equal(sessions.waiting, 0);
    t.equal(stats.dependencyTimeouts, 0);
  },
);

t.test('what has come in part is refused, with what is missing (rule D4)', async (t) => {
  const { expire, stats, answers, vector } = waiting();
  vector.set(A, 3).set(B, 0);
  expire();
  t.matchStrict(answers, [/^dependencies_not_satisfied .*"replica":"n3","have":0,"need":1/]);
  t.equal(stats.dependencyTimeouts, 1);
  const nothing = waiting();
  nothing.vector.set(A, 2).set(B, 1);
  nothing.expire();
  t.matchStrict(nothing.answers, [/^dependencies_not_satisfied .*"replica":"n2","have":2,"need":3/]);
});

t.test('nothing is lost that is here: 410 only for what is nowhere (rule D4)', async (t) => {
  const here = waiting();
  for (const [origin, seq] of HERE) here.vector.set(origin, seq);
  here.end('lost');
  t.strictSame(here.answers, ['served']);
  const nowhere = waiting();
  nowhere.vector.set(A, 3);
  nowhere.end('lost');
  t.matchStrict(nowhere.answers, [/^causal_history_lost /]);
});

t.test('a replica that stops, or has too many waiting requests, refuses whatever is here', async (t) => {
  const busy = waiting();
  for (const [origin, seq] of HERE) busy.vector.set(origin, seq);
  busy.end('busy');
  t.matchStrict(busy.answers, [/^busy /]);
  const stopped = waiting();
  for (const [origin, seq] of HERE) stopped.vector.set(origin, seq);
  stopped.replicationWaits.stop();
  t.matchStrict(stopped.answers, [/^draining /]);
});

t.test('what is here at once waits for nothing (rule D4)', async (t) => {
  const { end, sessions, vector } = waiting();
  end('busy');
  t.strictSame(sessions.awaited({ seen: { dots: [AT_3, OF_B] } }), [AT_3, OF_B]);
  t.strictSame(sessions.awaited({ context: [AT_3] }), [AT_3], 'a context counts as well');
  for (const [origin, seq] of HERE) vector.set(origin, seq);
  t.strictSame(sessions.awaited({ seen: { dots: [AT_3] }, context: [OF_B] }), []);
});

t.test('a later request of the session does not overtake one whose writes have just arrived', async (t) => {
  const { answers, end, replicationWaits, sessions, vector } = waiting();
  const later = { seen: { dots: [AT_3, OF_B] } };
  vector.set(A, 3);
  t.strictSame(sessions.awaited({ seen: { dots: [AT_3] } }), [], 'a request that cannot run holds back no other');
  vector.set(B, 1);
  sessions.wait(
    sessions.awaited(later),
    undefined,
    () => answers.push('later'),
    ({ code }) => answers.push(code),
  );
  replicationWaits.onOutcome({ id: 2, result: 'covered', missing: [] });
  end('covered');
  t.strictSame(answers, ['served', 'later']);
  t.strictSame(sessions.awaited(later), []);
});
