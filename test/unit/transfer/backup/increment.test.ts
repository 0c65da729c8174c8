import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { MAGIC } from '../../../../src/transfer/backup/format/documents.js';
import { FRAME, sealFrame, sealJson } from '../../../../src/transfer/backup/format/frames.js';
import { PartIncrement } from '../../../../src/transfer/backup/format/increment.js';
import { ItemWriter, type BackupItem } from '../../../../src/transfer/backup/format/items.js';
import { checksumOf, KeyWriter } from '../../../../src/transfer/backup/format/key-digest.js';
import { itemsOf, readChain } from '../../../../src/transfer/backup/backup-chain.js';
import { readEarlier } from '../../../../src/transfer/backup/earlier-backup.js';
import { effort } from '../../../fixtures/effort.js';
import { exactly } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

interface Value {
  readonly revision: number;
  readonly text: string;
}

/** A keyspace as a Map, with a revision for each change. */
class Model {
  revision = 0;
  readonly items = new Map<string, Value>();

  change(prng: Prng, changes: number, keys: number): void {
    for (let left = changes; left > 0; left--) {
      const key = `key ${prng.between(0, keys)}`;
      if (prng.between(0, 3) === 0) {
        if (this.items.delete(key)) this.revision++;
      } else this.items.set(key, { revision: ++this.revision, text: `${key} at ${this.revision}` });
    }
  }

  content(): (readonly [string, string])[] {
    return [...this.items].map(([key, { text }]) => [key, text] as const).sort(([a], [b]) => (a < b ? -1 : 1));
  }
}

/** At every fifth revision, a key is a list with one chunk for each word of its text. */
function savedItems([key, { revision, text }]: readonly [string, Value]): BackupItem[] {
  const source = Buffer.from(text);
  if (revision % 5 !== 0)
    return [{ key, revision, values: [{ source, start: 0, end: source.length, expiresAtMs: null }] }];
  return text.split(/(?= )/).map((word, index, { length }) => {
    const elements = Buffer.concat([Uint8Array.of(word.length), Buffer.from(word)]);
    const chunk = { type: 'list', index, isLast: index === length - 1, expiresAtMs: null, elements } as const;
    return { key, revision, values: [], chunk };
  });
}

/** Writes what `kvorum backup` writes of the model. `since`: the earlier file, or null. */
async function save(folder: string, name: string, model: Model, since: string | null): Promise<string> {
  const path = join(folder, name);
  const earlier = since === null ? null : await readEarlier(since, () => undefined);
  const part = earlier?.parts[0];
  const head = { keyspace: 'k', engine: 'raft', partitions: 1, partition: 0, revision: model.revision };
  const all = [...model.items].sort(([a], [b]) => (a < b ? -1 : 1));
  const changed = all.filter(([, { revision }]) => part === undefined || revision > part.revision);
  const same = all.filter((entry) => !changed.includes(entry));
  const items = new ItemWriter();
  for (const item of changed.flatMap(savedItems)) items.add(item);
  const itemsFrame = sealFrame(FRAME.items, items.take());
  const frames = [
    Buffer.from(MAGIC),
    sealJson(FRAME.file, {
      cluster: 'c',
      keyspaces: ['k'],
      taken_at_ms: model.revision,
      ...(earlier !== null && { continues: { sha256: earlier.sha256, taken_at_ms: earlier.taken_at_ms } }),
    }),
    sealJson(FRAME.part, { ...head, keys: all.length, ...(part !== undefined && { since: part.revision }) }),
    itemsFrame,
  ];
  if (part !== undefined) {
    const increment = new PartIncrement(part, all.length);
    const keys = new KeyWriter();
    for (const entry of same) keys.add(entry[0], checksumOf(savedItems(entry)[0] as BackupItem));
    for (const [kind, bytes] of [
      [FRAME.items, itemsFrame],
      [FRAME.unchanged, sealFrame(FRAME.unchanged, keys.take())],
    ] as const) {
      increment.accept({ kind, body: bytes.subarray(9), bytes, offset: 0 });
    }
    frames.push(...increment.finish(same.length));
  }
  frames.push(sealJson(FRAME.partEnd, { keys: changed.length, ...(part !== undefined && { unchanged: same.length }) }));
  const sha256 = createHash('sha256').update(Buffer.concat(frames)).digest('hex');
  writeFileSync(path, Buffer.concat([...frames, sealJson(FRAME.fileEnd, { sha256 })]));
  return path;
}

async function restored(paths: readonly string[]): Promise<(readonly [string, string])[]> {
  const { links, summary } = await readChain(paths.map((file) => ({ file, name: file })));
  const content: (readonly [string, string])[] = [];
  for await (const { chunk, key, values } of itemsOf(links[0] ?? [])) {
    const [value] = values;
    const before = (chunk?.index ?? 0) > 0 ? content.pop()?.[1] : '';
    const bytes = chunk?.elements.subarray(1) ?? value?.source.subarray(value.start, value.end) ?? [];
    content.push([key, `${before}${Buffer.from(bytes).toString()}`]);
  }
  t.equal(summary.keys, content.length);
  return content;
}

t.test('a full backup with its increments holds what was there at the last one, deletions included', async (t) => {
  const folder = testDirectory(t);
  for (let seed = 1; seed <= effort(4, 16); seed++) {
    const prng = createPrng(seed);
    const keys = prng.between(0, 1) === 0 ? 20 : 3000;
    const model = new Model();
    model.change(prng, 2 * keys, keys);
    const paths = [await save(folder, 'full', model, null)];
    for (let increment = 1; increment <= 3; increment++) {
      model.change(prng, prng.between(0, keys / 4), keys);
      paths.push(await save(folder, `increment-${increment}`, model, paths.at(-1) ?? null));
      t.strictSame(await restored(paths), model.content(), `seed ${seed}, increment ${increment}`);
    }
  }
});

t.test('files that do not continue each other are refused', async (t) => {
  const folder = testDirectory(t);
  const prng = createPrng(7);
  const model = new Model();
  model.change(prng, 200, 100);
  const full = await save(folder, 'full', model, null);
  model.change(prng, 10, 100);
  const first = await save(folder, 'first', model, full);
  model.change(prng, 10, 100);
  const second = await save(folder, 'second', model, first);
  const refusals: [readonly string[], RegExp][] = [
    [[first], /first is an increment: name the backup of .* before it/],
    [[full, second], /second continues the backup of .*, and not .*full, which is of/],
    [[full, second, first], /second continues/],
    [[full, full], /is a full backup, and continues none/],
  ];
  for (const [paths, message] of refusals) {
    await t.rejects(restored(paths), { code: exactly('backup_not_continued'), message });
  }
  t.strictSame(await restored([full, first, second]), model.content());
});

t.test('another keyspace with the same name is not taken for the earlier one', async (t) => {
  const folder = testDirectory(t);
  for (const keys of [50, 5000]) {
    const [before, after] = [new Model(), new Model()];
    before.change(createPrng(1), keys, keys);
    after.change(createPrng(2), 3 * keys, keys);
    const full = await save(folder, 'full', before, null);
    await t.rejects(save(folder, 'increment', after, full), {
      code: exactly('backup_not_continued'),
      message: /Take a full backup/,
    });
  }
});

t.test('the same keys with the same revisions, but other values, are noticed', async (t) => {
  const folder = testDirectory(t);
  const [before, after] = [new Model(), new Model()];
  for (const [model, text] of [
    [before, 'one'],
    [after, 'other'],
  ] as const) {
    for (const key of ['a', 'b', 'c']) model.items.set(key, { revision: ++model.revision, text });
  }
  const full = await save(folder, 'full', before, null);
  await t.rejects(save(folder, 'increment', after, full), { code: exactly('backup_not_continued') });
});
