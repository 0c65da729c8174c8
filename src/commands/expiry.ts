/** The commands that set and read the expiry of a key, and the expiry options that SET and its variants share. */
import { cStringOf, integerOf, LLONG_MAX, LLONG_MIN, stringOf, wordOf } from './arguments.js';
import { defineCommands, type Arguments, type Run } from './definition.js';
import { invalidExpiry, isError, NOT_AN_INTEGER, type ErrorReply } from './replies.js';
import { integer, key, oneOf, optional, unixTime, word } from './syntax.js';
import type { Transaction } from './types.js';
import { EVENT, expiryTimeOf, remove, removeExpired, ttlStartOf } from './values.js';

/** The unit and the origin of an expiry argument. */
export interface ExpiryUnit {
  readonly milliseconds: 1n | 1000n;
  /** True if the expiry is a time to live rather than a Unix time. */
  readonly relative: boolean;
}

export const EX: ExpiryUnit = { milliseconds: 1000n, relative: true };
export const PX: ExpiryUnit = { milliseconds: 1n, relative: true };

export const EXPIRY_OPTIONS = [
  integer('seconds', 'EX'),
  integer('milliseconds', 'PX'),
  unixTime('unix-time-seconds', 'EXAT'),
  unixTime('unix-time-milliseconds', 'PXAT'),
];

/** The units of the expiry options, by lower-case option name. */
export const EXPIRY_UNITS: ReadonlyMap<string, ExpiryUnit> = new Map([
  ['ex', EX],
  ['px', PX],
  ['exat', { milliseconds: 1000n, relative: false }],
  ['pxat', { milliseconds: 1n, relative: false }],
]);

/** Clamps an expiry to the largest exact number, which is a time in the year 287396. */
export function toExpiry(atMs: bigint): number {
  return Math.min(Number(atMs), Number.MAX_SAFE_INTEGER);
}

/** Parses the expiry argument of SET, GETEX, SETEX or PSETEX into milliseconds since 1970. */
export function expiryOf(
  tx: Pick<Transaction, 'leadMs' | 'nowMs'>,
  argument: Uint8Array | undefined,
  unit: ExpiryUnit,
  command: string,
): number | ErrorReply {
  const startMs = ttlStartOf(tx); // Also a command that fails has used the time, which the replicated state records.
  const given = integerOf(argument);
  if (given === null) return NOT_AN_INTEGER;
  const atMs = given * unit.milliseconds + (unit.relative ? BigInt(startMs) : 0n);
  if (given <= 0n || atMs > LLONG_MAX) return invalidExpiry(command);
  return toExpiry(atMs);
}

const CONDITIONS: ReadonlySet<string> = new Set(['nx', 'xx', 'gt', 'lt']);
const NO_CONDITIONS: ReadonlySet<string> = new Set();

export function parseConditions(args: Arguments): ReadonlySet<string> | ErrorReply {
  const given = new Set<string>();
  for (const argument of args) {
    const word = wordOf(argument);
    if (!CONDITIONS.has(word)) return { error: `ERR Unsupported option ${cStringOf(argument)}` };
    given.add(word);
  }
  if (given.has('nx') && given.size > 1) {
    return { error: 'ERR NX and XX, GT or LT options at the same time are not compatible' };
  }
  if (given.has('gt') && given.has('lt')) {
    return { error: 'ERR GT and LT options at the same time are not compatible' };
  }
  return given;
}

/** Evaluates NX, XX, GT and LT. A key without an expiry has an infinite time to live. */
export function areMet(conditions: ReadonlySet<string>, current: number | undefined, next: number): boolean {
  if (conditions.has('nx') && current !== undefined) return false;
  if (conditions.has('xx') && current === undefined) return false;
  if (conditions.has('gt') && (current === undefined || next <= current)) return false;
  return !conditions.has('lt') || current === undefined || next < current;
}

/** EXPIRE and its variants. `unit` is in milliseconds; a `relative` time counts from now instead of from 1970. */
function expire(command: string, unit: 1n | 1000n, relative: boolean): Run {
  return (tx, args) => {
    const conditions = args.length === 2 ? NO_CONDITIONS : parseConditions(args.slice(2));
    if (isError(conditions)) return conditions;
    const given = integerOf(args[1]);
    if (given === null) return NOT_AN_INTEGER;
    const atMs = given * unit + (relative ? BigInt(given > 0n ? ttlStartOf(tx) : tx.nowMs) : 0n);
    if (given * unit < LLONG_MIN || atMs > LLONG_MAX) return invalidExpiry(command);
    const name = stringOf(args[0]);
    const item = tx.get(name);
    if (item === null) return 0;
    const expiresAtMs = toExpiry(atMs);
    if (!areMet(conditions, item.expiresAtMs, expiresAtMs)) return 0;
    if (expiresAtMs <= expiryTimeOf(tx))
      return Number(relative ? remove(tx, name) : removeExpired(tx, name, expiresAtMs));
    tx.setExpiry(name, expiresAtMs);
    tx.notify(EVENT.expire, name);
    return 1;
  };
}

const persist: Run = (tx, args) => {
  const name = stringOf(args[0]);
  const item = tx.get(name);
  if (item?.expiresAtMs === undefined) return 0;
  tx.setExpiry(name, null);
  tx.notify(EVENT.persist, name);
  return 1;
};

/** TTL and its variants, which reply -2 for a missing key and -1 for a key without an expiry. */
function expiry(unit: 1 | 1000, relative: boolean): Run {
  return (tx, args) => {
    const item = tx.get(stringOf(args[0]));
    if (item === null) return -2;
    if (item.expiresAtMs === undefined) return -1;
    // A key that has expired since the last log entry is still visible, so the remaining time can be negative.
    const milliseconds = relative ? Math.max(0, Math.round(item.expiresAtMs - tx.nowMs)) : item.expiresAtMs;
    return unit === 1 ? milliseconds : Math.floor((milliseconds + 500) / 1000);
  };
}

export const CONDITION = optional(oneOf('condition', [word('NX'), word('XX'), word('GT'), word('LT')]));

export const EXPIRY_COMMANDS = defineCommands('generic', [
  {
    name: 'expire',
    level: 0,
    since: '1.0.0',
    summary: "Set a key's time to live in seconds",
    flags: ['write', 'fast'],
    arguments: [key('RW update'), integer('seconds'), CONDITION],
    run: expire('expire', 1000n, true),
  },
  {
    name: 'pexpire',
    level: 0,
    since: '2.6.0',
    summary: "Set a key's time to live in milliseconds",
    flags: ['write', 'fast'],
    arguments: [key('RW update'), integer('milliseconds'), CONDITION],
    run: expire('pexpire', 1n, true),
  },
  {
    name: 'expireat',
    level: 0,
    since: '1.2.0',
    summary: 'Set the expiration for a key as a UNIX timestamp',
    flags: ['write', 'fast'],
    arguments: [key('RW update'), unixTime('unix-time-seconds'), CONDITION],
    run: expire('expireat', 1000n, false),
  },
  {
    name: 'pexpireat',
    level: 0,
    since: '2.6.0',
    summary: 'Set the expiration for a key as a UNIX timestamp specified in milliseconds',
    flags: ['write', 'fast'],
    arguments: [key('RW update'), unixTime('unix-time-milliseconds'), CONDITION],
    run: expire('pexpireat', 1n, false),
  },
  {
    name: 'persist',
    level: 0,
    since: '2.2.0',
    summary: 'Remove the expiration from a key',
    flags: ['write', 'fast'],
    arguments: [key('RW update')],
    run: persist,
  },
  {
    name: 'ttl',
    level: 0,
    since: '1.0.0',
    summary: 'Get the time to live for a key in seconds',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access')],
    lookup: 'notouch',
    run: expiry(1000, true),
  },
  {
    name: 'pttl',
    level: 0,
    since: '2.6.0',
    summary: 'Get the time to live for a key in milliseconds',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access')],
    lookup: 'notouch',
    run: expiry(1, true),
  },
  {
    name: 'expiretime',
    level: 0,
    since: '7.0.0',
    summary: 'Get the expiration Unix timestamp for a key',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access')],
    lookup: 'notouch',
    run: expiry(1000, false),
  },
  {
    name: 'pexpiretime',
    level: 0,
    since: '7.0.0',
    summary: 'Get the expiration Unix timestamp for a key in milliseconds',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access')],
    lookup: 'notouch',
    run: expiry(1, false),
  },
]);
