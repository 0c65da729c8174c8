// The data that rows work on. A fixture is loaded if a row names its key.

import type { Inputs, Words } from './inputs.js';

interface Fixture {
  /** A command, and the arguments that follow it for each element. */
  readonly add?: readonly [command: string, element: string];
  /** Runs once for each element, or for each key. */
  readonly each?: string;
  readonly once?: string;
  /** Answers the size, which no row may change. */
  readonly count?: string;
  readonly unit?: 'bytes' | 'keys';
}

const ELEMENTS_PER_COMMAND = 500;

const text = (key: string): Fixture => ({ once: `SET ${key} <text>`, count: `STRLEN ${key}`, unit: 'bytes' });
const hash = (key: string): Fixture => ({ add: [`HSET ${key}`, '<member> <value>'], count: `HLEN ${key}` });
const list = (key: string): Fixture => ({ add: [`RPUSH ${key}`, '<member>'], count: `LLEN ${key}` });
const set = (key: string, element = '<member>'): Fixture => ({ add: [`SADD ${key}`, element], count: `SCARD ${key}` });
const sorted = (key: string, element = '<index> <member>'): Fixture => ({
  add: [`ZADD ${key}`, element],
  count: `ZCARD ${key}`,
});
const stream = (key: string): Fixture => ({ each: `XADD ${key} <id> field <value>`, count: `XLEN ${key}` });

/** By key. Rows that replace elements have fixtures of their own, so that `<member>` exists in all others. */
const FIXTURES: Readonly<Record<string, Fixture>> = {
  '<key>': { each: 'SET <key> <value>', unit: 'keys' },
  spares: { each: 'SET spare:<member> <value>' },
  text: text('text'),
  text2: text('text2'),
  expiring: { ...text('expiring'), once: 'SET expiring <text> EX <ttl>' },
  growing: { once: 'SET growing <text>', unit: 'bytes' },
  zeros: { ...text('zeros'), once: 'SETBIT zeros <lastBit> 1' },
  prose: { once: 'MSET prose <paragraph> prose2 <paragraph>' },
  hash: hash('hash'),
  numbers: { ...hash('numbers'), add: ['HSET numbers', '<member> <index>'] },
  sessions: { ...hash('sessions'), each: 'HEXPIRE sessions <ttl> FIELDS 1 <member>' },
  set: set('set'),
  set2: set('set2', '<shifted>'),
  pool: set('pool'),
  sketch: { add: ['PFADD sketch', '<member>'] },
  sketch2: { add: ['PFADD sketch2', '<shifted>'] },
  list: list('list'),
  queue: list('queue'),
  zset: sorted('zset'),
  zset2: sorted('zset2', '<index> <shifted>'),
  names: sorted('names', '0 <member>'),
  ranking: sorted('ranking'),
  heap: sorted('heap'),
  places: { add: ['GEOADD places', '<longitude> <latitude> <member>'], count: 'ZCARD places' },
  stream: stream('stream'),
  log: { ...stream('log'), once: 'XGROUP CREATE log group $' },
  feed: { ...stream('feed'), once: 'XGROUP CREATE feed group $' },
  pending: { ...stream('pending'), once: 'XGROUP CREATE pending group 0; XREADGROUP GROUP group me STREAMS pending >' },
};

/** The names of the fixtures that a template uses. */
export function fixturesIn(template: string): string[] {
  return [...new Set(template.split(/;? /))].filter((word) => Object.hasOwn(FIXTURES, word));
}

/** The elements, bytes or keys of a fixture. */
export function sizeOf(name: string | undefined, inputs: Inputs): number {
  return inputs[FIXTURES[name ?? '']?.unit ?? 'size'];
}

export function countCommandOf(name: string): string | undefined {
  return FIXTURES[name]?.count;
}

export function* commandsToLoad(name: string, inputs: Inputs): Generator<Words, void, undefined> {
  const { add, each, once } = FIXTURES[name] ?? {};
  const size = sizeOf(name, inputs);
  if (add !== undefined)
    for (let from = 0; from < size; from += ELEMENTS_PER_COMMAND) {
      const length = Math.min(ELEMENTS_PER_COMMAND, size - from);
      yield [...add[0].split(' '), ...Array.from({ length }, (_, at) => inputs.fill(add[1], from + at)).flat(2)];
    }
  if (each !== undefined) for (let index = 0; index < size; index++) yield* inputs.fill(each, index);
  if (once !== undefined) yield* inputs.fill(once);
}
