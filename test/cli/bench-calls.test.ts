/** The calls of a request are counted on virtual time, so their budget holds on any machine. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import t from 'tap';

/** About 5 % above the counts. Raise one only for work that every such request needs. */
const BUDGETS = { SET: 2750, GET: 1510, HSET: 4520, script: 4140 };

const program = fileURLToPath(new URL('../../bench/macro/calls.js', import.meta.url));
const output = execFileSync(process.execPath, [program, '--files'], { encoding: 'utf8' });

t.test('a request stays within its budget of calls', (t) => {
  for (const [request, budget] of Object.entries(BUDGETS)) {
    const calls = Number(new RegExp(`^\\| ${request} \\| (\\d+) `, 'm').exec(output)?.[1]);
    t.ok(calls > budget / 2 && calls <= budget, `${request}: ${calls} calls, of at most ${budget}`);
  }
  t.end();
});

t.test('a SET runs the files that the architecture page names', (t) => {
  const page = readFileSync(new URL('../../../docs/architecture.md', import.meta.url), 'utf8');
  const [, steps = ''] = /^## The write path$(.*?)^Later,/ms.exec(page) ?? [];
  const named = [...steps.matchAll(/`(src\/[^`]+\.ts)`/g)].map(([, file]) => file);
  t.ok(named.length >= 6, 'a file for each step');
  const [ofSet = ''] = output.split('\n\n');
  t.strictSame(
    named.filter((file) => !ofSet.includes(`| ${file} |`)),
    [],
  );
  t.end();
});
