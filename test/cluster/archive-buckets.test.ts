import { join } from 'node:path';
import t from 'tap';
import type { Overview } from '../../src/transfer/archive/cluster/overview.js';
import { run, Server } from '../cli/program.js';
import { BUCKET, S3_SERVERS, SECRET_KEY, startS3Server } from '../fixtures/s3-server.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { until } from '../fixtures/until.js';
import { redisClientOf, startCalmCluster } from './calm-cluster.js';

t.setTimeout(400_000);
const TARGET = `s3://${BUCKET}/shop`;

for (const program of S3_SERVERS) {
  t.test(`an archive in ${program} undoes a FLUSHALL, and keeps newer writes`, { timeout: 200_000 }, async (t) => {
    const bucket = await startS3Server(t, program);
    if (bucket === null) return t.plan(0, `there is no ${program} on this machine`);
    const cluster = await startCalmCluster({ default: { engine: 'raft', partitions: 2 } }, join(testDirectory(t), 'c'));
    t.teardown(() => cluster.close());
    const env = { ...bucket, KVORUM_NODE: cluster.nodes.map(({ endpoints }) => endpoints.http).join(',') };
    const redis = await redisClientOf(t, cluster.nodes[0]);
    const overviewWhen = (what: string, isReached: (overview: Overview) => boolean): Promise<Overview> =>
      until(what, async () => {
        const { exit, stdout } = await run(['archive', 'show', TARGET, '-o', 'json'], { env });
        const overview = exit === 0 ? (JSON.parse(stdout) as Overview) : null;
        return overview !== null && isReached(overview) && overview;
      });

    await redis.ask('SET', 'in-snapshot', 'old');
    const archiver = new Server(['run', TARGET, '--keep', '7d'], env, undefined, 'archive');
    t.teardown(() => archiver.kill());
    await overviewWhen('the first snapshots', ({ restorable }) => restorable.length > 0);
    await redis.ask('SET', 'rewritten', 'old');
    await redis.ask('HSET', 'in-log', 'field', 'old');
    // The flush must have a later time than the writes, since a restore takes whole milliseconds.
    const writtenMs = Date.now();
    await overviewWhen('the writes', ({ restorable }) => Date.parse(restorable.at(-1)?.to ?? '') > writtenMs);
    t.equal(await redis.ask('FLUSHALL'), '+OK\r\n');
    await redis.ask('SET', 'rewritten', 'new');
    const { deletions, gaps } = await overviewWhen('the flush', ({ deletions: [flush], restorable }) =>
      restorable.some(({ to }) => flush !== undefined && to >= flush.before),
    );
    t.strictSame([deletions.map(({ action }) => action), gaps], [['flush'], []]);
    archiver.signal('SIGTERM');
    t.equal(await archiver.ended(), 0);
    t.notOk(`${archiver.stdout}${archiver.stderr}`.includes(SECRET_KEY));

    t.hasStrict(await run(['archive', 'verify', TARGET], { env }), { exit: 0 });
    const restored = await run(['restore', TARGET, '--at', deletions[0]?.before ?? '', '--missing'], { env });
    t.matchStrict(restored, { exit: 2, stdout: /^differs in default \(another value\): rewritten\n2 keys restored/ });
    t.equal(await redis.ask('GET', 'in-snapshot'), '$3\r\nold\r\n');
    t.equal(await redis.ask('HGET', 'in-log', 'field'), '$3\r\nold\r\n');
    t.equal(await redis.ask('GET', 'rewritten'), '$3\r\nnew\r\n');
    t.equal(await redis.ask('DBSIZE'), ':3\r\n');
  });
}
