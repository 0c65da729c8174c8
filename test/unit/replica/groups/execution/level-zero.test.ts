import { Buffer } from 'node:buffer';
import t from 'tap';
import type { Command } from '../../../../../src/kv/types.js';
import { containing } from '../../../../fixtures/patterns.js';
import { valueOf } from '../../../../fixtures/replica/caller.js';
import { converged, startRaft } from '../../../../fixtures/replica/engine-clusters.js';
import { calls, run, script, submit } from '../../../../fixtures/replica/scripts.js';

t.test('at feature level 0 the log carries the source, and every replica runs it to the same result', async (t) => {
  const cluster = await startRaft(t);
  const { keyspace, member } = await cluster.follower();
  const draw = script("return redis.call('APPEND', 'drawn', math.random(100000, 999999))");
  const { calls: current } = calls({ name: draw.name, args: draw.args }) as Required<Command>;
  const logged = { operations: [], calls: { ...current, level: 0 } };
  await Promise.all(Array.from({ length: 8 }, () => submit(member.writes, logged)));
  const entry = Buffer.from(member.raft.entryAt(member.appliedIndex).payload).toString('latin1');
  t.matchStrict(entry, containing('math.random'));
  t.notMatch(entry, draw.script?.sha);

  void submit(member.writes, logged);
  const seen = await run(keyspace, script("return redis.call('GET', 'drawn')"));
  t.equal(seen.length, 9 * 6);
  await converged(cluster);
  for (const node of cluster.running)
    t.equal(valueOf(node.member.reader, 'drawn'), seen, 'the leader has waited for the last draw');
});
