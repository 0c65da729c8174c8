// Flips single bits of a checkpoint file, one at a time; reads in a child process, for LMDB may end it with a signal.
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import t from 'tap';
import { logIndex, term } from '../../src/base/brand.js';
import type { CheckpointMark } from '../../src/storage/storage.js';
import { writeLmdb } from '../fixtures/lmdb-file.js';
import { formedBy } from '../fixtures/membership.js';
import { testDirectory } from '../fixtures/test-directory.js';

t.setTimeout(240_000);

const KEYS = 1500;
const FLIPS = 250;
const MODULE = new URL('../../src/storage/legacy-lmdb/lmdb-reader.js', import.meta.url).href;

/** Reads everything. Prints a line per flip: `exact`, `refused`, or what else it was. */
const READER = `
  import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
  import { readLmdb } from ${JSON.stringify(MODULE)};
  const [, dir, work, from] = process.argv;
  const good = readFileSync(dir + '/gen-1.mdb');
  const keys = Array.from({ length: ${KEYS} }, (_, at) => 'key' + String(at).padStart(5, '0'));
  const valueOf = (key) => (key + '-').repeat(12);
  for (let flip = Number(from); flip < ${FLIPS}; flip++) {
    const at = Math.floor((flip + 0.37) * good.length / ${FLIPS});
    const bytes = Buffer.from(good);
    bytes[at] ^= 1 << (flip % 8);
    const place = work + '/' + flip;
    mkdirSync(place, { recursive: true });
    writeFileSync(place + '/gen-1.mdb', bytes);
    process.stdout.write(flip + ' ');
    const outcome = await readLmdb(place + '/gen-1.mdb', ({ mark, pairs }) => {
      const all = [...pairs()];
      const hasMark = mark?.index === 2 && Buffer.from(mark.meta).toString() === 'meta';
      return hasMark && all.length === keys.length && all.every(([key, value], at) =>
        key === keys[at] && Buffer.from(value).toString() === valueOf(key)) ? 'exact' : 'wrong';
    }).catch((error) => (error.code === 'checkpoint_corrupt' ? 'refused' : 'error ' + error.message));
    const result = { flip, outcome };
    rmSync(place, { recursive: true });
    process.stdout.write(JSON.stringify(result) + '\\n');
  }
`;

interface Outcome {
  readonly flip: number;
  readonly outcome: string;
}

function markAt(index: number): CheckpointMark {
  return {
    index: logIndex(index),
    term: term(1),
    membership: formedBy('n1'),
    meta: Buffer.from('meta'),
  };
}

/** Runs readers, each from behind the flip that ended the one before. */
async function readDamaged(dir: string, work: string): Promise<{ outcomes: Outcome[]; crashes: number }> {
  const outcomes: Outcome[] = [];
  let crashes = 0;
  for (let from = 0; from < FLIPS;) {
    const child = spawn(process.execPath, ['--input-type=module', '-e', READER, dir, work, String(from)], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    let output = '';
    child.stdout.on('data', (text: Buffer) => (output += text.toString()));
    const code = await new Promise((resolve) => child.once('close', resolve));
    const lines = output.split('\n').filter((line) => line !== '');
    for (const line of lines) {
      const json = line.slice(line.indexOf(' ') + 1);
      if (json !== '') outcomes.push(JSON.parse(json) as Outcome);
    }
    if (code === 0) break;
    crashes++;
    from = Number.parseInt(lines.at(-1) ?? String(from), 10) + 1;
  }
  return { outcomes, crashes };
}

t.test('a flipped bit is refused or does no harm: no wrong value, and no missing key', async (t) => {
  const dir = join(testDirectory(t), 'good');
  const path = join(dir, 'gen-1.mdb');
  const keys = Array.from({ length: KEYS }, (_, at) => `key${String(at).padStart(5, '0')}`);
  await writeLmdb(
    path,
    markAt(1),
    keys.map((key) => [key, Buffer.from('old')]),
  );
  await writeLmdb(
    path,
    markAt(2),
    keys.map((key) => [key, Buffer.from(`${key}-`.repeat(12))]),
  );
  const { outcomes, crashes } = await readDamaged(dir, join(t.testdirName, 'work'));
  t.equal(outcomes.length + crashes, FLIPS);
  t.strictSame(
    outcomes.filter(({ outcome }) => outcome !== 'exact' && outcome !== 'refused'),
    [],
  );
  const refused = outcomes.filter(({ outcome }) => outcome === 'refused').length;
  t.ok(refused > FLIPS / 10, 'most of what was hit is records');
  t.comment(`${FLIPS} bits: ${crashes} ended the process, and ${refused} were refused`);
});
