/** The calls of a request are counted on virtual time, so their budget holds on any machine. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import t from 'tap';

/** About 5 % above the counts. Raise one only for work that every such request needs. */
const BUDGETS = { SET: 2750, GET: 1510, HSET: 4520, script: 4140 };
/** The virtual cluster has neither sockets nor real files. */
const EDGE = ['src/base/direct-reads.ts', 'src/transport/tcp/sockets.ts', 'src/storage/node-file-system.ts'];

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
  const named = [...page.matchAll(/^\| \w+ +\| `(src\/[^`]*)` +\|(.*)/gm)].flatMap(([, directory, files = '']) =>
    [...files.matchAll(/`([^`]+)`/g)].map(([, file]) => `${directory}${file}`),
  );
  const [ofSet = ''] = output.split('\n\n');
  t.strictSame(
    named.filter((file) => !ofSet.includes(`| ${file} |`)),
    EDGE,
  );
  t.end();
});
