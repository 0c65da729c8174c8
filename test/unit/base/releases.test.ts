import { readFileSync } from 'node:fs';
import t from 'tap';
import { CURRENT_RELEASE, PROTOCOL_VERSIONS, RELEASES, releaseOf } from '../../../src/base/releases.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { VERSION } from '../../../src/version.js';
import { RELEASES as TESTED_COMMITS } from '../../compat/build.js';

t.test('the table ends with this build, and the compatibility tests cover every release in it', async (t) => {
  t.equal(RELEASES.at(-1), CURRENT_RELEASE);
  t.ok(VERSION.startsWith(`${CURRENT_RELEASE.name}.`));
  t.equal(CURRENT_RELEASE.level, SUPPORTED_LEVEL);
  t.strictSame(PROTOCOL_VERSIONS, { min: 15, max: CURRENT_RELEASE.protocol });
  t.strictSame(
    RELEASES.flatMap(({ commit }) => commit ?? []),
    TESTED_COMMITS,
  );
});

t.test('src/storage/FORMAT.md lists the same releases', async (t) => {
  const page = readFileSync(new URL('../../../../src/storage/FORMAT.md', import.meta.url), 'utf8').replaceAll(
    / +/g,
    ' ',
  );
  for (const { commit, level, name, protocol } of RELEASES) {
    const cells = [name, commit === null ? 'unreleased' : `\`${commit}\``, protocol, level];
    t.ok(page.includes(`| ${cells.join(' | ')} |`), name);
  }
});

t.test('no number falls from one release to the next', async (t) => {
  const rows = RELEASES.map(({ level, protocol }) => ({ level, protocol }));
  for (const column of Object.keys(rows[0] ?? {}) as (keyof (typeof rows)[number])[]) {
    const numbers = rows.map((row) => row[column]);
    t.strictSame(
      numbers,
      numbers.toSorted((a, b) => a - b),
      column,
    );
  }
});

t.test('a protocol version between two releases counts as the earlier one', async (t) => {
  t.strictSame(
    [1, 3, 5, 6, 13, 14].map((version) => releaseOf(version).name),
    ['0.1', '0.1', '0.1', '0.2', '0.8', '0.9'],
  );
});
