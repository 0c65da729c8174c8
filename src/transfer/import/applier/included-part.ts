/** Applies `--exclude` to the commands of a replication stream. Pure. */
import { Buffer } from 'node:buffer';
import { stringOf, wordOf } from '../../../commands/arguments.js';
import { CALLS, hasArity, keysOf } from '../../../commands/table.js';
import type { Exclusions } from './exclusions.js';
import { cannotApply } from './lane.js';
import { keysOfUnknown } from './propagated.js';

type Words = readonly Uint8Array[];
type Call = readonly [name: string, args: Words];

/** Commands that change only a search module's own records, which a snapshot passes over too. */
const INDEX_DEFINITION = /^_?ft\._?(?:create|alter|alias|dict|syn|config)/;
/** Commands that write their first key, and only read the others. */
const STORES_FIRST = /store$|^(?:bitop|pfmerge)$/;
/** Commands that write their last key, and only read the others. */
const STORES_LAST = /^(?:copy|sort|georadius|georadiusbymember)$/;

/** The effect of a command on the keys that are imported; null if it has none. Throws if it needs an excluded value. */
export function includedPart(name: string, args: Words, exclusions: Exclusions): Call | null {
  const spec = CALLS.get(name);
  if (spec === undefined && INDEX_DEFINITION.test(name)) return null;
  if (exclusions.patterns.length === 0) return [name, args];
  const isKnown = spec !== undefined && hasArity(spec, args);
  const keys = isKnown ? keysOf(spec, args) : keysOfUnknown(name, args).map(stringOf);
  const included = keys.map((key) => !exclusions.has(key));
  if (!included.includes(false)) return [name, args];
  if (!included.includes(true)) return null;
  const pairs = (words: Words): Words => words.filter((_, at) => included[at >> 1] ?? true);
  if (name === 'del' || name === 'unlink') return [name, args.filter((_, at) => included[at])];
  if (name === 'mset' || name === 'msetnx') return ['mset', pairs(args)];
  if (name === 'msetex') return [name, [Buffer.from(String(included.filter(Boolean).length)), ...pairs(args.slice(1))]];
  // PFCOUNT changes only a cached count.
  if (name === 'pfcount' || (STORES_FIRST.test(name) && included[0] === false)) return null;
  if (STORES_LAST.test(name) && included.at(-1) === false) return null;
  if (name === 'smove') return included[0] === true ? ['srem', args.toSpliced(1, 1)] : ['sadd', args.slice(1)];
  if (included[0] === true) {
    const source = args.slice(0, 1);
    if (name === 'rename' || name === 'renamenx') return ['del', source];
    if (name === 'rpoplpush' || name === 'lmove') return [wordOf(args[2]) === 'left' ? 'lpop' : 'rpop', source];
  }
  throw cannotApply(name, keys[included.indexOf(true)], 'with the value of an excluded key: exclude both or neither');
}
