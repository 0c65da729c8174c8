// Runs the benchmarks that bench/README.md names in its `<!-- figures: program arguments -->` blocks, one after another,
// and replaces the content of each block with the command, the commit and the tables that it printed. Naming programs
// runs only their blocks.
// `node dist/bench/macro/figures.js [machine peers/main idle …]`

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describeMachine } from '../../src/lab/workload/machine.js';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const PAGE = join(ROOT, 'bench/README.md');
const BLOCK = /(<!-- figures: (.+?) -->\n)[^]*?(<!-- end -->)/g;
const TABLE = /(?:^\|.*\n)+/gm;

const { commit, cores, cpu, date, memoryGiB, node } = describeMachine();
const MACHINE = `${cpu}, **${cores} cores**, ${memoryGiB} GiB, Node ${node}.\n`;

function tablesOf(command: string): string {
  const [program = '', ...args] = command.split(' ');
  const words = [`dist/bench/macro/${program}.js`, ...args];
  process.stderr.write(`${words.join(' ')}\n`);
  const output = execFileSync(process.execPath, words, {
    cwd: ROOT,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const tables = output.match(TABLE);
  if (tables === null) throw new Error(`${program} printed no table`);
  return [`\`node ${words.join(' ')}\` at commit \`${commit}\`, ${date.slice(0, 10)}\n`, ...tables].join('\n');
}

const wanted = process.argv.slice(2);
// The page is saved after each block, so that a failing program does not discard the figures before it.
let page = readFileSync(PAGE, 'utf8');
for (const [block, start, command = '', end] of page.matchAll(BLOCK)) {
  if (wanted.length > 0 && !wanted.includes(command.split(' ')[0] ?? '')) continue;
  const content = command === 'machine' ? MACHINE : tablesOf(command);
  page = page.replace(block, () => `${start}\n${content}\n${end}`);
  writeFileSync(PAGE, page);
}
execFileSync(join(ROOT, 'node_modules/.bin/oxfmt'), [PAGE], { cwd: ROOT, stdio: 'ignore' });
