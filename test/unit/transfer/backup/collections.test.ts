import t from 'tap';
import { PartChecker } from '../../../../src/transfer/backup/format/checker.js';
import { ChunkCutter } from '../../../../src/transfer/backup/format/chunks.js';
import { FRAME, FrameDecoder, sealFrame, sealJson } from '../../../../src/transfer/backup/format/frames.js';
import { ItemWriter, readItems, type BackupItem } from '../../../../src/transfer/backup/format/items.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { LineJoiner, lineOf, readLine } from '../../../../src/transfer/shared/json/json-lines.js';
import { BACKLOG_BYTES, FrameSender } from '../../../../src/transfer/shared/cluster/frame-sender.js';
import { ItemSender } from '../../../../src/transfer/shared/cluster/senders.js';
import type { KvorumClient } from '../../../../src/client/client.js';
import type { Element } from '../../../../src/kv/collections/chunk.js';
import { exactly } from '../../../fixtures/patterns.js';

const STRING: BackupItem = {
  key: 'q',
  revision: 1,
  values: [{ source: Buffer.from('v'), start: 0, end: 1, expiresAtMs: null }],
};

/** A list of three chunks of 200 KiB. */
function chunksOf(key: string): [BackupItem, BackupItem, BackupItem] {
  const cutter = new ChunkCutter(key, 'list');
  const element: Element = { kind: 'value', value: Buffer.alloc(200 * 1024) };
  return [...cutter.add([element, element, element]), cutter.end(null)] as [BackupItem, BackupItem, BackupItem];
}

function checked(items: readonly BackupItem[], keys: number): unknown {
  const writer = new ItemWriter();
  for (const item of items) writer.add(item);
  const head = { keyspace: 'k', engine: 'raft', partition: 0, partitions: 1, revision: 1 };
  const frames = [sealJson(FRAME.part, head), sealFrame(FRAME.items, writer.take()), sealJson(FRAME.partEnd, { keys })];
  const checker = new PartChecker();
  return [...new FrameDecoder().read(Buffer.concat(frames))].map((frame) => checker.accept(frame)).at(-1);
}

t.test('a backup whose collection lacks or repeats a chunk is damaged', async (t) => {
  const [first, second, last] = chunksOf('a');
  t.matchStrict(checked([first, second, last, STRING], 2), { keys: 2, collections: 1 });
  const damages: [readonly BackupItem[], RegExp][] = [
    [[first, second], /without its last chunk before the frame/],
    [[first, second, STRING], /without its last chunk in the frame/],
    [[first, second, chunksOf('b')[2]], /without its last chunk/],
    [[first, last], /chunk 2 of a list out of order/],
    [[first, first, second, last], /chunk 0 of a list out of order/],
    [[second, last], /chunk 1 of a list out of order/],
  ];
  for (const [items, message] of damages)
    t.throws(() => checked(items, 1), { code: exactly('backup_damaged'), message });
});

function imported(...lines: readonly (object | string)[]): BackupItem[] {
  const joiner = new LineJoiner();
  const items = lines.flatMap((line, at) => {
    const read = readLine({ number: at + 1, text: typeof line === 'string' ? line : JSON.stringify(line) }, 'f');
    return read === null ? [] : [...joiner.itemsOf(read, `f:${at + 1}`)];
  });
  joiner.checkEnd('f ends');
  return items;
}

t.test('JSON lines keep every element exactly', async (t) => {
  const binary = { base64: '/w==' };
  const collections = {
    hash: [
      ['b', '1'],
      [binary, ''],
    ],
    list: ['é', binary, ''],
    set: ['a'],
    zset: [
      ['a', '-inf'],
      ['b', '-0'],
      ['c', 5e-324],
      ['d', 0.1],
      ['e', 'inf'],
    ],
    stream: [
      { kind: 'entry', id: '18446744073709551615-0', fields: ['f', binary] },
      { kind: 'counters', last_id: '18446744073709551615-1', entries_added: '9007199254740993', max_deleted_id: '1-1' },
      { kind: 'group', group: binary, last_delivered_id: '0-0', entries_read: null },
      { kind: 'consumer', group: binary, consumer: 'c', seen_ms: 5 },
      { kind: 'pending', group: binary, consumer: 'c', id: '1-1', delivered_ms: 4, deliveries: 2 },
    ],
  };
  for (const [type, elements] of Object.entries(collections)) {
    const line = { keyspace: 'k', key: 'a', type, elements, revision: 0, expires_at_ms: 9 };
    t.strictSame(
      imported(line).map((item) => lineOf('k', item)),
      [`${JSON.stringify(line)}\n`],
      type,
    );
  }
  const long = imported({ key: 'a', type: 'list', elements: Array.from({ length: 2500 }, (_, at) => String(at)) });
  t.equal(long.length, 3, 'a long line is cut into chunks');
  t.strictSame(imported(...long.map((item) => lineOf('k', item))), long);
});

t.test('JSON lines with an incomplete or impossible collection are refused', async (t) => {
  const part = (chunk: number, more: boolean): object => ({ key: 'q', type: 'list', chunk, more, elements: ['x'] });
  const stream = (...elements: readonly object[]): object => ({ key: 's', type: 'stream', elements });
  const entry = { kind: 'entry', id: '1-1', fields: ['f', 'v'] };
  const refusals: [readonly object[], RegExp][] = [
    [[part(0, true)], /f ends, and the list q lacks chunk 1/],
    [[part(0, true), { key: 'a', value: '1' }], /f:2 begins another key, and the list q lacks chunk 1/],
    [[part(0, true), { ...part(1, false), keyspace: 'other' }], /f:2 begins another key/],
    [[part(0, true), part(2, false)], /f:2 is chunk 2 of q, where chunk 1 belongs/],
    [[part(1, false)], /f:1 is chunk 1 of q, where chunk 0 belongs/],
    [[{ key: 'a', type: 'json', elements: ['x'] }], /as "type", which is one of string, hash/],
    [[{ key: 'a', type: 'list', elements: [] }], /a list without "elements"/],
    [[{ key: 'a', type: 'list', elements: ['x'], value: 'y' }], /"value", which is no part of a list/],
    [[{ key: 'a', elements: ['x'] }], /"elements", which is no part of a key/],
    [[{ key: 'a', type: 'set', elements: [1] }], /where a set needs a string/],
    [[{ key: 'a', type: 'set', elements: ['\ud800'] }], /half of a surrogate pair/],
    [[{ key: 'a', type: 'hash', elements: [['f']] }], /needs \[field, value\]/],
    [[{ key: 'a', type: 'zset', elements: [['m', 'nan']] }], /needs a number/],
    [[stream({ ...entry, fields: ['f'] })], /"fields"/],
    [[stream({ ...entry, id: '18446744073709551616-0' })], /a stream id/],
    [[stream(entry, entry)], /f:1 has stream ids that do not ascend/],
    [[stream({ kind: 'consumer', group: 'g', consumer: 'c', seen_ms: 1 })], /before its group/],
  ];
  for (const [lines, message] of refusals) t.throws(() => imported(...lines), { code: exactly('usage'), message });
});

t.test(
  'the chunks of a collection are sent one request at a time, in order with other writes of its key',
  async (t) => {
    const requests: Record<string, string[]> = {};
    const loads: unknown[] = [];
    const running = new Set<string>();
    const restoreItems: KvorumClient['restoreItems'] = async (_keyspace, body, options) => {
      const items = [...readItems(body)];
      if (!loads.includes(options?.load)) loads.push(options?.load);
      const shown = items.map(({ chunk, key }) => `${key}${chunk?.expiresAtMs === 1 ? '!' : (chunk?.index ?? '')}`);
      const key = items[0]?.key ?? '';
      const own = (requests[key] ??= []);
      own.push(`${running.has(key) ? 'concurrently ' : ''}${shown.join()}@${loads.indexOf(options?.load)}`);
      running.add(key);
      await new Promise(setImmediate);
      running.delete(key);
      if (own.length === 3) throw new KvorumError('outcome_unknown');
      return { keys: items.filter(({ chunk }) => chunk?.isLast !== false).length, expired: 0 };
    };
    const sender = new ItemSender({ restoreItems }, () => undefined);
    for (const item of [STRING, ...chunksOf('q'), ...chunksOf('cut').slice(0, 2), STRING]) await sender.add('k', item);
    t.strictSame(await sender.finish(), { keys: 3, expired: 0 });
    t.strictSame(requests, { q: ['q@0', 'q0@1', 'q1@1', 'q1@1', 'q2@1', 'q@0'], cut: ['cut0@2', 'cut!@2'] });
  },
);

/** A client whose requests end only when the test settles them. */
function stalledClient(): { readonly client: KvorumClient; readonly pending: ((failure?: Error) => void)[] } {
  const pending: ((failure?: Error) => void)[] = [];
  const restoreItems: KvorumClient['restoreItems'] = () =>
    new Promise((resolve, reject) => {
      pending.push((failure) => (failure === undefined ? resolve({ keys: 1, expired: 0 }) : reject(failure)));
    });
  return { client: { restoreItems } as KvorumClient, pending };
}

t.test('large collections with different keys are loaded concurrently', async (t) => {
  const { client, pending } = stalledClient();
  await new ItemSender(client, () => undefined).addDistinct('k', [...chunksOf('a'), ...chunksOf('b')]);
  t.equal(pending.length, 2, 'the first frame of each');
});

t.test('frames shrink when the cluster slows down', async (t) => {
  let [nowMs, requestMs] = [0, 0];
  t.capture(performance, 'now', () => nowMs);
  const restoreItems = (): Promise<{ keys: number; expired: number }> => {
    nowMs += requestMs;
    return Promise.resolve({ keys: 1, expired: 0 });
  };
  const sender = new FrameSender({ restoreItems }, () => undefined);
  const kibs: number[] = [];
  for (requestMs of [10, 10, 10, 5000, 10_000, 10_000]) {
    await sender.send('k', new Uint8Array(1));
    await sender.idle();
    kibs.push(sender.frameBytes / 1024);
  }
  t.strictSame(kibs, [64, 128, 256, 256, 128, 64]);
});

t.test('the source runs ahead of the cluster by a bounded backlog, which a failure discards', async (t) => {
  const { client, pending } = stalledClient();
  const sender = new FrameSender(client, () => undefined);
  const body = new Uint8Array(BACKLOG_BYTES / 64);
  let accepted = 0;
  const sending = (async (): Promise<never> => {
    for (; ; accepted++) await sender.send('k', body);
  })();
  await new Promise(setImmediate);
  t.strictSame([accepted, pending.length, sender.frameBytes], [7, 4, 32_768], 'until the cluster has shown its speed');
  for (let answers = 0; answers < 3; answers++) {
    pending.shift()?.();
    await new Promise(setImmediate);
  }
  t.strictSame([accepted, pending.length, sender.frameBytes], [66, 7, 262_144]);
  pending.shift()?.();
  await new Promise(setImmediate);
  t.equal(accepted, 67, 'a written frame makes room for one more');
  pending.shift()?.(new KvorumError('forbidden'));
  await t.rejects(sending, { code: exactly('forbidden') });
  for (const settle of pending.splice(0)) settle();
  await t.rejects(sender.idle(), { code: exactly('forbidden') });
  t.equal(pending.length, 0);
});

t.test('distinct keys all arrive, with strings and small collections in separate frames', async (t) => {
  const frames: BackupItem[][] = [];
  const restoreItems: KvorumClient['restoreItems'] = async (_keyspace, body) => {
    const items = [...readItems(body)];
    frames.push(items);
    return { keys: items.filter(({ chunk }) => chunk?.isLast !== false).length, expired: 0 };
  };
  const sender = new ItemSender({ restoreItems }, () => undefined);
  const source = Buffer.alloc(100_000);
  const pairs = Array.from({ length: 110 }, (_, at): BackupItem[] => {
    const cutter = new ChunkCutter(`list${at}`, 'list');
    const values = [{ source, start: 0, end: source.length, expiresAtMs: null }];
    return [
      { key: `string${at}`, revision: 0, values },
      ...cutter.add([{ kind: 'value', value: source }]),
      cutter.end(null),
    ];
  });
  const items = [...pairs.flat(), ...chunksOf('large')];
  await sender.addDistinct('k', items);
  t.strictSame(await sender.finish(), { keys: 221, expired: 0 });
  t.strictSame(
    frames
      .flat()
      .map(({ key }) => key)
      .sort(),
    items.map(({ key }) => key).sort(),
  );
  t.ok(frames.every((frame) => new Set(frame.map(({ chunk }) => chunk === undefined)).size === 1));
});
