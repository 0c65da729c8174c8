import t from 'tap';
import { originId } from '../../../../../src/base/brand.js';
import { LIMITS } from '../../../../../src/base/limits.js';
import { EMPTY } from '../../../../fixtures/patterns.js';
import { converged, startLeaderless } from '../../../../fixtures/replica/engine-clusters.js';
import { del, put, read } from '../../../../fixtures/replica/leaderless-caller.js';

for (const engine of ['lww', 'causal'] as const) {
  t.test(`${engine}: a session reads its own writes at every replica (rule D5)`, async (t) => {
    const cluster = await startLeaderless(t, { keyspace: { engine } });
    const [n1, n2, n3] = cluster.running.map(({ keyspace }) => keyspace);
    for (let at = 0; at < 30; at++) {
      const { seen } = await put(n1 as never, 'k', `${at}`);
      const outcome = await read(n2 as never, 'k', 'session', { seen });
      t.equal(outcome.value, `${at}`);
      t.equal((await read(n3 as never, 'k', 'session', { seen: outcome.seen })).value, `${at}`, 'monotonic reads');
    }
  });

  t.test(`${engine}: a session's writes come one after another, wherever they are made`, async (t) => {
    const cluster = await startLeaderless(t, { keyspace: { engine } });
    const nodes = cluster.running;
    let seen = {};
    for (let at = 0; at < 30; at++) ({ seen } = await put(nodes[at % 3]?.keyspace as never, 'k', `${at}`, { seen }));
    await converged(cluster);
    for (const { keyspace } of nodes) t.equal((await read(keyspace, 'k')).value, '29');
  });
}

t.test('what the session has seen is fetched; unmet in time: 503 with what is missing (rule D4)', async (t) => {
  const cluster = await startLeaderless(t, { session: { waitMs: 100 } });
  cluster.isolate('n2');
  const { seen, dot } = await put(cluster.node('n1').keyspace, 'k', 'v');
  const n2 = cluster.node('n2');
  const refused = await read(n2.keyspace, 'k', 'session', { seen });
  t.equal(refused.code, 'dependencies_not_satisfied');
  t.strictSame(refused.error?.extra, { missing: [{ replica: 'n1', have: 0, need: dot?.seq }] });
  t.equal((await put(n2.keyspace, 'k', 'w', { seen })).code, 'dependencies_not_satisfied', 'writes wait as well');
  t.equal(n2.member.kv.vector.size, 0, 'and nothing was written');
  t.equal((await read(n2.keyspace, 'k', 'one')).ok, true, 'without a session it is served');
  cluster.isolate('n2', false);
  await cluster.until('n2 is served again', () => n2.member.reader.has('k'));
  t.hasStrict(await read(n2.keyspace, 'k', 'session', { seen }), { ok: true, value: 'v' });
});

t.test('a waiting request is woken by what it waits for', async (t) => {
  const cluster = await startLeaderless(t, { session: { waitMs: 5000 } });
  cluster.network.pause('n2', true);
  const { seen } = await put(cluster.node('n1').keyspace, 'k', 'v');
  const n2 = cluster.node('n2');
  const waiting = read(n2.keyspace, 'k', 'session', { seen });
  const write = put(n2.keyspace, 'k', 'later', { seen });
  await cluster.until('both wait', () => n2.member.sessions.waiting === 2);
  cluster.network.pause('n2', false);
  t.hasStrict(await waiting, { value: 'v' });
  t.matchStrict(await write, { ok: true });
  await converged(cluster);
  t.hasStrict(await read(cluster.node('n1').keyspace, 'k'), { value: 'later' }, 'above what the session had seen');
});

t.test('a write that exists nowhere any more is reported as lost at once (rule D4: 410)', async (t) => {
  const cluster = await startLeaderless(t, { session: { waitMs: 5000 } });
  const { keyspace } = cluster.node('n1');
  const unknown = { origin: originId('n9~0123456789abcdef'), seq: 3 };
  t.equal((await read(keyspace, 'k', 'session', { seen: { dots: [unknown] } })).code, 'causal_history_lost');
  const { dot } = await put(cluster.node('n2').keyspace, 'k', 'v');
  await converged(cluster);
  const beyond = { origin: dot?.origin ?? unknown.origin, seq: 1000 };
  t.equal((await read(keyspace, 'k', 'session', { seen: { dots: [beyond] } })).code, 'causal_history_lost');
});

t.test('causal order across three replicas with one link cut: no answer before its question (rule D1)', async (t) => {
  const orders: string[][] = [];
  const cluster = await startLeaderless(t, {
    keyspace: { engine: 'causal' },

    setup: (id) => (id === 'n3' ? { onDelivered: (_group, { origin }) => orders.push([origin]) } : {}),
  });
  const [n1, n2, n3] = ['n1', 'n2', 'n3'].map((id) => cluster.node(id));
  cluster.network.cut('n1', 'n3');
  for (let at = 0; at < 50; at++) {
    await put(n1?.keyspace as never, 'question', `${at}`);
    await cluster.until('n2 has read the question', () => n2?.member.reader.has('question'));
    const question = await read(n2?.keyspace as never, 'question');
    await put(n2?.keyspace as never, 'answer', question.value ?? '');
    // Whenever n3 shows an answer, it shows that question or a later one.
    const answer = await read(n3?.keyspace as never, 'answer');
    const asked = await read(n3?.keyspace as never, 'question');
    t.ok(Number(asked.value ?? -1) >= Number(answer.value ?? -1), `${asked.value} answered by ${answer.value}`);
  }
  await converged(cluster);
  t.hasStrict(await read(n3?.keyspace as never, 'question'), { value: '49' }, 'n2 passed on what n1 could not send');
  t.ok(orders.length > 0);
});

t.test('siblings: concurrent values are kept until a client that read them writes (rule G10)', async (t) => {
  const cluster = await startLeaderless(t, { keyspace: { engine: 'causal', conflicts: 'siblings' } });
  const [n1, n2] = ['n1', 'n2'].map((id) => cluster.node(id));
  cluster.isolate('n1');
  await put(n1?.keyspace as never, 'cart', 'apple');
  await put(n2?.keyspace as never, 'cart', 'pear');
  cluster.isolate('n1', false);
  await converged(cluster);
  const both = await read(n1?.keyspace as never, 'cart');
  t.strictSame([...both.siblings].sort(), ['apple', 'pear']);
  await put(n1?.keyspace as never, 'cart', 'apple and pear', { context: both.seen.dots ?? [] });
  await converged(cluster);
  t.hasStrict(await read(n2?.keyspace as never, 'cart'), { value: 'apple and pear', siblings: EMPTY });
});

t.test('a context that is ahead of the replica is waited for: nothing is dropped by it later (rule G10)', async (t) => {
  const cluster = await startLeaderless(t, {
    keyspace: { engine: 'causal', conflicts: 'siblings' },
    session: { waitMs: 100 },
  });
  const [n1, n2] = ['n1', 'n2'].map((id) => cluster.node(id));
  await put(n1?.keyspace as never, 'cart', 'apple', { level: 'all' });
  const { seen } = await read(n1?.keyspace as never, 'cart');
  cluster.isolate('n2');
  await put(n1?.keyspace as never, 'other', 'x');
  const { dot } = await put(n1?.keyspace as never, 'cart', 'pear', { context: seen.dots ?? [] });
  const ahead = dot === null ? [] : [dot];
  const refused = await put(n2?.keyspace as never, 'cart', 'plum', { context: ahead });
  t.equal(refused.code, 'dependencies_not_satisfied');
  t.strictSame(refused.error?.extra, { missing: [{ replica: 'n1', have: 1, need: dot?.seq }] });
  t.equal((await del(n2?.keyspace as never, 'cart', { context: ahead })).code, 'dependencies_not_satisfied');
  t.hasStrict(await read(n2?.keyspace as never, 'cart'), { value: 'apple' }, 'and nothing was written');
  cluster.isolate('n2', false);
  t.matchStrict(await put(n2?.keyspace as never, 'cart', 'plum', { context: ahead, waitMs: 5000 }), { ok: true });
  await converged(cluster);
  t.hasStrict(await read(n1?.keyspace as never, 'cart'), { value: 'plum', siblings: EMPTY });
});

t.test('siblings: a client without contexts replaces what is there, its own last writes included', async (t) => {
  const cluster = await startLeaderless(t, { keyspace: { engine: 'causal', conflicts: 'siblings' } });
  const [n1, n2] = ['n1', 'n2'].map((id) => cluster.node(id));
  const set = (value: string) => put(n1?.keyspace as never, 'k', value, { replacesAll: true });
  await Promise.all(['1', '2', '3'].map((value) => set(value)));
  t.hasStrict(await read(n1?.keyspace as never, 'k'), { value: '3', siblings: EMPTY }, 'of one turn the last');
  const unanswered = [];
  for (const value of ['4', '5', '6']) {
    unanswered.push(set(value));
    await new Promise((resolve) => setImmediate(resolve));
  }
  await Promise.all(unanswered);
  t.hasStrict(await read(n1?.keyspace as never, 'k'), { value: '6', siblings: EMPTY }, 'and of turns that overlap');
  await converged(cluster);
  t.hasStrict(await read(n2?.keyspace as never, 'k'), { value: '6', siblings: EMPTY });
  cluster.isolate('n2');
  await put(n2?.keyspace as never, 'k', 'there', { replacesAll: true });
  await set('here');
  cluster.isolate('n2', false);
  await converged(cluster);
  const both = await read(n1?.keyspace as never, 'k');
  t.strictSame([...both.siblings].sort(), ['here', 'there'], 'but nothing that was written elsewhere meanwhile');
  await set('alone');
  await set('again');
  await converged(cluster);
  t.hasStrict(
    await read(n2?.keyspace as never, 'k'),
    { value: 'again', siblings: EMPTY },
    'no context is left to drop writes',
  );
});

t.test('siblings are bounded when no client reads (LIMITS.siblings)', async (t) => {
  const cluster = await startLeaderless(t, { keyspace: { engine: 'causal', conflicts: 'siblings' } });
  const { keyspace, member } = cluster.node('n1');
  let most = 0;
  for (let at = 0; at < LIMITS.siblings + 20; at++) {
    await put(keyspace, 'k', `${at}`);
    most = Math.max(most, member.reader.version('k')?.dots.length ?? 0);
  }
  t.equal(most, LIMITS.siblings);
  const { siblings } = await read(keyspace, 'k');
  t.equal(siblings.length, 20, 'those of the put at the limit and later');
  t.equal(siblings[0], `${LIMITS.siblings + 19}`);
  await converged(cluster);
});
