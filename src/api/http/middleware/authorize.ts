import { Buffer } from 'node:buffer';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { AccessControl } from '../../../access/access-control.js';
import { Principal } from '../../../access/principal.js';
import { READS_ALL_KEYS, type AccessRequest, type RangeUse } from '../../../access/rights.js';
import { OVER_HTTP, READ, READ_WRITE, WRITE } from '../../../access/selectors.js';
import { parseDatabaseName } from '../../../base/databases.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { performance } from '../../../base/timers.js';
import type { KeyString } from '../../../kv/types.js';
import type { Keyspace } from '../../../replica/router.js';
import type { ServerContext } from '../context.js';
import { databaseOf } from '../../databases.js';
import { tooMuch } from '../../quota.js';
import { Exchange } from '../exchange.js';
import { PeerMessage } from '../peers/peer-requests.js';
import { REPLICA_SCHEME } from '../peers/port-probe.js';
import { accountOf } from './throttle.js';

declare module 'fastify' {
  interface FastifyRequest {
    /** The authenticated client; null until `identify` has run. */
    principal: Principal | null;
  }
}

/**
 * The permission that a route requires: none, any user, any user unless metrics are open, the right to read or write
 * the request's keys, the role backup or admin, or the role admin.
 */
export type Need = 'nothing' | 'user' | 'metrics' | 'read' | 'write' | 'backup' | 'admin';

/** The parts of a route's declaration that authorization uses. */
interface GuardedRoute {
  readonly needs: Need;
  readonly isAudited: boolean;
  readonly operation: string;
  readonly schema: { readonly operationId: string };
}

/** The Redis commands and the keys that a request stands for. Its user must be allowed each command with all the keys. */
export interface Used {
  readonly commands: readonly string[];
  /** The permissions on the keys. A write that can answer with a stored value needs both. */
  readonly access: 'read' | 'write' | 'both';
  /** Defaults to the keyspace in the path. */
  readonly keyspace?: Keyspace;
  readonly keys?: readonly KeyString[];
  /** A key range with an exclusive `end`; null extends it to the last key. */
  readonly range?: Omit<RangeUse, 'needs'>;
  /** For a request that names a command itself: the call, which is decided in place of the fields above. */
  readonly call?: AccessRequest;
}

/** The use of a request that lists a range of keys with their values. */
export function listing(range: Used['range'] = READS_ALL_KEYS): Used {
  return { commands: ['scan', 'get'], access: 'read', range };
}

/**
 * Authenticates the client before its body is read, and refuses it if it may not use the route or exceeds its rate
 * limit.
 */
export function identify(
  context: ServerContext,
  spec: GuardedRoute,
  request: FastifyRequest,
  reply: FastifyReply,
  done: () => void,
): void {
  const { access, quota } = context;
  if (access.anonymous.unlimited && quota === null) {
    done();
    return;
  }
  const refuse = (error: KvorumError): void => {
    const exchange = new Exchange(context, request, reply, spec.operation);
    if (spec.isAudited && error.code === 'forbidden')
      exchange.audited = { action: spec.schema.operationId, details: {} };
    if (error.code === 'wrong_password') {
      context.failedLogin(request.raw.socket.remoteAddress, access.loggedName(userIn(request)));
    }
    // An unauthenticated client is rate-limited by its address.
    const tooMany = error.spec.http === 401 ? exceeded(context, NOBODY, spec, request) : null;
    exchange.fail(tooMany ?? error);
  };
  const missing = spec.needs === 'nothing' ? null : access.missing;
  if (missing !== null) {
    if (spec.needs !== 'user' && spec.needs !== 'metrics') return refuse(missing);
    request.principal = access.anonymous;
    return done();
  }
  const accept = (principal: Principal | null): void => {
    request.principal = principal;
    const refusal =
      principal === null
        ? new KvorumError('wrong_password')
        : (refusalOf(access, principal, spec.needs) ?? exceeded(context, principal, spec, request));
    if (refusal === null) done();
    else refuse(refusal);
  };
  const found = spec.needs === 'nothing' || access.isOpen ? access.anonymous : principalOf(access, request);
  if (found instanceof Promise) found.then(accept, (error: unknown) => refuse(toKvorumError(error)));
  else accept(found);
}

/** Charges the request to the client's rate limit. Returns the refusal if the limit is exceeded. */
function exceeded(
  { quota }: ServerContext,
  principal: Principal,
  { needs, operation }: GuardedRoute,
  { raw }: FastifyRequest,
): KvorumError | null {
  if (quota === null || needs === 'nothing') return null;
  // The replica that the client asked has counted the request.
  if (raw instanceof PeerMessage) return null;
  const name = accountOf(principal, raw, operation);
  const waitMs = name === null ? 0 : quota.request(name, performance.now());
  return waitMs === 0 ? null : tooMuch(waitMs);
}

const NOBODY = new Principal(null, null);

/** Resolves the request's credentials to a principal; null if they are invalid. */
function principalOf(access: AccessControl, request: FastifyRequest): ReturnType<AccessControl['byPassword']> {
  if (request.raw instanceof PeerMessage) return access.byPeer(request.raw.client);
  const header = request.headers.authorization;
  if (header === undefined) return access.anonymous;
  const [, scheme = '', sent = ''] = /^(\S+) +(\S+) *$/.exec(header) ?? [];
  if (scheme.toLowerCase() === 'bearer') return access.byToken(sent);
  if (scheme === REPLICA_SCHEME) return access.byReplica(sent, `${request.method} ${request.originalUrl}`);
  if (scheme.toLowerCase() !== 'basic') return null;
  const [name, password] = pairIn(sent);
  return password === null ? null : access.byPassword(name, password, request.raw.socket.remoteAddress);
}

function pairIn(sent: string): readonly [name: string, password: string | null] {
  const text = Buffer.from(sent, 'base64').toString('utf8');
  const at = text.indexOf(':');
  return at === -1 ? [text, null] : [text.slice(0, at), text.slice(at + 1)];
}

/** Returns the user name of a Basic login, for logging a failed one. */
function userIn({ headers }: FastifyRequest): string | null {
  const sent = /^basic +(\S+)/i.exec(headers.authorization ?? '')?.[1];
  return sent === undefined ? null : pairIn(sent)[0];
}

/** Returns the refusal if the client may not use the route at all, whatever its keys. */
function refusalOf(access: AccessControl, principal: Principal, needs: Need): KvorumError | null {
  if (principal.unlimited || needs === 'nothing' || (needs === 'metrics' && access.openMetrics)) return null;
  if (principal.isNobody || access.isDisabled(principal)) return new KvorumError('unauthenticated');
  const { entitlement, rights } = principal;
  if (needs === 'metrics' && rights.denialOf('', { name: 'info' }) !== null)
    return new KvorumError('forbidden', 'The user is denied the command INFO, and so this request');
  if (rights.isAdmin || (needs === 'backup' ? entitlement.backsUp : needs !== 'admin')) return null;
  // These routes stand for all commands on all keys: they could lift a denial, or drop and overwrite a keyspace.
  const detail = rights.administers
    ? 'This takes an administrator who is denied no command'
    : `This takes the role ${needs === 'backup' ? 'backup or admin' : 'admin'}`;
  return new KvorumError('forbidden', detail);
}

/** Throws when the client may no longer use the route at all. */
export function checkNeed({ access, principal }: Exchange, needs: Need): void {
  if (principal.unlimited) return;
  const refusal = refusalOf(access, principal, needs);
  // A replica that does not know the users yet shows its status and metrics to everybody.
  const isShown = (needs === 'user' || needs === 'metrics') && access.missing !== null;
  if (refusal !== null && !isShown) throw refusal;
}

const PERMISSIONS = { read: READ, write: WRITE, both: READ_WRITE } as const;

/** The error if the client may not run the commands that its request stands for; otherwise null. */
export function refusalOfUse(
  { principal, router }: Pick<Exchange, 'principal' | 'router'>,
  keyspace: Keyspace,
  used: Used,
): KvorumError | null {
  if (principal.unlimited) return null;
  const { access, call, commands, keys } = used;
  const target = used.keyspace ?? keyspace;
  const { name } = target;
  if (target !== router.defaultKeyspace && !principal.rights.namesKeyspace(name)) {
    const select = {
      name: 'select',
      firstArgument: String(parseDatabaseName(name)?.database ?? databaseOf(router, target) ?? name),
    };
    if (principal.rights.denialOf(name, select) !== null)
      return new KvorumError(
        'forbidden',
        `This takes a role in keyspace ${name}, or ACL rules that allow SELECT of it`,
      );
  }
  const role = access === 'read' ? 'read' : 'write';
  if (principal.entitlement.partialRoles.includes(role))
    return new KvorumError('forbidden', `This takes the whole role ${role}, of which the user's ACL rules deny a part`);
  const needs = PERMISSIONS[access];
  const range = used.range && { ...used.range, needs };
  for (const request of call === undefined
    ? commands.map((each) => ({ name: each, firstArgument: range && OVER_HTTP, keys, needs: [needs], range }))
    : [call]) {
    const denial = principal.rights.denialOf(name, request);
    if (denial === null) continue;
    const what = keys === undefined ? 'all that this asks for' : keys.length === 1 ? 'this key' : 'each of these keys';
    const detail = `This takes the role ${role} for ${what} in keyspace ${name}, or ACL rules that allow ${request.name.toUpperCase().replace('|', ' ')} there`;
    return new KvorumError('forbidden', detail);
  }
  return null;
}

/** Throws `forbidden` unless the client may run the commands that its request stands for. */
export function checkUse(exchange: Exchange, keyspace: Keyspace, used: Used): void {
  const refusal = refusalOfUse(exchange, keyspace, used);
  if (refusal !== null) throw refusal;
}
