import { execFileSync } from 'node:child_process';
import t from 'tap';

const BUDGET = new URL('../../../src/commands/budget.js', import.meta.url).href;

t.test('a pinned class keeps fast properties, wherever a full collection falls', async (t) => {
  const program = `
    const { Budget } = await import(${JSON.stringify(BUDGET)});
    const isFast = () => %HasFastProperties(new Budget());
    console.log(Array.from({ length: 20 }, () => (gc(), isFast())).every(Boolean));`;
  const flags = ['--expose-gc', '--allow-natives-syntax', '--input-type=module', '--eval', program];
  t.equal(execFileSync(process.execPath, flags, { encoding: 'utf8' }), 'true\n');
});
