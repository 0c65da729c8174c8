/** The commands on HyperLogLogs, which are strings in the format of kv/hyperloglog.ts. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import type { Reply } from '../lua/reply.js';
import { estimate, InvalidSketch, REGISTERS, Sketch } from '../kv/hyperloglog.js';
import { cStringOf, stringOf, valueOf, wordOf } from './arguments.js';
import { Cardinalities } from './cardinalities.js';
import { defineCommands, type Run } from './definition.js';
import { isError, OK, TOO_LONG, type ErrorReply } from './replies.js';
import { anyNumber, key, multiple, string } from './syntax.js';
import type { Transaction } from './transaction.js';
import { stringEvent } from './values.js';

const INVALID: Record<InvalidSketch['reason'], ErrorReply> = {
  foreign: { error: 'WRONGTYPE Key is not a valid HyperLogLog string value.' },
  corrupt: { error: 'INVALIDOBJ Corrupted HLL object detected' },
};
/** PFMERGE publishes this event too. */
const PFADD = stringEvent('pfadd');

/** Turns an invalid sketch into an error reply. A command changes its key only after it has read every sketch. */
function replyingErrors(run: Run): Run {
  return (tx, args) => {
    try {
      return run(tx, args);
    } catch (error) {
      if (error instanceof InvalidSketch) return INVALID[error.reason];
      throw error;
    }
  };
}

function open(tx: Transaction, name: Uint8Array | undefined): Sketch | null {
  const item = tx.string(stringOf(name));
  return item === null ? null : new Sketch(tx.budget, valueOf(item));
}

/** Stores the sketch with the key's expiry, and returns `reply`; or an error if the sketch is too long for a value. */
function store(tx: Transaction, name: Uint8Array | undefined, sketch: Sketch, reply: Reply): Reply {
  const { bytes } = sketch;
  if (bytes.length > tx.valueBytes) return TOO_LONG;
  tx.beforeSketch?.(stringOf(name), sketch);
  tx.put(stringOf(name), bytes, tx.get(stringOf(name))?.expiresAtMs ?? null, true);
  return reply;
}

function storeChanged(tx: Transaction, name: Uint8Array | undefined, sketch: Sketch, reply: Reply): Reply {
  sketch.invalidateCache();
  const outcome = store(tx, name, sketch, reply);
  if (!isError(outcome)) tx.notify(PFADD, stringOf(name));
  return outcome;
}

const pfadd: Run = (tx, args) => {
  const found = open(tx, args[0]);
  const sketch = found ?? new Sketch(tx.budget);
  let hasChanged = found === null;
  for (let at = 1; at < args.length; at++) if (sketch.add(args[at] as Uint8Array)) hasChanged = true;
  return hasChanged ? storeChanged(tx, args[0], sketch, 1) : 0;
};

/** The cache of this thread, with room for about 330 dense sketches. */
const cardinalities = new Cardinalities(4 * 1024 * 1024);

/** Unlike Redis, PFCOUNT does not cache its result in the string, so it is a read that needs no log entry. */
const pfcount: Run = (tx, args) => {
  if (args.length === 1) {
    const sketch = open(tx, args[0]);
    return sketch === null ? 0 : (sketch.cached ?? cardinalities.of(stringOf(args[0]), sketch));
  }
  const registers = new Uint8Array(REGISTERS);
  for (const name of args) open(tx, name)?.registers(registers);
  return estimate(registers);
};

const pfmerge: Run = (tx, args) => {
  const registers = new Uint8Array(REGISTERS);
  let hasDense = false;
  for (const name of args) {
    const source = open(tx, name);
    source?.registers(registers);
    hasDense ||= source?.isDense === true;
  }
  const sketch = open(tx, args[0]) ?? new Sketch(tx.budget);
  if (hasDense) sketch.toDense();
  tx.budget.charge(REGISTERS);
  sketch.raiseAll(registers);
  return storeChanged(tx, args[0], sketch, OK);
};

const pfdebug: Run = (tx, [subcommand, name]) => {
  const sketch = open(tx, name);
  if (sketch === null) return { error: 'ERR The specified key does not exist' };
  const { isDense } = sketch;
  const word = wordOf(subcommand);
  if (word === 'encoding') return { status: isDense ? 'dense' : 'sparse' };
  if (word === 'decode') {
    return isDense ? { error: 'ERR HLL encoding is not sparse' } : latin1ToBytes(sketch.describeRuns());
  }
  if (word !== 'todense' && word !== 'getreg') {
    return { error: `ERR Unknown PFDEBUG subcommand '${cStringOf(subcommand)}'` };
  }
  sketch.toDense();
  const reply = word === 'getreg' ? Array.from(sketch.registers()) : Number(!isDense);
  return isDense ? reply : store(tx, name, sketch, reply);
};

const SELF_TEST_ELEMENTS = 100_000;
/** Six standard errors of the estimate. */
const SELF_TEST_ERROR = (6 * 1.04) / Math.sqrt(REGISTERS);

/** Checks at each power of ten that both encodings agree, and that the estimate is accurate. */
const pfselftest: Run = (tx) => {
  const sparse = new Sketch(tx.budget);
  const dense = new Sketch(tx.budget);
  dense.toDense();
  for (let count = 1, checkAt = 1; count <= SELF_TEST_ELEMENTS; count++) {
    const element = latin1ToBytes(String(count));
    sparse.add(element);
    dense.add(element);
    if (count < checkAt) continue;
    checkAt *= 10;
    const estimated = estimate(dense.registers());
    if (estimated !== estimate(sparse.registers())) return { error: 'TESTFAILED the encodings disagree' };
    if (Math.abs(Number(estimated) - count) > Math.ceil(SELF_TEST_ERROR * count)) {
      return { error: `TESTFAILED ${count} elements were estimated as ${estimated}` };
    }
  }
  return OK;
};

export const HYPERLOGLOG_COMMANDS = defineCommands('hyperloglog', [
  {
    name: 'pfadd',
    level: 2,
    since: '2.8.9',
    summary: 'Add elements to a HyperLogLog',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW insert'), anyNumber(string('element'))],
    work: 'value',
    run: replyingErrors(pfadd),
  },
  {
    name: 'pfcount',
    level: 2,
    since: '2.8.9',
    summary: 'Estimate the cardinality of the union of HyperLogLogs',
    flags: ['readonly'],
    arguments: [multiple(key('RW access'))],
    work: 'value',
    run: replyingErrors(pfcount),
  },
  {
    name: 'pfmerge',
    level: 2,
    since: '2.8.9',
    summary: 'Merge HyperLogLogs into one',
    flags: ['write', 'denyoom'],
    arguments: [key('RW access insert', 'destkey'), anyNumber(key('RO access', 'sourcekey'))],
    keys: [1, -1, 1],
    // Redis documents a source as required, but accepts none.
    arity: -2,
    work: 'unbounded',
    run: replyingErrors(pfmerge),
  },
  {
    name: 'pfdebug',
    level: 2,
    since: '2.8.9',
    summary: 'Inspect or convert the encoding of a HyperLogLog',
    flags: ['write', 'denyoom', 'admin'],
    arguments: [string('subcommand'), key('RW access')],
    work: 'value',
    run: replyingErrors(pfdebug),
  },
  {
    name: 'pfselftest',
    level: 2,
    since: '2.8.9',
    summary: 'Check the accuracy of the HyperLogLog implementation',
    flags: ['admin'],
    arguments: [],
    work: 'unbounded',
    run: pfselftest,
  },
]);
