import t from 'tap';
import { Findings } from '../../../../src/transfer/shared/findings.js';
import { reportUsage } from '../../../../src/transfer/import/redis/redis-usage.js';
import { redisAddress, RedisConnection } from '../../../../src/transfer/shared/redis.js';
import { startRedisServer } from '../../../fixtures/redis-server.js';
import { PATIENCE_MS } from '../../../fixtures/until.js';

const SETTING = ['--slowlog-max-len', '7'];

for (const [name, options, expected] of [
  ['nothing for the default settings', ['--maxmemory', '4mb'], []],
  ['the options for other settings', SETTING, [/{ slowlogMaxLen: 7 }$/]],
  ['no settings where CONFIG is disabled', [...SETTING, '--rename-command', 'CONFIG', 'hidden'], []],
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
    for (const [at, pattern] of expected.entries()) t.matchStrict(warnings[at], pattern);
  });
}
