import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { LIMITS } from '../../../../../src/base/limits.js';
import { readScript } from '../../../../../src/commands/execute.js';
import { ByteWriter } from '../../../../../src/kv/byte-writer.js';
import { readChunk, ReceiptAssembler, withReceipt } from '../../../../../src/replica/groups/execution/receipt.js';
import { PubSub } from '../../../../../src/replica/streams/pubsub/pubsub.js';
import { startRaft } from '../../../../fixtures/replica/engine-clusters.js';
import { call, run, script, textOf } from '../../../../fixtures/replica/scripts.js';

const MIB = 1024 * 1024;

const cluster = await startRaft(t);
await cluster.leader();
const follower = await cluster.follower();
await cluster.until('feature level 1', () => follower.member.featureLevel >= 1);

t.test('TIME in a read-only script is the current time although no key has ever expired', async (t) => {
  const seconds = script("return redis.call('TIME')[1]");
  const before = Number(await run(follower.keyspace, seconds));
  const read = Number(textOf(readScript(follower.member.reader, { ...seconds, name: 'eval_ro' }, LIMITS)));
  t.ok(before > 0 && read >= before - 1, `${read} follows ${before}`);
});

t.test('a transaction carries a script that it repeats only once', async (t) => {
  const large = script(`return redis.call('INCR', 'n') -- ${'x'.repeat(40_000)}`);
  const replies = await run(follower.keyspace, ...Array.from({ length: 1000 }, () => large));
  t.matchStrict(replies, /^1 2 3 .* 1000$/);
});

t.test('large values that short commands make lead to a checkpoint, and overwriting them does not', async (t) => {
  const small = await startRaft(t, { storage: { checkpointBytes: 4 * MIB } });
  const { keyspace, member } = await small.leader();
  const grow = (key: string): Promise<string> => run(keyspace, call('setrange', key, String(MIB - 1), 'x'));
  for (let count = 0; count < 8; count++) await grow('same');
  t.equal(member.checkpointIndex, 0);
  for (let count = 0; count < 4; count++) await grow(`key${count}`);
  await small.until('a checkpoint', () => member.checkpointIndex > 0, { timeoutMs: 10_000 });
});

t.test('decoding and publishing the messages of a script report progress, so that heartbeats go on', async (t) => {
  const message = { kind: 'channel', channel: 'caf\u00e9', payload: new Uint8Array(1) } as const;
  const answers = [{ replies: [1], published: Array.from({ length: 10_000 }, () => message) }];
  const [entry] = withReceipt({ ticket: 1, answers }, new Uint8Array(0), new ByteWriter());
  const chunk = assertDefined(readChunk(assertDefined(entry, 'an entry')), 'a receipt');
  const reports = { decoding: 0, publishing: 0 };
  const published = new ReceiptAssembler().add(chunk, () => reports.decoding++)?.answers[0]?.published ?? [];
  t.strictSame([published.length, published[0]], [10_000, message]);
  const pubsub = new PubSub();
  pubsub.onProgress = () => reports.publishing++;
  for (const each of published) pubsub.publish(each);
  t.ok(reports.decoding >= 5 && reports.publishing >= 5, JSON.stringify(reports));
});
