/** The commands that apply to keys of any type, and to the keyspace as a whole. Expiry and iteration have their own files. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { isMoveKeyOf05 } from '../base/legacy-move-keys.js';
import { LIMITS } from '../base/limits.js';
import { createPrng } from '../base/prng.js';
import { PRIVATE_RECORDS_LEVEL } from '../kv/feature-level.js';
import { integerIn } from '../kv/paged-string.js';
import type { Item, KeyString, Operation } from '../kv/types.js';
import { integerOf, stringOf, wordOf } from './arguments.js';
import { container, type SubcommandDefinition } from './container.js';
import { defineCommands, type Run, type ToOperations } from './definition.js';
import { encodingOf } from './encodings.js';
import { keys, scan } from './key-iteration.js';
import { typeOf } from './matching.js';
import { NO_SUCH_KEY, NOT_AN_INTEGER, OK, SYNTAX_ERROR, unsupportedError } from './replies.js';
import { integer, key, multiple, oneOf, optional, pattern, string, word } from './syntax.js';
import type { Transaction, Reply } from './types.js';
import { genericEvent, notifyReplaced, remove, stringEvent } from './values.js';

const del: Run = (tx, args) => {
  const removed = args.filter((name) => remove(tx, stringOf(name)));
  // Queue libraries delete every key that a job may have, and most of those are absent.
  tx.logAs?.(removed);
  return removed.length;
};

/** DEL as operations. An impossible key gets none. Another replica may have a higher `limits.keyBytes` than this one. */
const deleteOperations: ToOperations = (args) => ({
  operations: args
    .filter(({ length }) => length > 0 && length <= LIMITS.keyBytesCeiling)
    .map((name): Operation => ({ op: 'delete', key: stringOf(name) })),
  reply: (results) => results.filter(({ status }) => status === 'deleted').length,
});

/** EXISTS and TOUCH count a key as often as it is named. */
const exists: Run = (tx, args) => args.filter((name) => tx.has(stringOf(name))).length;

/** Below feature level 5, MOVE renames a key to and from a key of its own. Its subscribers see a delete in one database and a write in the other. */
function notifyRenamed(tx: Transaction, from: KeyString, to: KeyString): void {
  const isOld = tx.level < PRIVATE_RECORDS_LEVEL;
  if (isOld && isMoveKeyOf05(to)) return tx.notify(genericEvent('del'), from);
  if (isOld && isMoveKeyOf05(from))
    return tx.notify(tx.get(to)?.type === undefined ? stringEvent('set') : genericEvent('restore'), to);
  tx.notify(genericEvent('rename_from'), from);
  tx.notify(genericEvent('rename_to'), to);
}

function rename(replaces: boolean): Run {
  return (tx, args) => {
    const from = stringOf(args[0]);
    const to = stringOf(args[1]);
    if (!tx.has(from)) return NO_SUCH_KEY;
    if (!replaces && tx.has(to)) return 0;
    if (from !== to) {
      if (replaces) notifyReplaced(tx, to);
      tx.rename(from, to);
      notifyRenamed(tx, from, to);
    }
    return replaces ? OK : 1;
  };
}

const OTHER_KEYSPACE = unsupportedError('ERR COPY works within one keyspace here: leave out DB', {
  reason: 'A script or transaction is for one keyspace',
  advice: 'Send COPY with DB by itself',
});

const copy: Run = (tx, args) => {
  let replaces = false;
  for (let at = 2; at < args.length; at++) {
    const word = wordOf(args[at]);
    if (word === 'db' && at + 1 < args.length)
      return integerOf(args[at + 1]) === null ? NOT_AN_INTEGER : OTHER_KEYSPACE;
    if (word !== 'replace') return SYNTAX_ERROR;
    replaces = true;
  }
  const from = stringOf(args[0]);
  const to = stringOf(args[1]);
  if (from === to) return { error: 'ERR source and destination objects are the same' };
  if (!tx.has(from) || (!replaces && tx.has(to))) return 0;
  if (replaces) notifyReplaced(tx, to);
  tx.copy(from, to);
  tx.notify(genericEvent('copy_to'), to);
  return 1;
};

/** Empties this keyspace synchronously, even with ASYNC. For FLUSHALL, the client's replica then empties the other keyspaces. */
const flush: Run = (tx, args) => {
  const word = wordOf(args[0]);
  if (args.length > 1 || (args.length === 1 && word !== 'async' && word !== 'sync')) return SYNTAX_ERROR;
  tx.clear();
  return OK;
};

/** RANDOMKEY picks one of the first SAMPLE_KEYS keys. */
const SAMPLE_KEYS = 1000;

/** RANDOMKEY is seeded with the time of the entry, so that every replica picks the same key. */
const randomkey: Run = (tx) => {
  if (tx.size === 0) return null;
  const { items } = tx.scan({ start: '', end: null, limit: SAMPLE_KEYS, maxBytes: LIMITS.scanBytes });
  const name = items[createPrng(tx.nowMs).between(0, items.length - 1)]?.[0];
  return name === undefined ? null : latin1ToBytes(name);
};

// OBJECT

/** Redis shares one object for each integer below this bound, and does not count its references. */
const SHARED_INTEGERS = 10_000n;
const UNCOUNTED = 2 ** 31 - 1;

function referencesOf(item: Item): Reply {
  const integer = item.type === undefined ? integerIn(item) : null;
  return integer !== null && integer >= 0n && integer < SHARED_INTEGERS ? UNCOUNTED : 1;
}

/** The reply of OBJECT FREQ, which is that of a Redis without an LFU policy. */
export const NO_LFU_POLICY =
  'ERR An LFU maxmemory policy is not selected, access frequency not tracked. ' +
  'Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.';

function idleSecondsOf(_item: Item, tx: Transaction, name: KeyString): Reply {
  return tx.idleSeconds?.(name) ?? { error: 'ERR Idle times are not known in transactions and scripts' };
}

type Inspect = (item: Item, tx: Transaction, name: KeyString) => Reply;

function inspecting(name: string, since: string, summary: string, inspect: Inspect): SubcommandDefinition {
  const run: Run = (tx, args) => {
    const inspected = stringOf(args[1]);
    const item = tx.get(inspected);
    return item === null ? null : inspect(item, tx, inspected);
  };
  return { name: `object|${name}`, since, summary, flags: ['readonly'], arguments: [key('RO')], run };
}

const OBJECT_SUBCOMMANDS = [
  inspecting('encoding', '2.2.3', 'Name the encoding that Redis would use for a value', (item, tx, name) =>
    latin1ToBytes(encodingOf(tx, name, item)),
  ),
  inspecting('refcount', '2.2.3', 'Get the number of references to a value', referencesOf),
  inspecting('idletime', '2.2.3', 'Get the seconds since the last access to a key', idleSecondsOf),
  inspecting('freq', '4.0.0', 'Get the access frequency of a key', () => ({ error: NO_LFU_POLICY })),
];

const OBJECT_HELP = [
  'ENCODING <key>',
  '    Return the kind of internal representation used in order to store the value',
  '    associated with a <key>.',
  'FREQ <key>',
  '    Return the access frequency index of the <key>. The returned integer is',
  '    proportional to the logarithm of the recent access frequency of the key.',
  'IDLETIME <key>',
  '    Return the idle time of the <key>, that is the approximated number of',
  '    seconds elapsed since the last access to the key.',
  'REFCOUNT <key>',
  '    Return the number of references of the value associated with the specified',
  '    <key>.',
];

const FLUSH_MODE = optional(oneOf('async', [word('ASYNC'), word('SYNC')]));

export const KEY_COMMANDS = defineCommands('generic', [
  {
    name: 'del',
    removes: 'only',
    level: 0,
    since: '1.0.0',
    summary: 'Delete a key',
    flags: ['write'],
    arguments: [multiple(key('RM delete'))],
    run: del,
    toOperations: deleteOperations,
  },
  {
    name: 'unlink',
    removes: 'only',
    level: 0,
    since: '4.0.0',
    summary: 'Delete a key',
    flags: ['write', 'fast'],
    arguments: [multiple(key('RM delete'))],
    run: del,
    toOperations: deleteOperations,
  },
  {
    name: 'exists',
    level: 0,
    since: '1.0.0',
    summary: 'Determine if a key exists',
    flags: ['readonly', 'fast'],
    arguments: [multiple(key('RO'))],
    lookup: 'notouch',
    run: exists,
  },
  {
    name: 'touch',
    level: 0,
    since: '3.2.1',
    summary: 'Alters the last access time of a key(s). Returns the number of existing keys specified.',
    flags: ['readonly', 'fast'],
    arguments: [multiple(key('RO'))],
    run: exists,
  },
  {
    name: 'type',
    level: 0,
    since: '1.0.0',
    summary: 'Determine the type stored at key',
    flags: ['readonly', 'fast'],
    arguments: [key('RO')],
    lookup: 'notouch',
    run: (tx, [name]) => ({ status: typeOf(tx.get(stringOf(name))) }),
  },
  {
    name: 'rename',
    level: 0,
    since: '1.0.0',
    summary: 'Rename a key',
    flags: ['write'],
    arguments: [key('RW access delete'), key('OW update', 'newkey')],
    creates: true,
    run: rename(true),
  },
  {
    name: 'renamenx',
    level: 0,
    since: '1.0.0',
    summary: 'Rename a key, only if the new key does not exist',
    flags: ['write', 'fast'],
    arguments: [key('RW access delete'), key('OW insert', 'newkey')],
    creates: true,
    run: rename(false),
  },
  {
    name: 'copy',
    level: 0,
    since: '6.2.0',
    summary: 'Copy a key',
    flags: ['write', 'denyoom'],
    arguments: [
      key('RO access', 'source'),
      key('OW update', 'destination'),
      optional(integer('destination-db', 'DB')),
      optional(word('REPLACE')),
    ],
    work: 'unbounded',
    run: copy,
  },
  container({
    name: 'object',
    level: 0,
    since: '2.2.3',
    summary: 'A container for object introspection commands',
    subcommands: OBJECT_SUBCOMMANDS,
    help: OBJECT_HELP,
    lookup: 'silent',
  }),
  {
    name: 'keys',
    level: 0,
    since: '1.0.0',
    summary: 'Find all keys matching the given pattern',
    flags: ['readonly'],
    arguments: [pattern('pattern')],
    categories: { add: ['dangerous'] },
    coversShard: true,
    work: 'unbounded',
    run: keys,
  },
  {
    name: 'scan',
    level: 0,
    since: '2.8.0',
    summary: 'Incrementally iterate the keys space',
    flags: ['readonly'],
    arguments: [
      integer('cursor'),
      optional(pattern('pattern', 'MATCH')),
      optional(integer('count', 'COUNT')),
      optional(string('type', 'TYPE')),
    ],
    coversShard: true,
    work: 'unbounded',
    run: scan,
  },
  {
    name: 'randomkey',
    level: 0,
    since: '1.0.0',
    summary: 'Return a random key from the keyspace',
    flags: ['readonly'],
    arguments: [],
    coversShard: true,
    work: 'unbounded',
    run: randomkey,
  },
  {
    name: 'dbsize',
    level: 0,
    since: '1.0.0',
    summary: 'Return the number of keys in the selected database',
    flags: ['readonly', 'fast'],
    arguments: [],
    group: 'server',
    categories: { add: ['keyspace'] },
    coversShard: true,
    run: (tx) => tx.size,
  },
  {
    name: 'flushdb',
    removes: 'only',
    level: 0,
    since: '1.0.0',
    summary: 'Remove all keys from the current database',
    flags: ['write'],
    arguments: [FLUSH_MODE],
    group: 'server',
    categories: { add: ['keyspace', 'dangerous'] },
    coversShard: true,
    run: flush,
  },
  {
    name: 'flushall',
    removes: 'only',
    level: 0,
    since: '1.0.0',
    summary: 'Remove all keys from the current keyspace',
    flags: ['write'],
    arguments: [FLUSH_MODE],
    group: 'server',
    categories: { add: ['keyspace', 'dangerous'] },
    coversShard: true,
    run: flush,
  },
]);
