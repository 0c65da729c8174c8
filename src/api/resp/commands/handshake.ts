import { DEFAULT_USER } from '../../../access/access-control.js';
import type { Principal } from '../../../access/principal.js';
import type { ReplicaId } from '../../../base/brand.js';
import { REDIS_VERSION } from '../../../base/redis-version.js';
import { block, integer, optional, string } from '../../../commands/syntax.js';
import { hostIn } from '../client-host.js';
import { keyspaceOf, type Client } from '../client.js';
import { CLIENT_NAME_BYTES_MAX } from '../limits.js';
import { errorLine, Refusal } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { writesOnlyAtLeader } from '../semisync.js';
import { ownShard } from '../shards.js';
import { SESSION_FLAGS, type Answer, type RespCommand } from './command.js';
import { cString } from './subcommands.js';

const FACTS = { flags: SESSION_FLAGS, keys: [0, 0, 0], group: 'connection' } as const;

/**
 * Validates argument `at` as a name for CLIENT LIST: printable ASCII without spaces. Returns an error line about
 * `what`, or null.
 */
export function nameError(request: Request, at: number, what = 'Client names'): string | null {
  if (request.byteLength(at) > CLIENT_NAME_BYTES_MAX)
    return `ERR ${what} cannot be longer than ${CLIENT_NAME_BYTES_MAX} bytes.`;
  return /^[!-~]*$/.test(request.byteString(at))
    ? null
    : `ERR ${what} cannot contain spaces, newlines or special characters.`;
}

/**
 * The replica's role in Redis terms. Many clients work only with a master, so every replica that accepts writes is one,
 * which excludes only the followers of an unpartitioned semisync keyspace. In cluster mode the role is that of CLUSTER
 * NODES.
 */
export function roleOf(client: Client): 'master' | 'slave' {
  const { isCluster, router } = client.server;
  const isMaster = (!isCluster && !writesOnlyAtLeader(keyspaceOf(client))) || masterFollowed(client) === router.self;
  return isMaster ? 'master' : 'slave';
}

/** The master of this replica when its role is slave, or null if unknown. */
export function masterFollowed(client: Client): ReplicaId | null {
  const keyspace = keyspaceOf(client);
  return (client.server.isCluster ? ownShard(client.server, keyspace)?.master : keyspace.leader()?.id) ?? null;
}

/**
 * The server mode that INFO and HELLO report. StackExchange.Redis accepts a sentinel only in the mode `sentinel`. It sends
 * SENTINEL MASTERS before INFO on all connections, but only on those to a sentinel with neither CLIENT nor CONFIG before.
 */
export function modeOf({ server, takenFor }: Client): 'cluster' | 'sentinel' | 'standalone' {
  return server.redirects ? 'cluster' : takenFor === 'sentinel' ? 'sentinel' : 'standalone';
}

interface Login {
  readonly name: string;
  readonly password: string;
}

/** An upper bound for names, passwords and tokens, which limits the memory of a pending login. */
const CREDENTIAL_BYTES_MAX = 1024;

function credential(request: Request, at: number): string {
  const start = request.start(at);
  return request.buffer.toString('utf8', start, Math.min(request.end(at), start + CREDENTIAL_BYTES_MAX));
}

interface HelloOptions {
  credentials: Login | null;
  name: string | null;
}

/** Parses the options of HELLO, or returns an error line. */
function parseHelloOptions(request: Request): HelloOptions | string {
  const options: HelloOptions = { credentials: null, name: null };
  for (let at = 2; at < request.count; at++) {
    const more = request.count - 1 - at;
    if (request.is(at, 'auth') && more >= 2) {
      options.credentials = { name: credential(request, at + 1), password: credential(request, at + 2) };
      at += 2;
    } else if (request.is(at, 'setname') && more >= 1) {
      const error = nameError(request, ++at);
      if (error !== null) return error;
      options.name = request.byteString(at);
    } else return `ERR Syntax error in HELLO option '${cString(request.byteString(at)).slice(0, 128)}'`;
  }
  return options;
}

const HELLO_FIRST =
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used ' +
  'to authenticate the client and select the RESP protocol version at the same time';

function failed(message: string): Answer {
  return (out) => out.error(message);
}

function hello(client: Client, request: Request): Answer | Promise<Answer> {
  const version = request.count > 1 ? request.integer(1) : BigInt(client.version);
  if (version === null) return failed('ERR Protocol version is not an integer or out of range');
  if (version !== 2n && version !== 3n) return failed('NOPROTO unsupported protocol version');
  const options = parseHelloOptions(request);
  if (typeof options === 'string') return failed(options);
  const { credentials, name } = options;
  const answer = (refusal: Refusal | null): Answer => {
    if (refusal !== null) return failed(refusal.message);
    const { missing, openSentinel } = client.server.access;
    // A RESP3 client begins its connection to a sentinel with HELLO.
    if (client.principal.isNobody && !openSentinel) return failed(missing === null ? HELLO_FIRST : errorLine(missing));
    client.name = name ?? client.name;
    return (out) => {
      // An asynchronous reply has its own writer, so the connection's version is set explicitly.
      client.version = version === 3n ? 3 : 2;
      writeHello(client, out);
    };
  };
  const found = credentials === null ? null : login(client, credentials.name, credentials.password);
  return found instanceof Promise ? found.then(answer) : answer(found);
}

function writeHello(client: Client, out: ReplyWriter): void {
  out.version = client.version;
  out.map(7);
  out.text('server');
  out.text('redis');
  out.text('version');
  out.text(REDIS_VERSION);
  out.text('proto');
  out.integer(out.version);
  out.text('id');
  out.integer(client.id);
  out.text('mode');
  out.text(modeOf(client));
  out.text('role');
  out.text(roleOf(client) === 'master' ? 'master' : 'replica');
  out.text('modules');
  out.array(0);
}

function auth(client: Client, request: Request): Answer | Promise<Answer> {
  const { access } = client.server;
  if (request.count > 3) return failed('ERR syntax error');
  const isAlone = request.count === 2;
  if (isAlone && access.isOpen) return failed(NO_PASSWORD);
  const name = isAlone ? DEFAULT_USER : credential(request, 1);
  const answer = (refusal: Refusal | null): Answer => (refusal === null ? (out) => out.ok() : failed(refusal.message));
  const found = login(client, name, credential(request, request.count - 1));
  return found instanceof Promise ? found.then(answer) : answer(found);
}

const NO_PASSWORD =
  'ERR AUTH <password> called without any password configured for the default user. ' +
  'Are you sure your configuration is correct?';

/** The placeholder in ACL LOG for a login name that belongs to no user. */
const UNKNOWN_USER = '(unknown)';
const WRONG_PASSWORD = new Refusal('WRONGPASS invalid username-password pair or user is disabled.', 'wrong_password');

/** Authenticates the client by password or token. A cluster without users has only `default`, without a password. */
function login(client: Client, name: string, password: string): Refusal | null | Promise<Refusal | null> {
  const { access, denials, failedLogin, router } = client.server;
  const judge = (found: Principal | null): Refusal | null => {
    if (found !== null) {
      client.principal = found;
      return null;
    }
    router.countRefused('resp', WRONG_PASSWORD.code);
    // People type passwords and tokens as names, so only the name of a user is kept.
    const known = access.loggedName(name);
    denials.add(client, 'auth', 'AUTH', { user: known ?? UNKNOWN_USER });
    failedLogin(hostIn(client.address), known);
    return WRONG_PASSWORD;
  };
  const { missing } = access;
  if (missing !== null) return new Refusal(errorLine(missing), missing.code);
  if (access.isOpen) return judge(name === DEFAULT_USER ? access.anonymous : null);
  const found = access.byPassword(name, password, hostIn(client.address));
  return found instanceof Promise ? found.then(judge) : judge(found);
}

export const HANDSHAKE_COMMANDS: readonly RespCommand[] = [
  {
    ...FACTS,
    name: 'hello',
    // Replies to earlier commands must still use the previous protocol version.
    kind: 'later',
    arity: -1,
    arguments: [
      optional(
        block('arguments', [
          integer('protover'),
          optional(block('username_password', [string('username'), string('password')], 'AUTH')),
          optional(string('clientname', 'SETNAME')),
        ]),
      ),
    ],
    since: '6.0.0',
    summary: 'Handshake with Redis',
    run: hello,
  },
  {
    ...FACTS,
    name: 'auth',
    kind: 'later',
    arity: -2,
    arguments: [optional(string('username')), string('password')],
    since: '1.0.0',
    summary: 'Authenticate to the server',
    run: auth,
  },
];
