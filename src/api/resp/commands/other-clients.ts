// The subcommands of CLIENT about other connections. Each is parsed into an order for all replicas, or an error line.
// No two replicas give out the same id (service.ts), so an id that is found needs no answer from the others.

import { isInt64 } from '../../../kv/integer.js';
import type { ClientFilter } from '../../../replica/client-orders.js';
import type { Client } from '../client.js';
import { clientsFitting } from '../obey.js';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../replies.js';
import type { Request } from '../request.js';
import type { OrderPlan } from './orders.js';
import { cString } from './subcommands.js';

const TYPES = ['normal', 'master', 'replica', 'slave', 'pubsub'];

function unknownForm(name: string): string {
  return `ERR unknown subcommand or wrong number of arguments for '${name}'. Try CLIENT HELP.`;
}

function isHere({ server }: Client, filter: ClientFilter): boolean {
  return clientsFitting(server, [filter]).length === (filter.by === 'id' ? new Set(filter.ids).size : 1);
}

function typeFilter(request: Request, at: number): ClientFilter | string {
  const value = TYPES.find((name) => request.is(at, name));
  return value === undefined ? `ERR Unknown client type '${cString(request.byteString(at))}'` : { by: 'type', value };
}

function listFilter(request: Request): ClientFilter | string {
  if (request.is(2, 'type') && request.count === 4) return typeFilter(request, 3);
  if (request.count === 3 || !request.is(2, 'id')) return SYNTAX_ERROR.message;
  const ids = Array.from({ length: request.count - 3 }, (_, at) => request.integer(at + 3));
  return ids.includes(null) ? 'ERR Invalid client ID' : { by: 'id', ids: ids.map(String) };
}

export function planList(client: Client, request: Request): OrderPlan | string {
  const filter = request.count === 2 ? null : listFilter(request);
  if (typeof filter === 'string') return filter;
  return {
    name: 'CLIENT LIST',
    order: { kind: 'list', filters: filter === null ? [] : [filter] },
    // A client of Redis Cluster asks each node, and joins the lists.
    isLocal: client.server.isCluster || (filter?.by === 'id' && isHere(client, filter)),
    // Job queues list their workers, which must go on while a replica is down or awaits its upgrade.
    isWhole: (_lines, unconfirmed) => unconfirmed.every(({ isAbsent }) => isAbsent),
    answer: (out, lines) => out.verbatim(lines.map((line) => `${line}\n`).join('')),
  };
}

/** The filter for one option of CLIENT KILL, or an error line. */
function killFilter({ server }: Client, request: Request, at: number): ClientFilter | string {
  const value = request.byteString(at + 1);
  if (request.is(at, 'id')) {
    const id = request.integer(at + 1);
    return id === null || id < 1n ? 'ERR client-id should be greater than 0' : { by: 'id', ids: [String(id)] };
  }
  if (request.is(at, 'maxage')) {
    const seconds = request.integer(at + 1);
    if (seconds === null) return 'ERR maxage is not an integer or out of range';
    return seconds < 1n ? 'ERR maxage should be greater than 0' : { by: 'maxage', seconds: Number(seconds) };
  }
  if (request.is(at, 'type')) return typeFilter(request, at + 1);
  if (request.is(at, 'addr')) return { by: 'addr', value };
  if (request.is(at, 'laddr')) return { by: 'laddr', value };
  if (!request.is(at, 'user')) return SYNTAX_ERROR.message;
  return server.access.principalNamed(value) === null ? `ERR No such user '${cString(value)}'` : { by: 'user', value };
}

/** CLIENT KILL address, which means one connection. */
function planKillAddress(client: Client, address: string): OrderPlan {
  const filter = { by: 'addr', value: address } as const;
  return {
    name: 'CLIENT KILL',
    order: { kind: 'kill', filters: [filter], sender: client.id, skipsSender: false },
    isLocal: isHere(client, filter),
    isWhole: (ids) => ids.length > 0,
    audit: (ids, result) => {
      if (ids.length > 0) client.server.audit(client, 'clientKill', { address }, result);
    },
    answer: (out, ids) => (ids.length > 0 ? out.ok() : out.error('ERR No such client')),
  };
}

export function planKill(client: Client, request: Request): OrderPlan | string {
  if (request.count === 3) return planKillAddress(client, request.byteString(2));
  const filters: ClientFilter[] = [];
  let skipsSender = true;
  for (let at = 2; at < request.count; at += 2) {
    if (at + 1 === request.count) return SYNTAX_ERROR.message;
    if (request.is(at, 'skipme') && (request.is(at + 1, 'yes') || request.is(at + 1, 'no'))) {
      skipsSender = request.is(at + 1, 'yes');
      continue;
    }
    const filter = killFilter(client, request, at);
    if (typeof filter === 'string') return filter;
    filters.push(filter);
  }
  const byId = filters.find(({ by }) => by === 'id');
  return {
    name: 'CLIENT KILL',
    order: { kind: 'kill', filters, sender: client.id, skipsSender },
    isLocal: byId !== undefined && isHere(client, byId),
    isWhole: (ids) => byId !== undefined && ids.length > 0,
    audit: (ids, result) =>
      client.server.audit(client, 'clientKill', { clients: ids.slice(0, 100).map(Number) }, result),
    answer: (out, ids) => out.integer(ids.length),
  };
}

export function planUnblock(client: Client, request: Request): OrderPlan | string {
  const id = request.integer(2);
  const withError = request.count === 4 && request.is(3, 'error');
  if (request.count > 4) return unknownForm('UNBLOCK');
  if (request.count === 4 && !withError && !request.is(3, 'timeout'))
    return 'ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR';
  if (id === null) return NOT_AN_INTEGER.message;
  return {
    name: 'CLIENT UNBLOCK',
    order: { kind: 'unblock', id: String(id), withError },
    isLocal: isHere(client, { by: 'id', ids: [String(id)] }),
    isWhole: (ids) => ids.length > 0,
    answer: (out, ids) => out.integer(ids.length),
  };
}

export function planPause({ server }: Client, request: Request): OrderPlan | string {
  const timeout = request.integer(2);
  const mode = request.count === 3 ? 'all' : (['write', 'all'] as const).find((word) => request.is(3, word));
  if (request.count > 4) return unknownForm('PAUSE');
  if (mode === undefined) return 'ERR CLIENT PAUSE mode must be WRITE or ALL';
  if (timeout === null) return 'ERR timeout is not an integer or out of range';
  if (timeout < 0n) return 'ERR timeout is negative';
  // Redis adds the timeout to its clock, and refuses a sum beyond 64 bits.
  if (!isInt64(timeout + BigInt(Math.floor(server.router.nowMs())))) return 'ERR timeout is out of range';
  return {
    name: 'CLIENT PAUSE',
    order: { kind: 'pause', timeoutMs: Number(timeout), mode },
    answer: (out) => out.ok(),
  };
}

export function planUnpause(): OrderPlan {
  return { name: 'CLIENT UNPAUSE', order: { kind: 'unpause' }, answer: (out) => out.ok() };
}
