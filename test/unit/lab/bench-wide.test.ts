import t from 'tap';
import { COMMAND_ROWS, nameOf } from '../../../bench/macro/wide/command-rows.js';
import { Inputs } from '../../../bench/macro/wide/inputs.js';
import { CALLS } from '../../../src/commands/index.js';

t.test('every data command has a row in the wide benchmark', async (t) => {
  const names = [...CALLS.values()]
    .flatMap((spec) => spec.shown?.subcommands?.map(({ name }) => name.replace('|', '-')) ?? [spec.name])
    .filter((name) => !name.endsWith('-help') && name !== 'object-freq'); // OBJECT FREQ only answers an error.
  const hasRow = (name: string): boolean =>
    COMMAND_ROWS.some(({ call, id }) => id === name && call.split('; ').map(nameOf).includes(name));
  t.strictSame(
    names.filter((name) => !hasRow(name)),
    [],
    'add the missing rows to bench/macro/wide/command-rows.ts',
  );
  t.equal(new Set(COMMAND_ROWS.map(({ id }) => id)).size, COMMAND_ROWS.length, 'ids are unique');
});

t.test('a seed determines the inputs, whose sizes are a hundred times apart', async (t) => {
  const draw = (seed: number): unknown => new Inputs(seed, 'small').fill('HSET <key> <member> <value>');
  t.strictSame(draw(1), draw(1));
  t.strictNotSame(draw(1), draw(2));
  t.equal(new Inputs(1, 'large').size, 100 * new Inputs(1, 'small').size);
});
