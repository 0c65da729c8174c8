import t from 'tap';
import { Findings } from '../../../src/cli/transfer/findings.js';
import { reportUsage } from '../../../src/cli/transfer/redis-usage.js';
import { redisAddress, RedisConnection } from '../../../src/cli/transfer/redis.js';
import { PATIENCE_MS } from '../../cluster/eventually.js';
import { startRedisServer } from '../../fixtures/redis-server.js';

const CACHE = ['--maxmemory', '4mb', '--maxmemory-policy', 'allkeys-lfu'];
const OPTIONS = /maxBytes: 4194304, eviction: allkeys-lfu .* maxmemoryBytes: 4194304, maxmemoryPolicy: allkeys-lfu/;

for (const [name, options, expected] of [
  ['nothing for a Redis that never evicts', ['--maxmemory', '4mb'], []],
  ['the options for its policy and settings', [...CACHE, '--slowlog-max-len', '7'], [OPTIONS, /{ slowlogMaxLen: 7 }$/]],
  ['the policy where CONFIG is disabled', [...CACHE, '--rename-command', 'CONFIG', 'hidden'], [OPTIONS]],
] as const) {
  t.test(`the dry run reports ${name}`, async (t) => {
    const server = await startRedisServer(options);
    if (server === null) return t.plan(0, 'redis-server is not installed');
    t.teardown(() => server.stop());
    const redis = await RedisConnection.open(redisAddress(`redis://127.0.0.1:${server.port}`), PATIENCE_MS);
    const findings = new Findings();
    await reportUsage(redis, findings).finally(() => redis.close());
    const { warnings } = findings.document as { readonly warnings: readonly string[] };
    t.equal(warnings.length, expected.length);
    for (const [at, pattern] of expected.entries()) t.match(warnings[at], pattern);
  });
}
