import { anyNumber, integer, multiple, oneOf, optional, string, word } from '../../../commands/syntax.js';
import type { Client } from '../client.js';
import { describeClient } from '../describe-client.js';
import { SYNTAX_ERROR } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import type { RespCommand } from './command.js';
import { nameError } from './handshake.js';
import { ordering, withOrders, type Planner } from './orders.js';
import { planKill, planList, planPause, planUnblock, planUnpause } from './other-clients.js';
import { container, type Subcommand } from './subcommands.js';
import { TRACKING_SUBCOMMANDS } from './tracking.js';

function setName(client: Client, request: Request, out: ReplyWriter): void {
  const error = nameError(request, 2);
  if (error !== null) return out.error(error);
  client.name = request.byteString(2);
  out.ok();
}

function setInfo(client: Client, request: Request, out: ReplyWriter): void {
  const isName = request.is(2, 'lib-name');
  if (!isName && !request.is(2, 'lib-ver'))
    return out.error(`ERR Unrecognized option '${request.byteString(2).slice(0, 128)}'`);
  const error = nameError(request, 3, isName ? 'lib-name' : 'lib-ver');
  if (error !== null) return out.error(error);
  client[isName ? 'libName' : 'libVersion'] = request.byteString(3);
  out.ok();
}

/** A subcommand that turns a mode of the connection on or off. */
function switchOf(mode: 'noEvict' | 'noTouch'): Subcommand['run'] {
  return (client, request, out) => {
    const on = request.is(2, 'on');
    if (!on && !request.is(2, 'off')) return out.error(SYNTAX_ERROR.message);
    client[mode] = on;
    out.ok();
  };
}

function reply(client: Client, request: Request, out: ReplyWriter): void {
  if (request.is(2, 'on')) {
    client.replyMode.on();
    out.ok();
  } else if (request.is(2, 'off')) client.replyMode.off();
  else if (request.is(2, 'skip')) client.replyMode.skip();
  else out.error(SYNTAX_ERROR.message);
}

const FACTS = { flags: ['noscript', 'loading', 'stale'] } as const;
const ADMIN = { flags: ['admin', 'noscript', 'loading', 'stale'] } as const;

const PLANNERS: Readonly<Record<string, Planner>> = {
  'client|kill': planKill,
  'client|list': planList,
  'client|pause': planPause,
  'client|unblock': planUnblock,
  'client|unpause': planUnpause,
};

const SUBCOMMANDS: readonly Subcommand[] = [
  {
    ...FACTS,
    name: 'client|getname',
    arity: 2,
    since: '2.6.9',
    summary: 'Get the current connection name',
    help: ['', 'Return the name of the current connection.'],
    run: (client, _request, out) => {
      if (client.name === '') out.nil();
      else out.byteString(client.name);
    },
  },
  {
    ...FACTS,
    name: 'client|id',
    arity: 2,
    since: '5.0.0',
    summary: 'Returns the client ID for the current connection',
    help: ['', 'Return the ID of the current connection.'],
    run: (client, _request, out) => out.integer(client.id),
  },
  {
    ...FACTS,
    name: 'client|info',
    arity: 2,
    since: '6.2.0',
    summary: 'Returns information about the current client connection.',
    help: ['', 'Return information about the current client connection.'],
    run: (client, _request, out) => out.verbatim(`${describeClient(client)}\n`),
  },
  {
    ...ADMIN,
    name: 'client|kill',
    arity: -3,
    arguments: [
      oneOf('filter', [
        string('ip:port'),
        multiple(
          oneOf('new-format', [
            optional(integer('client-id', 'ID')),
            optional(
              oneOf('normal_master_slave_pubsub', ['NORMAL', 'MASTER', 'SLAVE', 'REPLICA', 'PUBSUB'].map(word), 'TYPE'),
            ),
            optional(string('username', 'USER')),
            optional(string('ip:port', 'ADDR')),
            optional(string('ip:port', 'LADDR')),
            optional(oneOf('skipme', [word('YES'), word('NO')], 'SKIPME')),
            { ...optional(integer('maxage', 'MAXAGE')), since: '7.4.0' },
          ]),
        ),
      ]),
    ],
    since: '2.4.0',
    summary: 'Kill the connection of a client',
    help: [
      '<ip:port> | <option> <value> [<option> <value> [...]]',
      'Kill the connection from <ip:port>, or all that every option fits. Options are:',
      '* ID <client-id>, ADDR <ip:port>, LADDR <ip:port>, USER <username>',
      '* TYPE (NORMAL|MASTER|REPLICA|PUBSUB)',
      '* MAXAGE <seconds>: connections that are at least that old',
      '* SKIPME (YES|NO): whether the current connection is spared (default: yes).',
    ],
    run: ordering(planKill),
  },
  {
    ...ADMIN,
    name: 'client|list',
    arity: -2,
    arguments: [
      optional(oneOf('normal_master_replica_pubsub', ['NORMAL', 'MASTER', 'REPLICA', 'PUBSUB'].map(word), 'TYPE')),
      anyNumber(integer('client-id', 'ID')),
    ],
    since: '2.4.0',
    summary: 'Get the list of client connections',
    help: [
      '[TYPE (NORMAL|MASTER|REPLICA|PUBSUB)] | [ID <client-id> ...]',
      'Return information about client connections, or about those of a type, or with these IDs.',
    ],
    run: ordering(planList),
  },
  {
    ...ADMIN,
    name: 'client|no-evict',
    arity: 3,
    arguments: [oneOf('enabled', [word('ON'), word('OFF')])],
    since: '7.0.0',
    summary: 'Set client eviction mode for the current connection',
    help: ['(ON|OFF)', 'Accepted, as no connection is ever evicted.'],
    run: switchOf('noEvict'),
  },
  {
    ...FACTS,
    name: 'client|no-touch',
    arity: 3,
    arguments: [oneOf('enabled', [word('ON'), word('OFF')])],
    since: '7.2.0',
    summary: 'Controls whether commands sent by the client affect the LRU/LFU of accessed keys.',
    help: ['(ON|OFF)', 'Whether reads other than TOUCH leave the idle time of a key as it is.'],
    run: switchOf('noTouch'),
  },
  {
    ...ADMIN,
    name: 'client|pause',
    arity: -3,
    arguments: [integer('timeout'), optional(oneOf('mode', [word('WRITE'), word('ALL')]))],
    since: '2.9.50',
    summary: 'Stop processing commands from clients for some time',
    help: [
      '<timeout> [WRITE|ALL]',
      'Let commands of all clients wait for <timeout> milliseconds: all (default), or those that write.',
    ],
    run: ordering(planPause),
  },
  {
    ...FACTS,
    name: 'client|reply',
    arity: 3,
    arguments: [oneOf('on_off_skip', [word('ON'), word('OFF'), word('SKIP')])],
    since: '3.2.0',
    summary: 'Instruct the server whether to reply to commands',
    help: ['(ON|OFF|SKIP)', 'Control the replies sent to the current connection.'],
    run: reply,
  },
  {
    ...FACTS,
    name: 'client|setinfo',
    arity: 4,
    arguments: [oneOf('attr', [string('libname', 'LIB-NAME'), string('libver', 'LIB-VER')])],
    since: '7.2.0',
    summary: 'Set information specific to the client or connection',
    help: ['(LIB-NAME|LIB-VER) <value>', 'Set the client library that CLIENT LIST shows.'],
    run: setInfo,
  },
  {
    ...FACTS,
    name: 'client|setname',
    arity: 3,
    arguments: [string('connection-name')],
    since: '2.6.9',
    summary: 'Set the current connection name',
    help: ['<name>', 'Assign the name <name> to the current connection.'],
    run: setName,
  },
  ...TRACKING_SUBCOMMANDS,
  {
    ...ADMIN,
    name: 'client|unblock',
    arity: -3,
    arguments: [integer('client-id'), optional(oneOf('timeout_error', [word('TIMEOUT'), word('ERROR')]))],
    since: '5.0.0',
    summary: 'Unblock a client blocked in a blocking command from a different connection',
    help: ['<client-id> [TIMEOUT|ERROR]', 'End the blocking command of the client, as on timeout or with an error.'],
    run: ordering(planUnblock),
  },
  {
    ...ADMIN,
    name: 'client|unpause',
    arity: 2,
    since: '6.2.0',
    summary: 'Resume processing of clients that were paused',
    help: ['', 'End the pause that CLIENT PAUSE has begun.'],
    run: ordering(planUnpause),
  },
];

const CONTAINER = container(
  {
    name: 'client',
    followsWakeUps: true,
    arity: -2,
    flags: [],
    group: 'connection',
    categories: { without: 'connection' },
    since: '2.4.0',
    summary: 'A container for client connection commands',
  },
  SUBCOMMANDS,
);

export const CLIENT: RespCommand = withOrders(CONTAINER, PLANNERS);
