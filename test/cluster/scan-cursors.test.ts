/** SCAN through a load balancer. Each replica needs a thread of its own, since a thread remembers its cursors. */
import t from 'tap';
import { talkTo, type Talk } from '../fixtures/redis-connections.js';
import { TestCluster } from './test-cluster.js';

const keyspaces = { default: { engine: 'raft' }, placed: { engine: 'raft', partitions: 4, replicationFactor: 1 } };
const cluster = await TestCluster.start(t, { hosts: 'one process', settings: { keyspaces } });
const NAMES = Array.from({ length: 60 }, (_, at) => `key${100 + at}`);

for (const keyspace of Object.keys(keyspaces)) {
  t.test(`${keyspace}: a scan that alternates between replicas returns each key once`, async (t) => {
    const talks = await Promise.all(cluster.ids.map((id) => talkTo(t, cluster, id, `SELECT ${keyspace}`)));
    const talkAt = (step: number): Talk => talks[step % talks.length] as Talk;
    await talkAt(0)(...NAMES.map((name) => `SET ${name} v`));
    const found: string[] = [];
    let cursor = '0';
    for (let step = 0; step === 0 || (cursor !== '0' && step < NAMES.length); step++) {
      const isScript = keyspace === 'default' && step % 4 === 1;
      const script = "EVAL_RO return(redis.call('SCAN',ARGV[1],'COUNT',5)) 0";
      const [reply = ''] = await talkAt(step)(isScript ? `${script} ${cursor}` : `SCAN ${cursor} COUNT 5`);
      cursor = reply.split(' ')[1] ?? reply;
      found.push(...reply.split(' ').slice(3));
      // The key of the cursor is gone before the scan reaches it.
      if (step === 2) await talkAt(step)('DEL key115');
    }
    t.strictSame(found, NAMES.toSpliced(15, 1));
  });
}
