import t from 'tap';
import { ENGINES, startRegions, type Engine } from '../../fixtures/region-cluster.js';

const IDS = ['a1', 'a2', 'b1', 'b2', 'c1'];
/** How many replicas each level waits for, of two, two and one in three regions. */
const REQUIRED: Readonly<Record<string, number>> = {
  one: 1,
  local_one: 1,
  session: 1,
  eventual: 1,
  'bounded:500': 1,
  local_quorum: 2,
  quorum: 3,
  each_quorum: 5,
  all: 5,
};
/** What the engine waits for in any case: a majority, or the leader and one follower. */
const ALWAYS: Readonly<Record<Engine, number>> = { raft: 3, semisync: 2, causal: 1, lww: 1 };

t.test('every engine takes the same levels, at every replica, and shows who has a write', async (t) => {
  const cluster = await startRegions(t, IDS);
  for (const engine of ENGINES) {
    for (const [level, required] of Object.entries(REQUIRED)) {
      for (const id of ['a1', 'b1']) {
        const key = `/${encodeURIComponent(`${level} ${id}`)}?consistency=${level}`;
        const { json, status } = await cluster.ask(id, 'PUT', engine, key, { value: '1' });
        const name = `${engine} ${level} at ${id}: ${JSON.stringify(json)}`;
        t.equal(status, 201, name);
        const least = Math.max(required, ALWAYS[engine]);
        t.hasStrict(json, { level, required: least }, name);
        t.ok(Number(json['acks']) >= least, name);
        const regions = json['acks_by_region'] as Record<string, number> | undefined;
        if (regions !== undefined)
          t.equal(
            Object.values(regions).reduce((sum, count) => sum + count, 0),
            json['acks'],
          );
        if (level === 'each_quorum') t.strictSame(regions, { a: 2, b: 2, c: 1 }, name);
        if (level === 'local_quorum') t.equal(regions?.[id.charAt(0)], 2, `${name}: of the region that was asked`);
        const read = await cluster.ask(id, 'GET', engine, key);
        const isSeen = level.includes('quorum') || level === 'all';
        t.hasStrict(
          read,
          isSeen ? { status: 200, json: { value: '1' } } : { json: {} },
          `${name}, read at the same level`,
        );
      }
    }
    const deleted = await cluster.ask('b1', 'DELETE', engine, '/all%20a1?consistency=each_quorum');
    t.hasStrict(deleted, { status: 200, json: { level: 'each_quorum', acks_by_region: { a: 2, b: 2, c: 1 } } });
  }
  for (const engine of ['raft', 'semisync'] as const) {
    t.equal((await cluster.ask('b1', 'PUT', engine, '/s?consistency=strong', { value: '1' })).status, 201);
    t.hasStrict((await cluster.ask('c1', 'GET', engine, '/s?consistency=strong')).json, { value: '1' });
  }
  for (const engine of ['causal', 'lww'] as const) {
    const refused = {
      status: 400,
      json: { code: 'unsupported_consistency', ordered_keyspaces: ['default', 'semisync'] },
    };
    t.hasStrict(await cluster.ask('b1', 'PUT', engine, '/s?consistency=strong', { value: '1' }), refused);
    t.hasStrict(await cluster.ask('b1', 'GET', engine, '/s?consistency=strong'), refused);
  }
});
