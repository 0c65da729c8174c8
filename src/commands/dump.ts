/** DUMP and RESTORE. The payload format is in algorithms/dump.ts. */
import { assertDefined } from '../base/assert.js';
import { LIMITS } from '../base/limits.js';
import type { KeyString } from '../kv/types.js';
import {
  decodeCollectionDump,
  decodeDump,
  encodeCollectionDump,
  encodeDump,
  isStringDump,
  type DumpedCollection,
  type DumpFault,
} from './algorithms/dump.js';
import { PayloadTooLong } from './algorithms/rdb.js';
import { integerOf, stringOf, valueOf, wordOf } from './arguments.js';
import { defineCommands, type Arguments, type Run } from './definition.js';
import { dumpedOf, fillFromDump, withoutExpired } from './dumped-collections.js';
import { toExpiry } from './expiry.js';
import { isError, NOT_AN_INTEGER, OK, SYNTAX_ERROR, TOO_LONG, type ErrorReply } from './replies.js';
import { REPLY_TOO_LARGE } from './reply-limit.js';
import { integer, key, optional, string, word } from './syntax.js';
import type { Reply, Transaction } from './types.js';
import { expiryTimeOf, genericEvent, notifyReplaced, remove, ttlStartOf } from './values.js';

/** Work units for a byte of a string's payload, which is checksummed and may be decompressed in JavaScript. */
const PAYLOAD_BYTE_WORK = 2;

export function dumpOf(tx: Transaction, name: KeyString): Reply {
  const item = tx.get(name);
  if (item === null) return null;
  if (item.type !== undefined) {
    const collection = assertDefined(tx.collection(name, item.type), 'the key exists');
    // The work limit bounds the payload of a logged call.
    const bytesMax = tx.budget.isLocal ? LIMITS.replyBytes : Number.POSITIVE_INFINITY;
    try {
      return encodeCollectionDump(dumpedOf(collection), tx.budget, bytesMax, tx.level);
    } catch (error) {
      if (error instanceof PayloadTooLong) return REPLY_TOO_LARGE;
      throw error;
    }
  }
  tx.budget.charge(PAYLOAD_BYTE_WORK * (item.end - item.start));
  return encodeDump(valueOf(item), tx.budget);
}

const dump: Run = (tx, args) => dumpOf(tx, stringOf(args[0]));

interface RestoreOptions {
  replaces: boolean;
  /** ABSTTL: the expiry is a Unix time instead of a time to live. */
  absolute: boolean;
}

/** IDLETIME and FREQ are validated and ignored, because neither is stored. */
function parseRestoreOptions(args: Arguments): RestoreOptions | ErrorReply {
  const options: RestoreOptions = { replaces: false, absolute: false };
  let access: 'idletime' | 'freq' | null = null;
  for (let at = 3; at < args.length; at++) {
    const word = wordOf(args[at]);
    if (word === 'replace') options.replaces = true;
    else if (word === 'absttl') options.absolute = true;
    else if ((word === 'idletime' || word === 'freq') && at + 1 < args.length && (access ?? word) === word) {
      access = word;
      const given = integerOf(args[++at]);
      if (given === null) return NOT_AN_INTEGER;
      if (word === 'idletime' && given < 0n) return { error: 'ERR Invalid IDLETIME value, must be >= 0' };
      if (word === 'freq' && (given < 0n || given > 255n)) {
        return { error: 'ERR Invalid FREQ value, must be >= 0 and <= 255' };
      }
    } else return SYNTAX_ERROR;
  }
  return options;
}

const FAULTS: Readonly<Record<DumpFault, ErrorReply>> = {
  corrupt: { error: 'ERR DUMP payload version or checksum are wrong' },
  other: { error: 'ERR Bad data format' },
  too_long: TOO_LONG,
};

/** Below feature level 2, RESTORE refuses collections and the payloads of later versions than Redis 7.0. */
function decode(tx: Transaction, payload: Uint8Array): Uint8Array | DumpedCollection | DumpFault {
  if (tx.level >= 2 && !isStringDump(payload)) {
    return decodeCollectionDump(payload, { meter: tx.budget, elementBytesMax: tx.valueBytes }, tx.level);
  }
  tx.budget.charge(PAYLOAD_BYTE_WORK * payload.length);
  const value = decodeDump(payload, tx.valueBytes, tx.level, tx.budget);
  if (typeof value !== 'string') tx.budget.charge(PAYLOAD_BYTE_WORK * Math.max(0, value.length - payload.length));
  return value;
}

function store(tx: Transaction, name: KeyString, value: Uint8Array | DumpedCollection, atMs: number | null): void {
  if (value instanceof Uint8Array) return tx.put(name, value, atMs);
  const collection = tx.create(name, value.type);
  fillFromDump(collection, value);
  tx.store(collection);
  if (atMs !== null) tx.setExpiry(name, atMs);
}

const restore: Run = (tx, args) => {
  const options = parseRestoreOptions(args);
  if (isError(options)) return options;
  const name = stringOf(args[0]);
  if (!options.replaces && tx.get(name) !== null) return { error: 'BUSYKEY Target key name already exists.' };
  const ttl = integerOf(args[1]);
  if (ttl === null) return NOT_AN_INTEGER;
  if (ttl < 0n) return { error: 'ERR Invalid TTL value, must be >= 0' };
  const decoded = decode(tx, args[2] as Uint8Array);
  if (typeof decoded === 'string') return FAULTS[decoded];
  const value = decoded instanceof Uint8Array ? decoded : withoutExpired(decoded, tx);
  const atMs = options.absolute ? ttl : ttl + BigInt(ttlStartOf(tx));
  const expiresAtMs = ttl === 0n ? null : toExpiry(atMs);
  if (value === null || (expiresAtMs !== null && expiresAtMs <= expiryTimeOf(tx))) remove(tx, name);
  else {
    notifyReplaced(tx, name);
    store(tx, name, value, expiresAtMs);
    tx.notify(genericEvent('restore'), name);
  }
  return OK;
};

export const DUMP_COMMANDS = defineCommands('generic', [
  {
    name: 'dump',
    level: 0,
    since: '2.6.0',
    summary: 'Return a serialized version of the value stored at the specified key.',
    flags: ['readonly'],
    arguments: [key('RO access')],
    work: 'value',
    run: dump,
  },
  {
    name: 'restore',
    level: 0,
    since: '2.6.0',
    summary: 'Create a key using the provided serialized value, previously obtained using DUMP.',
    flags: ['write', 'denyoom'],
    arguments: [
      key('OW update'),
      integer('ttl'),
      string('serialized-value'),
      optional(word('REPLACE')),
      optional(word('ABSTTL')),
      optional(integer('seconds', 'IDLETIME')),
      optional(integer('frequency', 'FREQ')),
    ],
    categories: { add: ['dangerous'] },
    work: 'value',
    run: restore,
  },
]);
