import { parseDatabaseName } from '../../../base/databases.js';
import { KvorumError } from '../../../base/errors/error.js';
import { integer, optional, string } from '../../../commands/syntax.js';
import { databaseNamed, type Client } from '../client.js';
import { NOT_AN_INTEGER, wrongArity } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { writesOnlyAtLeader } from '../semisync.js';
import { SESSION_FLAGS, type LocalCommand, type RespCommand } from './command.js';
import { REDIS_VERSION } from '../../../base/redis-version.js';
import { endTransaction } from './transactions.js';
import { readTime } from '../time.js';

const FACTS = { flags: ['loading', 'stale', 'fast'], keys: [0, 0, 0], group: 'connection' } as const;

function ping(client: Client, request: Request, out: ReplyWriter): void {
  if (request.count > 2) out.error(wrongArity('ping').message);
  else if (client.subscriber.active && out.version === 2) {
    // The reply is shaped like a message, because a subscribed RESP2 client expects nothing else.
    out.array(2);
    out.text('pong');
    if (request.count === 2) out.bulk(request.buffer, request.start(1), request.end(1));
    else out.text('');
  } else if (request.count === 2) out.bulk(request.buffer, request.start(1), request.end(1));
  else out.simple('PONG');
}

/** Redis reads a database number as a C int. */
const INT_MAX = 2n ** 31n - 1n;

/** SELECT takes a database number, as in Redis, or the name of a keyspace. */
function select(client: Client, request: Request, out: ReplyWriter): void {
  const { gate, server } = client;
  const number = request.integer(1);
  const text = request.text(1);
  const wanted = databaseNamed(server.databases, text);
  const keyspace = server.database(wanted);
  if (server.isCluster && keyspace !== undefined && server.databases[wanted] === undefined) {
    gate.onSelectRefused(wanted, false);
    out.error('ERR SELECT is not allowed in cluster mode');
  } else if (keyspace instanceof KvorumError) {
    gate.onSelectRefused(wanted, true);
    out.error(`ERR DB index is out of range. ${keyspace.message}`);
  } else if (keyspace !== undefined) {
    client.database = wanted;
    out.ok();
  } else if (number === null) {
    // A malformed number gets the error of Redis instead of that for an unknown keyspace.
    const isName = /^[^\s\d+-]/.test(text);
    out.error(isName ? `ERR There is no such keyspace: '${text.slice(0, 128)}'` : NOT_AN_INTEGER.message);
  } else if (number > INT_MAX || number < -INT_MAX - 1n) {
    out.error(`ERR value is out of range, value must between ${-INT_MAX - 1n} and ${INT_MAX}`);
  } else {
    gate.onSelectRefused(Number(number), false);
    out.error('ERR DB index is out of range');
  }
}

const LEADER_POLL_MS = 10;

/**
 * SELECT waits until the database numbers are final. At the new leader of a semisync default keyspace it also waits for
 * the leadership of an undeclared database, so that a client which Sentinel has sent here can write.
 */
function beforeSelect({ server }: Client, request: Request): Promise<void> | null {
  const { clock, router, scheduler, sentinel } = server;
  const database = databaseNamed(server.databases, request.text(1));
  const keyspace = server.databases[database];
  const settling = database === 0 ? null : (router.system?.databases.settle() ?? null);
  if (settling !== null || keyspace === undefined || !writesOnlyAtLeader(keyspace)) return settling;
  const untilMs = clock.monotonicMs() + sentinel.downAfterMs;
  const isComing = (): boolean =>
    router.defaultKeyspace.leader()?.isSelf === true &&
    keyspace.leader()?.isSelf !== true &&
    clock.monotonicMs() < untilMs;
  if (parseDatabaseName(keyspace.name) === null || !isComing()) return null;
  return new Promise((resolve) => {
    const stop = scheduler.every(LEADER_POLL_MS, () => {
      if (isComing()) return;
      stop();
      resolve();
    });
  });
}

function reset(client: Client, _request: Request, out: ReplyWriter): void {
  client.database = 0;
  client.name = '';
  client.noEvict = client.noTouch = false;
  client.readOnly = false;
  endTransaction(client);
  client.replyMode.reset();
  if (client.subscriber.active) client.announceSubscriptions();
  client.subscriber.end();
  client.server.tracking?.trackerOf(client)?.disable();
  client.principal = client.server.access.anonymous;
  client.monitoring = false;
  client.server.monitors.delete(client);
  out.version = 2;
  out.simple('RESET');
}

function time(client: Client, _request: Request, out: ReplyWriter): void {
  const micros = readTime(client);
  out.array(2);
  out.text(String(Math.floor(micros / 1_000_000)));
  out.text(String(micros % 1_000_000));
}

function crossProtocol(client: Client): void {
  client.server.warnCrossProtocol(client);
  client.killed = true;
}

/** A pseudo-command that closes the connection of a browser sent here by a web page (rule F8). */
function httpWord(name: string): LocalCommand {
  return {
    ...FACTS,
    name,
    kind: 'local',
    arity: -1,
    since: '3.2.7',
    summary: 'An internal command for detecting HTTP clients',
    run: crossProtocol,
  };
}

export const HTTP_WORDS: readonly RespCommand[] = [httpWord('post'), httpWord('host:')];

export const CONNECTION_COMMANDS: readonly RespCommand[] = [
  {
    ...FACTS,
    name: 'ping',
    kind: 'local',
    arity: -1,
    flags: ['fast'],
    arguments: [optional(string('message'))],
    isCheap: true,
    since: '1.0.0',
    summary: 'Ping the server',
    run: ping,
  },
  {
    ...FACTS,
    name: 'echo',
    kind: 'local',
    arity: 2,
    arguments: [string('message')],
    isCheap: true,
    since: '1.0.0',
    summary: 'Echo the given string',
    run: (_client, request, out) => out.bulk(request.buffer, request.start(1), request.end(1)),
  },
  {
    ...FACTS,
    name: 'select',
    kind: 'local',
    followsWakeUps: true,
    arity: 2,
    arguments: [integer('index')],
    isCheap: true,
    since: '1.0.0',
    summary: 'Change the selected database for the current connection',
    before: beforeSelect,
    run: select,
  },
  {
    ...FACTS,
    name: 'quit',
    flags: SESSION_FLAGS,
    kind: 'local',
    arity: -1,
    since: '1.0.0',
    summary: 'Close the connection',
    run: (client, _request, out) => {
      client.closing = true;
      out.ok();
    },
  },
  {
    ...FACTS,
    name: 'lolwut',
    kind: 'local',
    arity: -1,
    flags: ['readonly', 'fast'],
    group: 'server',
    arguments: [optional(integer('version', 'VERSION'))],
    since: '5.0.0',
    summary: 'Display some computer art and the Redis version',
    run: (_client, request, out) => {
      const isWrong = request.count > 2 && request.is(1, 'version') && request.integer(2) === null;
      if (isWrong) out.error(NOT_AN_INTEGER.message);
      else out.verbatim(`Redis ver. ${REDIS_VERSION}\n`);
    },
  },
  {
    ...FACTS,
    name: 'reset',
    flags: SESSION_FLAGS,
    kind: 'barrier',
    arity: 1,
    since: '6.2.0',
    summary: 'Reset the connection',
    run: reset,
  },
  {
    ...FACTS,
    name: 'readonly',
    group: 'cluster',
    kind: 'local',
    arity: 1,
    categories: { add: ['connection'] },
    isCheap: true,
    since: '3.0.0',
    summary: 'Enables read queries for a connection to a follower',
    run: (client, _request, out) => {
      client.readOnly = true;
      out.ok();
    },
  },
  {
    ...FACTS,
    name: 'readwrite',
    group: 'cluster',
    kind: 'local',
    arity: 1,
    categories: { add: ['connection'] },
    isCheap: true,
    since: '3.0.0',
    summary: 'Sends read queries of a connection to the leader again',
    run: (client, _request, out) => {
      client.readOnly = false;
      out.ok();
    },
  },
  {
    ...FACTS,
    name: 'time',
    group: 'server',
    // The reply must not be earlier than the TIME of a script before it.
    kind: 'barrier',
    arity: 1,
    isCheap: true,
    since: '2.6.0',
    summary: 'Return the current server time',
    run: time,
  },
];
