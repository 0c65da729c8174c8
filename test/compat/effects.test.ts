/** Leaders and followers of the last release and of this build agree on each other's entries. */
import { join } from 'node:path';
import t from 'tap';
import { compareEffects, CURRENT, type Build } from '../fixtures/effects.js';
import { effort } from '../fixtures/effort.js';
import { LAST_RELEASE, requireReleased } from './build.js';

t.setTimeout(900_000);

async function load(folder: string): Promise<Build> {
  const execution = ['projection', 'request', 'slice'].map((name) => `replica/groups/execution/${name}`);
  const paths = ['commands/budget', 'kv/byte-writer', 'state-machine/index', ...execution];
  const modules = await Promise.all(paths.map((path) => import(join(folder, 'dist/src', `${path}.js`))));
  return Object.assign({}, ...modules) as Build;
}

const RELEASED = await load(requireReleased(LAST_RELEASE));

t.test(
  'the entries of either leader give the same states, revisions, changes and events in the other build',
  async (t) => {
    compareEffects(t, RELEASED, RELEASED, effort(15, 400));
    compareEffects(t, CURRENT, RELEASED, effort(3, 50));
  },
);
