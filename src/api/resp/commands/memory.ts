import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import { MEMORY_USAGE_CALL, MEMORY_USAGE_LEVEL, readMemoryUsage, samplesOf } from '../../../commands/memory-usage.js';
import { isError, type ErrorReply } from '../../../commands/replies.js';
import { integer, key, optional } from '../../../commands/syntax.js';
import { statusOf } from '../../../replica/routing/keyspace-admin.js';
import type { Client } from '../client.js';
import { humanBytes, memoryLimitBytes } from '../memory.js';
import { Refusal } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { readCommand, type LocalCommand } from './command.js';
import { container, type Subcommand } from './subcommands.js';

type Usage = readonly [key: string, samples: number, asksHolder: boolean];

function parseUsage(request: Request, { server }: Client): Usage | Refusal {
  const samples = samplesOf(request.shortLivedArguments());
  const asksHolder = (server.router.featureLevel?.current ?? 0) >= MEMORY_USAGE_LEVEL;
  return typeof samples === 'number' ? [request.byteString(2), samples, asksHolder] : Refusal.ofReply(samples);
}

const USAGE = readCommand<Usage, number | ErrorReply | null>({
  name: 'memory',
  kind: 'read',
  arity: -3,
  flags: ['readonly'],
  keys: [2, 2, 1],
  lookup: 'silent',
  group: 'server',
  since: '4.0.0',
  summary: 'Estimate the memory usage of a key',
  prepare: parseUsage,
  keysIn: ([key]) => [key],
  call: ([key, samples, asksHolder]) =>
    asksHolder ? { name: MEMORY_USAGE_CALL, args: [key, String(samples)].map(latin1ToBytes) } : undefined,
  look: (reader, [key, samples]) => readMemoryUsage(reader, key, samples),
  answer: (out, bytes) => {
    if (bytes === null) out.nil();
    else if (isError(bytes)) out.error(bytes.error);
    else out.integer(bytes);
  },
});

function keysOf({ principal, server }: Client): number {
  const readable = server.databases.filter(
    (keyspace) => keyspace !== undefined && principal.rights.countsKeys(keyspace.name),
  );
  return readable.reduce((sum, keyspace) => sum + (keyspace === undefined ? 0 : statusOf(keyspace).keys), 0);
}

/** MEMORY STATS for the replica's thread, with the fields of Redis that apply here. */
function stats(client: Client, _request: Request, out: ReplyWriter): void {
  const { external, heapTotal, heapUsed } = process.memoryUsage();
  const keys = keysOf(client);
  const total = heapUsed + external;
  const numbers = {
    'total.allocated': total,
    'keys.count': keys,
    'keys.bytes-per-key': keys === 0 ? 0 : Math.floor(total / keys),
    'allocator.allocated': heapUsed,
    'allocator.active': heapTotal,
  };
  out.map(Object.keys(numbers).length);
  for (const [name, value] of Object.entries(numbers)) {
    out.text(name);
    out.integer(value);
  }
}

function doctor(client: Client, _request: Request, out: ReplyWriter): void {
  const { heapUsed } = process.memoryUsage();
  const limit = memoryLimitBytes();
  const share = Math.round((heapUsed / limit) * 100);
  const advice = share < 80 ? '' : ' Writes may be refused: raise the limit (docs/service.md#memory).';
  out.verbatim(
    `The heap holds ${humanBytes(heapUsed)} of at most ${humanBytes(limit)} (${share} %), with ${keysOf(client)} keys.${advice}`,
  );
}

const SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'memory|doctor',
    arity: 2,
    flags: [],
    since: '4.0.0',
    summary: 'Outputs memory problems report',
    help: ['', 'Return memory problems reports.'],
    run: doctor,
  },
  {
    name: 'memory|stats',
    arity: 2,
    flags: [],
    since: '4.0.0',
    summary: 'Show memory usage details',
    help: ['', 'Return information about the memory usage of the server.'],
    run: stats,
  },
  {
    name: 'memory|usage',
    arity: -3,
    flags: ['readonly'],
    keys: USAGE.keys,
    arguments: [key('RO'), optional(integer('count', 'SAMPLES'))],
    since: '4.0.0',
    summary: 'Estimate the memory usage of a key',
    help: ['<key> [SAMPLES <count>]', 'Return memory in bytes used by <key> and its value, estimated.'],
    // Outside of MULTI, `readFor` replaces this subcommand.
    run: (_client, _request, out) => out.error('ERR MEMORY USAGE is not offered inside a transaction'),
  },
];

export const MEMORY: LocalCommand = {
  ...container(
    {
      name: 'memory',
      arity: -2,
      flags: [],
      group: 'server',
      since: '4.0.0',
      summary: 'A container for memory diagnostics commands',
    },
    SUBCOMMANDS,
  ),
  readFor: (request) => (request.is(1, 'usage') && request.count >= 3 ? USAGE : undefined),
};
