import { systemClock } from '../../../base/clock.js';
import { dumpedBytes } from '../../../commands/algorithms/dump.js';
import { valueOf } from '../../../commands/arguments.js';
import { readFrom, storedBytes } from '../../../commands/memory-usage.js';
import type { KeyString, KvReader } from '../../../kv/types.js';
import type { Client } from '../client.js';
import { Refusal } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import type { Settings } from '../settings.js';
import { readCommand, type WaitCommand, type Waiting } from './command.js';
import { cString } from './subcommands.js';

/** The help text of DEBUG. Only harmless subcommands that application tests use are offered. */
const HELP = [
  'DEBUG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:',
  'ERROR <string>',
  '    Return a Redis protocol error with <string> as message. Useful for clients',
  '    unit tests to simulate Redis errors.',
  'LOADAOF, RELOAD [option ...]',
  '    Return OK: what was answered is in the log on the disk already.',
  'OBJECT <key>',
  '    Show low level info about `key` and associated value.',
  'SET-ACTIVE-EXPIRE 1',
  '    Return OK: expired keys are always removed in the background.',
  'SLEEP <seconds>',
  '    Let this connection wait for <seconds>. Decimals allowed. Others are served meanwhile.',
  'HELP',
  '    Print this help.',
];

/** The longest delay of a Node.js timer, in seconds. */
const SLEEP_SECONDS_MAX = 2 ** 31 / 1000;

type Answer = (out: ReplyWriter) => void;

function atOnce(answer: Answer): Waiting {
  return { timeoutMs: 0, poll: () => answer };
}

const OK: Answer = (out) => out.ok();

function sleep(request: Request): Waiting {
  // An invalid number counts as 0, as with strtod.
  const seconds = Math.min(Math.max(Number.parseFloat(request.byteString(2)) || 0, 0), SLEEP_SECONDS_MAX);
  return seconds === 0 ? atOnce(OK) : { timeoutMs: seconds * 1000, poll: (last) => (last ? OK : null) };
}

function prepare(request: Request, _client: Client): Waiting | Refusal {
  const { count } = request;
  if (request.is(1, 'help') && count === 2) {
    return atOnce((out) => {
      out.array(HELP.length);
      for (const line of HELP) out.simple(line);
    });
  }
  if (request.is(1, 'sleep') && count === 3) return sleep(request);
  if (request.is(1, 'error') && count === 3) return new Refusal(request.byteString(2));
  if (request.is(1, 'reload') || (request.is(1, 'loadaof') && count === 2)) return atOnce(OK);
  if (request.is(1, 'set-active-expire') && count === 3) {
    return request.is(2, '0') ? new Refusal('ERR Expired keys are always removed in the background') : atOnce(OK);
  }
  const named = cString(request.byteString(1)).slice(0, 128);
  return new Refusal(`ERR unknown subcommand or wrong number of arguments for '${named}'. Try DEBUG HELP.`);
}

/** The period of the 24-bit LRU clock of Redis. */
const LRU_SECONDS = 2 ** 24;

type Inspected = readonly [key: KeyString, settings: Settings];

/** The reply of DEBUG OBJECT, with the key's creation revision in place of the memory address. */
function describe(reader: KvReader, [key, settings]: Inspected): string | null {
  const item = reader.get(key);
  if (item === undefined) return null;
  const stored = item.type === undefined ? dumpedBytes(valueOf(item)) : storedBytes(readFrom(reader), key, item);
  const idle = reader.idleSeconds?.(key) ?? 0;
  const used = Math.floor(systemClock.wallMs() / 1000) - idle;
  const address = `Value at:0x${item.createRevision.toString(16).padStart(12, '0')} refcount:1`;
  const form = `encoding:${settings.encodingOf(reader, key, item)} serializedlength:${stored}`;
  return `${address} ${form} lru:${used % LRU_SECONDS} lru_seconds_idle:${idle}`;
}

const DEBUG_OBJECT = readCommand<Inspected, string | null>({
  name: 'object',
  kind: 'read',
  arity: 3,
  flags: ['readonly'],
  keys: [2, 2, 1],
  lookup: 'silent',
  group: 'server',
  since: '1.0.0',
  summary: 'Describe a key and its value',
  prepare: (request, { server }) => [request.byteString(2), server.settings],
  keysIn: ([key]) => [key],
  look: describe,
  answer: (out, line) => {
    if (line === null) out.error('ERR no such key');
    else out.simple(line);
  },
});

export const DEBUG: WaitCommand = {
  name: 'debug',
  kind: 'wait',
  arity: -2,
  flags: ['admin', 'noscript', 'loading', 'stale'],
  keys: [0, 0, 0],
  group: 'server',
  since: '1.0.0',
  summary: 'A container for debugging commands',
  prepare,
  readFor: (request) => (request.is(1, 'object') && request.count === 3 ? DEBUG_OBJECT : undefined),
};
