/** Leaders and followers of 0.4 and of this build agree at feature level 3. Only 0.4 logs lookup hints. */
import { join } from 'node:path';
import t from 'tap';
import { compareEffects, CURRENT, type Build } from '../fixtures/effects.js';
import { effort } from '../fixtures/effort.js';
import { requireReleased } from './build.js';

t.setTimeout(900_000);

async function load(folder: string): Promise<Build> {
  const execution = ['projection', 'request', 'slice'].map((name) => `replica/groups/execution/${name}`);
  const paths = ['commands/budget', 'kv/byte-writer', 'state-machine/index', ...execution];
  const modules = await Promise.all(paths.map((path) => import(join(folder, 'dist/src', `${path}.js`))));
  return Object.assign({}, ...modules) as Build;
}

const FOLDER = requireReleased('c9509517');
const RELEASED = await load(FOLDER);

// A flush of 0.4 did not list the expired keys that awaited their removal, so watches missed their end. The reference gets that one
// correction, in the scan without a size bound that lists a flush's keys, so that all changes can be compared exactly.
const { KvState } = (await import(join(FOLDER, 'dist/src/kv/state.js'))) as {
  KvState: { prototype: Record<'scan' | 'scanAt', (options: { maxBytes: number }, ...rest: unknown[]) => unknown> };
};
const { scan } = KvState.prototype;
KvState.prototype.scan = function (options, ...rest) {
  return options.maxBytes === Infinity ? this.scanAt(options, [], 0) : scan.call(this, options, ...rest);
};

t.test(
  'the entries of either leader give the same states, revisions, changes and events in the other build',
  async (t) => {
    compareEffects(t, RELEASED, RELEASED, effort(15, 400));
    compareEffects(t, CURRENT, RELEASED, effort(3, 50));
  },
);
