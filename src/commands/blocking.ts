/**
 * The blocking pops of lists and sorted sets. Each runs the plain pop of its type on the first key that exists, and
 * declares what it waits for otherwise (wait.ts).
 */
import { assertDefined } from '../base/assert.js';
import { collectionLength } from '../kv/collections/header.js';
import type { CollectionType } from '../kv/types.js';
import { stringOf } from './arguments.js';
import { defineCommands, type Arguments, type Definition } from './definition.js';
import { LIST_COMMANDS, listEndOf, parseMultiPop } from './lists.js';
import { isError, NULL_ARRAY, SYNTAX_ERROR, WrongType, type ErrorReply } from './replies.js';
import { parseScoredMultiPop, SORTED_SET_COMMANDS } from './sorted-sets.js';
import { double, key, multiple } from './syntax.js';
import type { CallSpec, Reply, Transaction } from './types.js';
import { timeoutOf, type Source } from './wait.js';

/** A parsed call. */
interface Pop {
  readonly timeoutMs: number | ErrorReply;
  readonly keys: Arguments;
  /** The most elements to pop. */
  readonly count: number;
  /** Returns the arguments of the call for one of its keys alone. */
  narrowed(name: Uint8Array): Arguments;
}

type Parse = (args: Arguments, level?: number) => Pop | ErrorReply;

const TIMEOUT = double('timeout');
const ONE = Uint8Array.of(0x31);

function plain(name: string): CallSpec {
  const spec = [...LIST_COMMANDS, ...SORTED_SET_COMMANDS].find((each) => each.name === name);
  return assertDefined(spec, `the command ${name} is defined`);
}

/** The number of elements of a key; 0 if it is absent. Throws WrongType. */
function lengthOf(tx: Transaction, name: string, type: CollectionType): number {
  const item = tx.get(name);
  if (item === null) return 0;
  if (item.type !== type) throw new WrongType();
  return collectionLength(item);
}

/** The behavior of a command that `parse` parses, and that `pop` runs once its arguments are known to be valid. */
function waiting(
  type: CollectionType,
  parse: Parse,
  pop: (tx: Transaction, args: Arguments, keys: Arguments) => Reply,
): Pick<Definition, 'level' | 'run' | 'blocks'> {
  const sourceOf = (name: string, args: Arguments): Source => ({
    key: name,
    args,
    queue: type,
    supply: (tx) => lengthOf(tx, name, type),
  });
  return {
    level: 2,
    run(tx, args) {
      const call = parse(args, tx.level);
      if (isError(call)) return call;
      return isError(call.timeoutMs) ? call.timeoutMs : pop(tx, args, call.keys);
    },
    blocks(args) {
      const call = parse(args);
      if (isError(call) || isError(call.timeoutMs)) return null;
      const sources = call.keys.map((name) => sourceOf(stringOf(name), call.narrowed(name)));
      return { timeoutMs: call.timeoutMs, demand: call.count, sources, joined: () => args };
    },
  };
}

const parseKeysAndTimeout: Parse = (args, level) => ({
  timeoutMs: timeoutOf(args.at(-1), level),
  keys: args.slice(0, -1),
  count: 1,
  narrowed: (name) => [name, ...args.slice(-1)],
});

/** BLPOP, BRPOP, BZPOPMIN and BZPOPMAX, which reply with the key and the reply of the plain command. */
function firstOfKeys(
  type: CollectionType,
  { run }: CallSpec,
): Pick<Definition, 'level' | 'run' | 'blocks' | 'arguments'> {
  return {
    arguments: [multiple(key('RW access delete')), TIMEOUT],
    ...waiting(type, parseKeysAndTimeout, (tx, _args, keys) => {
      const name = keys.find((each) => lengthOf(tx, stringOf(each), type) > 0);
      if (name === undefined) return NULL_ARRAY;
      const popped = run(tx, [name]);
      return isError(popped) ? popped : [name, popped].flat();
    }),
  };
}

/** BLMPOP and BZMPOP, whose arguments are a timeout and those of the plain command. */
function manyOfKeys(
  type: CollectionType,
  spec: CallSpec,
  parsePlain: (args: Arguments) => Pick<Pop, 'keys' | 'count'> | ErrorReply,
): Pick<Definition, 'level' | 'run' | 'blocks' | 'arguments' | 'since' | 'flags'> {
  const parse: Parse = (args, level) => {
    const call = parsePlain(args.slice(1));
    if (isError(call)) return call;
    const { count, keys } = call;
    const options = args.slice(2 + keys.length);
    const narrowed = (name: Uint8Array): Arguments => [...args.slice(0, 1), ONE, name, ...options];
    return { timeoutMs: timeoutOf(args[0], level), keys, count, narrowed };
  };
  return {
    since: '7.0.0',
    flags: ['write', 'blocking', 'movablekeys'],
    arguments: [TIMEOUT, ...spec.arguments],
    ...waiting(type, parse, (tx, args) => spec.run(tx, args.slice(1))),
  };
}

/** BLMOVE and BRPOPLPUSH, whose arguments are those of the plain command and a timeout. */
function move(spec: CallSpec): Pick<Definition, 'level' | 'run' | 'blocks' | 'arguments' | 'flags'> {
  const parse: Parse = (args, level) => {
    if (args.slice(2, -1).some((end) => listEndOf(end) === null)) return SYNTAX_ERROR;
    return { timeoutMs: timeoutOf(args.at(-1), level), keys: args.slice(0, 1), count: 1, narrowed: () => args };
  };
  return {
    flags: ['write', 'denyoom', 'blocking'],
    arguments: [...spec.arguments, TIMEOUT],
    ...waiting('list', parse, (tx, args) => spec.run(tx, args.slice(0, -1))),
  };
}

export const BLOCKING_COMMANDS = [
  ...defineCommands('list', [
    {
      name: 'blpop',
      removes: 'only',
      since: '2.0.0',
      summary: 'Remove and return the first element of one of several lists, or wait for one',
      flags: ['write', 'blocking'],
      ...firstOfKeys('list', plain('lpop')),
    },
    {
      name: 'brpop',
      removes: 'only',
      since: '2.0.0',
      summary: 'Remove and return the last element of one of several lists, or wait for one',
      flags: ['write', 'blocking'],
      ...firstOfKeys('list', plain('rpop')),
    },
    {
      name: 'blmove',
      removes: 'moves',
      since: '6.2.0',
      summary: 'Move an element from an end of one list to an end of another, or wait for one',
      ...move(plain('lmove')),
    },
    {
      name: 'brpoplpush',
      removes: 'moves',
      since: '2.2.0',
      summary: 'Move the last element of one list to the front of another, or wait for one',
      ...move(plain('rpoplpush')),
    },
    {
      name: 'blmpop',
      removes: 'only',
      summary: 'Remove and return elements of one of several lists, or wait for some',
      ...manyOfKeys('list', plain('lmpop'), parseMultiPop),
    },
  ]),
  ...defineCommands('sorted-set', [
    {
      name: 'bzpopmin',
      removes: 'only',
      since: '5.0.0',
      summary: 'Remove and return the lowest member of one of several sorted sets, or wait for one',
      flags: ['write', 'blocking', 'fast'],
      ...firstOfKeys('zset', plain('zpopmin')),
    },
    {
      name: 'bzpopmax',
      removes: 'only',
      since: '5.0.0',
      summary: 'Remove and return the highest member of one of several sorted sets, or wait for one',
      flags: ['write', 'blocking', 'fast'],
      ...firstOfKeys('zset', plain('zpopmax')),
    },
    {
      name: 'bzmpop',
      removes: 'only',
      summary: 'Remove and return members of one of several sorted sets, or wait for some',
      ...manyOfKeys('zset', plain('zmpop'), parseScoredMultiPop),
    },
  ]),
];
