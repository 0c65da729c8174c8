import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import t from 'tap';
import { createCluster } from '../../src/host/cluster.js';

const TESTS = `PING_INLINE PING_MBULK SET GET INCR LPUSH RPUSH LPOP RPOP SADD HSET SPOP ZADD ZPOPMIN LPUSH
  LRANGE_100 LRANGE_300 LRANGE_500 LRANGE_600 MSET`.split(/\s+/);

t.test('redis-benchmark runs its default tests without an error', async (t) => {
  const cluster = await createCluster({ replicas: 1 });
  t.teardown(() => cluster.close());
  const [host = '', port = ''] = (await cluster.leader()).endpoints.redis?.split(':') ?? [];
  // redis-benchmark exits with 1 at the first error reply.
  const args = ['-h', host, '-p', port, '-n', '40', '-c', '4', '-r', '20', '--csv'];
  const { stderr, stdout } = await promisify(execFile)('redis-benchmark', args);
  t.strictSame(stdout.match(/(?<=^")[A-Z][\w]+/gm), TESTS);
  t.equal(stderr, '');
});
