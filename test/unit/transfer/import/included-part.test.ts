import t from 'tap';
import { Exclusions } from '../../../../src/transfer/import/applier/exclusions.js';
import { includedPart } from '../../../../src/transfer/import/applier/included-part.js';

function partOf(line: string): string | null {
  const [name = '', ...args] = line.split(' ');
  const part = includedPart(
    name,
    args.map((word) => Buffer.from(word)),
    new Exclusions(['x*', 'é']),
  );
  return part === null ? null : [part[0], ...part[1].map(String)].join(' ');
}

t.test('a command keeps its effect on the imported keys', async (t) => {
  for (const line of ['set a x', 'json.set a $ 1', 'rename a b']) t.equal(partOf(line), line);
  for (const line of [
    'set é 1',
    'json.set x $ 1',
    'ft.create i',
    'copy a x',
    'zunionstore x 2 a b',
    'bitop OR x a',
    'sort a STORE x',
  ])
    t.equal(partOf(line), null, line);
  for (const [line, part] of Object.entries({
    'del x a x2 b': 'del a b',
    'msetnx x 1 a x': 'mset a x',
    'msetex 2 a 1 x 2 PXAT 9': 'msetex 1 a 1 PXAT 9',
    'rename a x': 'del a',
    'lmove a x LEFT RIGHT': 'lpop a',
    'rpoplpush a x': 'rpop a',
    'smove a x m': 'srem a m',
    'smove x a m': 'sadd a m',
  }))
    t.equal(partOf(line), part);
});

t.test('a command that needs an excluded value stops the import', async (t) => {
  for (const line of ['rename x a', 'copy x a', 'sunionstore a b x', 'lmove x a LEFT LEFT'])
    t.throws(() => partOf(line), { message: /on the key a, with the value of an excluded key/ }, line);
});
