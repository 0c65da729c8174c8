import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { generateCommandDocs } from '../../../../manual/redis-commands.js';
import { COMMANDS } from '../../../../../src/api/resp/commands/registry.js';
import { projectRoot } from '../../../../fixtures/project-root.js';

t.test('the table of commands in docs/redis-commands.md is current', async (t) => {
  const page = readFileSync(join(projectRoot(), 'docs/redis-commands.md'), 'utf8');
  t.equal(page, generateCommandDocs(page), 'run `node scripts/docs.mjs` after a build');
  const rows = page.split('\n').filter((line) => line.startsWith('| '));
  const missing = COMMANDS.all.filter(({ name }) => !rows.some((row) => row.includes(`\`${name.toUpperCase()}\``)));
  t.strictSame(
    missing.map(({ name }) => name),
    [],
  );
});
