import t, { type Test } from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import { ProgressLine } from '../../src/cli/output/progress-line.js';
import type { BackupItem } from '../../src/transfer/backup/format/items.js';
import { Findings } from '../../src/transfer/shared/findings.js';
import { Targets } from '../../src/transfer/import/import-targets.js';
import { redisAddress } from '../../src/transfer/shared/redis.js';
import { redisSource } from '../../src/transfer/import/redis/redis-source.js';
import type { KvorumClient } from '../../src/client/client.js';
import { loadCall } from '../../src/commands/chunks.js';
import { SUPPORTED_LEVEL } from '../../src/state-machine/supported-level.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { openRespSession } from '../fixtures/resp-session.js';
import { RawClient } from '../fixtures/resp-wire.js';
import {
  contentOf,
  differences,
  filling,
  runAll,
  sampleCollections,
  withoutTimes,
} from '../fixtures/sample-collections.js';
import { retryUntil } from '../fixtures/until.js';

const LIMITS = { keyBytes: 1024, valueBytes: 1024 * 1024 };

interface Opened {
  readonly redis: RawClient;
  readonly findings: Findings;
  readonly items: () => AsyncIterable<BackupItem>;
}

/** `user` has no password, and must exist when the items are read. */
async function open(t: Test, user?: string): Promise<Opened> {
  const server = await startReferenceRedis();
  if (server === null) throw new Error('redis-server is not installed');
  t.teardown(() => server.stop());
  const redis = await RawClient.open(server.port);
  t.teardown(() => redis.close());
  const into = {
    keyspace: 'default',
    engine: 'raft',
    limits: { key_bytes: LIMITS.keyBytes, value_bytes: LIMITS.valueBytes },
  };
  const cluster: object = { keyspaces: async () => [into] };
  const findings = new Findings();
  const targets = await Targets.of(cluster as KvorumClient, () => cluster as KvorumClient, undefined, findings);
  const options = { targets, findings, progress: new ProgressLine(), silenceMs: 60_000, nowMs: Date.now };
  async function* items(): AsyncGenerator<BackupItem> {
    const address = redisAddress(`redis://${user === undefined ? '' : `${user}:any@`}127.0.0.1:${server?.port}`);
    const source = await redisSource(address, { ...options, mustStandStill: user !== undefined });
    for await (const page of source.pages()) yield* page.items;
  }
  return { redis, findings, items };
}

t.test('the collections of a running Redis arrive with every element', async (t) => {
  const { findings, items, redis } = await open(t);
  await runAll(redis, [...sampleCollections(1100), ['DEL', 'string']]);
  const { client, router } = await openRespSession(t);
  for await (const { chunk, key } of items()) {
    const list = chunk === undefined ? [] : [loadCall({ key, staging: 'staging', id: 1, replaces: true }, chunk)];
    router.defaultKeyspace.store.apply({ operations: [], calls: { list, ...LIMITS, level: SUPPORTED_LEVEL } });
  }
  t.strictSame(differences(withoutTimes(await contentOf(client)), withoutTimes(await contentOf(redis))), []);
  t.strictSame(findings.document, { others: {}, over_limits: {}, changed: {}, left_out: [], warnings: [] });
});

const RIGHTS = '~* +@read +@connection +psync +replconf +info +pubsub +cluster';

for (const [what, meanwhile, rights, leftOut] of [
  ['reads and a save', ['GET a', 'PUBLISH c m', 'SAVE'], RIGHTS, null],
  ['the pop of an idle worker', ['BLPOP jobs 0.001'], RIGHTS, null],
  ['a write to a string', ['INCR a'], RIGHTS, /^the writes that .* took during the import/],
  ['a write that a save hides', ["EVAL redis.call('INCR','a') 0", 'SAVE'], RIGHTS, /^the writes that /],
  ['no INFO', [], `${RIGHTS} -info`, /^any writes that .* its INFO does not count them/],
] as const) {
  t.test(`whether the source has stood still, with ${what}`, async (t) => {
    const { findings, items, redis } = await open(t, 'mover');
    await redis.ask(...`ACL SETUSER mover on nopass ${rights}`.split(' '));
    await redis.ask('SET', 'a', '1');
    for await (const _item of items()) for (const command of meanwhile) await redis.ask(...command.split(' '));
    const lines = (findings.document as { left_out: string[] }).left_out;
    t.strictSame(
      lines.map((line) => leftOut?.test(line) ?? line),
      leftOut === null ? [] : [true],
    );
  });
}

for (const [when, leftOut] of [
  ['never', null],
  ['from the start', /^any writes that the replica .* has missed, as its link to its primary was down/],
  ['for a full sync', /^any writes that the replica .* has missed/],
  ['at the end', /^any writes that the replica .* has missed/],
] as const) {
  t.test(`the source is a replica that is cut off ${when}`, async (t) => {
    const options = ['--repl-diskless-sync-delay', '0', '--enable-debug-command', 'local'];
    const primary = assertDefined(await startReferenceRedis(options), 'redis-server runs');
    t.teardown(() => primary.stop());
    const writer = await RawClient.open(primary.port);
    t.teardown(() => writer.close());
    await writer.ask('SET', 'a', '1');
    const { findings, items, redis } = await open(t, 'mover');
    await redis.ask(...`ACL SETUSER mover on nopass ${RIGHTS}`.split(' '));
    const linkIs = (status: string): Promise<unknown> =>
      retryUntil(`a link that is ${status}`, async () => (await redis.ask('INFO')).includes(`link_status:${status}`));
    const cutOff = async (): Promise<void> => {
      await writer.ask('CONFIG', 'SET', 'requirepass', 'unknown');
      await writer.ask('CLIENT', 'KILL', 'TYPE', 'replica');
      await linkIs('down');
    };
    const syncAgain = async (): Promise<void> => {
      await cutOff();
      await writer.ask('SET', 'a', '2');
      await writer.ask('DEBUG', 'CHANGE-REPL-ID');
      await writer.ask('CONFIG', 'SET', 'requirepass', '');
      await linkIs('up');
    };
    await redis.ask('REPLICAOF', '127.0.0.1', String(primary.port));
    await linkIs('up');
    if (when === 'from the start') await cutOff();
    for await (const _item of items()) {
      if (when === 'at the end') await cutOff();
      if (when === 'for a full sync') await syncAgain();
    }
    const lines = (findings.document as { left_out: string[] }).left_out;
    t.strictSame(
      lines.map((line) => leftOut?.test(line) ?? line),
      leftOut === null ? [] : [true],
    );
  });
}

t.test(
  'a collection that changes, vanishes or outgrows the limits between its pages is not taken for whole',
  async (t) => {
    const { findings, items, redis } = await open(t);
    const changes: Readonly<Record<string, readonly string[]>> = {
      popped: ['LPOP', 'popped'],
      deleted: ['DEL', 'deleted'],
      oversize: ['LSET', 'oversize', '-1', 'x'.repeat(LIMITS.valueBytes + 1)],
    };
    for (const key of Object.keys(changes))
      await runAll(
        redis,
        filling('RPUSH', key, 3100, (at) => [String(at)]),
      );
    const completed: string[] = [];
    for await (const { chunk, key } of items()) {
      if (chunk?.index === 0) await runAll(redis, [changes[key] ?? []]);
      if (chunk?.isLast === true) completed.push(key);
    }
    t.strictSame(completed, ['popped']);
    const { changed, over_limits: overLimits } = findings.document as Record<string, object>;
    t.strictSame(changed, { list: { count: 1, names: ['popped'] } });
    t.strictSame(overLimits, { value_too_large: { count: 1, names: ['oversize'] } });
  },
);
