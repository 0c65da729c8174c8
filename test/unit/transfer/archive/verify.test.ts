/** Readers of an archive that has odd objects, or that retention changes meanwhile. */
import { Buffer } from 'node:buffer';
import { readdirSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { withArchive } from '../../../../src/transfer/archive/cluster/archived-backup.js';
import { overviewOf } from '../../../../src/transfer/archive/cluster/overview.js';
import { verifyArchive } from '../../../../src/transfer/archive/cluster/verify.js';
import { recordsOf, type Chain } from '../../../../src/transfer/archive/contents.js';
import { segmentName } from '../../../../src/transfer/archive/names.js';
import { sealObject } from '../../../../src/transfer/archive/objects.js';
import { openArchive, sealSegment, type Segment } from '../../../../src/transfer/archive/segments.js';
import type { Survey } from '../../../../src/transfer/archive/survey.js';
import type { ArchiveTarget } from '../../../../src/transfer/archive/target.js';
import { DirectoryTarget } from '../../../../src/transfer/archive/targets/directory-target.js';
import { forReading, unreadable } from '../../../../src/transfer/archive/unreadable.js';
import { ProgressLine } from '../../../../src/cli/output/progress-line.js';
import { unpackArchive } from '../../../compat/pinned/archive.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

t.setTimeout(120_000);

const nameOf = (sequence: number): string => segmentName({ sequence, writer: 'w' });
const namedIn = ({ damage }: Survey): string[] =>
  damage.map(({ message }) => message.replace(/^The object (\S+) of \S+/, '$1'));

function sample(t: Test): string {
  const folder = testDirectory(t);
  unpackArchive('archives/format-1', folder);
  return folder;
}

/** `around` wraps each read after the contents were opened. */
function verified(folder: string, around = (_name: string): void => undefined): Promise<Survey> {
  return withArchive(folder, (target, found) =>
    verifyArchive({ ...target, get: (name) => (around(name), target.get(name)) }, found, new ProgressLine()),
  );
}

/** Replaces the sample's log by 24 segments, in which one chain is renewed with each segment, and another with every sixth. */
async function aged(t: Test, batches = new Uint8Array(0)) {
  const folder = sample(t);
  const contents = (await openArchive(new DirectoryTarget(folder))).contents!;
  for (const name of readdirSync(join(folder, 'log'))) rmSync(join(folder, 'log', name));
  const chains = new Map<string, Chain>();
  const others = [...contents.records.values()].filter(({ kind }) => kind !== 'chain');
  const write = (sequence: number, first: number, blocks: Segment['blocks'] = []): void => {
    const records = [...others, ...[...chains.values()].filter(({ firstSequence }) => firstSequence >= first)];
    const segments = [{ writer: 'w', first, last: sequence - 1 }];
    const segment = { previous: null, summary: contents.summary, records, segments, blocks };
    writeFileSync(join(folder, nameOf(sequence)), sealSegment(nameOf(sequence), segment));
  };
  for (let sequence = 1; sequence <= 24; sequence++) {
    const blocks = recordsOf(contents, 'chain').map((chain, at) => {
      const age = (sequence - 1) % (at === 0 ? 1 : 6);
      const [id, index] = [`${at}-${sequence - age}`, chain.snapshotIndex + age + 1];
      const cursor = { ...chain.cursor, index };
      chains.set(id, { ...chain, id, cursor, firstSequence: sequence - age, lastSequence: sequence });
      return { chain: id, after: index - 1, last: index, batches: sequence === 2 ? batches : new Uint8Array(0) };
    });
    write(sequence, 1, blocks);
  }
  return { folder, write };
}

t.test('verify reads each segment twice, however the chains overlap', async (t) => {
  const reads: string[] = [];
  const survey = await verified((await aged(t)).folder, (name) => reads.push(name));
  t.strictSame([survey.damage, recordsOf(survey.contents, 'chain').length], [[], 28]);
  t.equal(reads.filter((name) => name.startsWith('log/')).length, 48);
});

for (const pass of [1, 2]) {
  t.test(`segments that expire during pass ${pass} of verify are no damage, and a lost one is`, async (t) => {
    const { folder, write } = await aged(t);
    rmSync(join(folder, nameOf(20)));
    let passes = 0;
    const survey = await verified(folder, (name) => {
      if (name !== nameOf(1) || ++passes !== pass) return;
      write(25, 7);
      for (let sequence = 1; sequence < 7; sequence++) rmSync(join(folder, nameOf(sequence)));
    });
    t.strictSame(namedIn(survey), [`${nameOf(20)} is missing`]);
    t.equal(Math.min(...recordsOf(survey.contents, 'chain').map(({ firstSequence }) => firstSequence)), 7);
  });
}

t.test('stray files are no damage, and do not move the end of the log', async (t) => {
  const { folder } = await aged(t);
  const strays = ['log/000000000090-zz', nameOf(999_999_999_999)];
  for (const name of strays) writeFileSync(join(folder, name), 'x');
  t.hasStrict(await openArchive(new DirectoryTarget(folder)), { lastSequence: 24, strays });
  t.strictSame((await verified(folder)).damage, []);
  writeFileSync(join(folder, nameOf(26)), 'torn');
  t.strictSame(namedIn(await verified(folder)), [`${nameOf(26)} is damaged`, 'log/000000000025-* is missing']);
});

t.test('an object that is unreadable, huge or malformed is named, and the earlier times stay', async (t) => {
  const { folder, write } = await aged(t);
  const [name, path] = [nameOf(24), join(folder, nameOf(24))];
  const check = async (what: string, each = name): Promise<void> => {
    const survey = await verified(folder);
    t.strictSame([namedIn(survey), survey.contents.segments.at(-1)?.last], [[`${each} ${what}`], 23]);
  };
  truncateSync(path, 2 ** 31 - 1);
  await check('is too large');
  writeFileSync(path, sealObject(name, [Buffer.from('\x01\0\0\0{')]));
  await check('is malformed');
  write(24, -1e12);
  await check('is malformed');
  rmSync(join(folder, nameOf(20)));
  symlinkSync(folder, join(folder, nameOf(20)));
  t.strictSame(namedIn(await verified(folder)).slice(1), [`${nameOf(20)} cannot be read: EISDIR`]);
});

t.test('a batch that cannot be decoded is damage', async (t) => {
  for (const batches of [Uint8Array.of(1, 9), Uint8Array.of(1, 3, 0xff, 0xff, 0xff)])
    t.strictSame(namedIn(await verified((await aged(t, batches)).folder)), [`${nameOf(2)} is malformed`]);
});

t.test('show lists no time whose objects are cold', async (t) => {
  const directory = new DirectoryTarget(sample(t));
  const target: ArchiveTarget = forReading({
    ...forReading(directory),
    get: (name) =>
      name.startsWith('data/')
        ? Promise.reject(unreadable(new KvorumError('external_refused'), 'cold'))
        : directory.get(name),
    async *list(folder) {
      for await (const object of directory.list(folder))
        yield folder === 'data/' ? { ...object, isCold: true } : object;
    },
  });
  const { contents } = await openArchive(target);
  const { damage, restorable } = await overviewOf(target, { contents: contents!, damage: [] }, false);
  t.strictSame(restorable, []);
  t.matchStrict(damage[0], /cannot be read: cold$/);
});

t.test('an archive opens although its listed segments are deleted behind a new full one', async (t) => {
  const { folder, write } = await aged(t);
  const target = new DirectoryTarget(folder);
  const deleted = Array.from({ length: 24 }, (_, at) => nameOf(at + 1));
  const get = target.get.bind(target);
  target.get = async (name) => {
    if (deleted.length > 0) write(25, 25);
    await target.delete(deleted.splice(0));
    return get(name);
  };
  const { contents, damage, fullSequence } = await openArchive(target);
  t.strictSame([contents !== null, damage, fullSequence], [true, [], 25]);
});
