import { anyNumber, integer, multiple, oneOf, optional, string, word } from '../../../commands/syntax.js';
import type { Client } from '../client.js';
import { describeClient } from '../describe-client.js';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import type { RespCommand } from './command.js';
import { nameError } from './handshake.js';
import { container, cString, type Subcommand } from './subcommands.js';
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

function list(client: Client, request: Request, out: ReplyWriter): void {
  let wanted: ((other: Client) => boolean) | null = () => true;
  if (request.is(2, 'type') && request.count === 4) {
    const filter = ofType(request, 3);
    if (typeof filter === 'string') {
      out.error(filter);
      return;
    }
    wanted = filter;
  } else if (request.count > 3 && request.is(2, 'id')) {
    const ids = new Set<number>();
    for (let at = 3; at < request.count; at++) {
      const id = request.integer(at);
      if (id === null) {
        out.error('ERR Invalid client ID');
        return;
      }
      ids.add(Number(id));
    }
    wanted = ({ id }) => ids.has(id);
  } else if (request.count !== 2) {
    wanted = null;
  }
  if (wanted === null) out.error('ERR syntax error');
  else
    out.verbatim(
      [...client.server.clients()]
        .filter(wanted)
        .map((other) => `${describeClient(other)}\n`)
        .join(''),
    );
}

function pause(client: Client, request: Request, out: ReplyWriter): void {
  const timeout = request.integer(2);
  const mode = request.count === 3 ? 'all' : (['write', 'all'] as const).find((word) => request.is(3, word));
  if (request.count > 4) out.error(unknownForm('PAUSE'));
  else if (mode === undefined) out.error('ERR CLIENT PAUSE mode must be WRITE or ALL');
  else if (timeout === null) out.error('ERR timeout is not an integer or out of range');
  else if (timeout < 0n) out.error('ERR timeout is negative');
  else {
    client.server.pause.begin(Number(timeout), mode);
    out.ok();
  }
}

function unblock(client: Client, request: Request, out: ReplyWriter): void {
  const id = request.integer(2);
  const withError = request.count === 4 && request.is(3, 'error');
  if (request.count > 4) out.error(unknownForm('UNBLOCK'));
  else if (request.count === 4 && !withError && !request.is(3, 'timeout')) {
    out.error('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  } else if (id === null) out.error(NOT_AN_INTEGER.message);
  else {
    const target = [...client.server.clients()].find((other) => BigInt(other.id) === id);
    out.integer(Number(target?.unblock(withError) === true));
  }
}

function unknownForm(name: string): string {
  return `ERR unknown subcommand or wrong number of arguments for '${name}'. Try CLIENT HELP.`;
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

type Filter = (other: Client) => boolean;

const TYPES = ['normal', 'master', 'replica', 'slave', 'pubsub'];

/** The filter for the client type in argument `at`, or an error line if there is no such type. */
function ofType(request: Request, at: number): Filter | string {
  const type = TYPES.find((name) => request.is(at, name));
  if (type === undefined) return `ERR Unknown client type '${cString(request.byteString(at))}'`;
  return ({ subscriber }) => type === (subscriber.active ? 'pubsub' : 'normal');
}

/** The filter for one option of CLIENT KILL, or an error line. */
function filterOf(client: Client, request: Request, at: number): Filter | string {
  const value = request.byteString(at + 1);
  if (request.is(at, 'id')) {
    const id = request.integer(at + 1);
    if (id === null || id < 1n) return 'ERR client-id should be greater than 0';
    return (other) => BigInt(other.id) === id;
  }
  if (request.is(at, 'maxage')) {
    const seconds = request.integer(at + 1);
    if (seconds === null) return 'ERR maxage is not an integer or out of range';
    if (seconds < 1n) return 'ERR maxage should be greater than 0';
    const nowMs = client.server.clock.monotonicMs();
    return ({ connectedAtMs }) => nowMs - connectedAtMs >= 1000 * Number(seconds);
  }
  if (request.is(at, 'type')) return ofType(request, at + 1);
  if (request.is(at, 'addr')) return ({ address }) => address === value;
  if (request.is(at, 'laddr')) return ({ localAddress }) => localAddress === value;
  if (request.is(at, 'user')) {
    const isKnown = value === 'default' || client.server.access.users.some(({ name }) => name === value);
    return isKnown
      ? ({ principal }) => (principal.user ?? 'default') === value
      : `ERR No such user '${cString(value)}'`;
  }
  return SYNTAX_ERROR.message;
}

/** Disconnects a client. A client that kills itself still gets its reply. */
function end(client: Client, other: Client): void {
  if (other === client) client.closing = true;
  else other.kill();
}

/** CLIENT KILL address, or CLIENT KILL option value … */
function kill(client: Client, request: Request, out: ReplyWriter): void {
  const clients = [...client.server.clients()];
  if (request.count === 3) {
    const wanted = request.byteString(2);
    const found = clients.find(({ address }) => address === wanted);
    if (found === undefined) {
      out.error('ERR No such client');
      return;
    }
    end(client, found);
    client.server.audit(client, 'clientKill', { address: wanted }, 'ok');
    out.ok();
    return;
  }
  const filters: Filter[] = [];
  let skipMe = true;
  for (let at = 2; at < request.count; at += 2) {
    const isSkipMe = at + 1 < request.count && request.is(at, 'skipme');
    if (isSkipMe && (request.is(at + 1, 'yes') || request.is(at + 1, 'no'))) {
      skipMe = request.is(at + 1, 'yes');
      continue;
    }
    const filter = at + 1 < request.count ? filterOf(client, request, at) : SYNTAX_ERROR.message;
    if (typeof filter === 'string') {
      out.error(filter);
      return;
    }
    filters.push(filter);
  }
  const ended = clients.filter((other) => !(skipMe && other === client) && filters.every((fits) => fits(other)));
  for (const other of ended) end(client, other);
  client.server.audit(client, 'clientKill', { clients: ended.map(({ id }) => id).slice(0, 100) }, 'ok');
  out.integer(ended.length);
}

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
    run: kill,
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
    run: list,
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
      'Let commands of the clients of this replica wait for <timeout> milliseconds: all (default), or those that write.',
    ],
    run: pause,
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
    run: unblock,
  },
  {
    ...ADMIN,
    name: 'client|unpause',
    arity: 2,
    since: '6.2.0',
    summary: 'Resume processing of clients that were paused',
    help: ['', 'End the pause that CLIENT PAUSE has begun.'],
    run: ({ server }, _request, out) => {
      server.pause.end();
      out.ok();
    },
  },
];

export const CLIENT: RespCommand = container(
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
