import { NO_KEYSPACE, type Principal } from '../../access/principal.js';
import { KvorumError } from '../../base/errors/error.js';
import { isSentinelEvent } from '../../base/sentinel-events.js';
import { stringOf } from '../../commands/arguments.js';
import { argumentsAt, derivesKeys, type Description } from '../../commands/facts.js';
import { LIBRARY_ROLES } from '../../commands/libraries.js';
import { keysOf } from '../../commands/table.js';
import { mayUseLibraries } from '../libraries.js';
import { keyspaceOf, type Client } from './client.js';
import type { CommandFlag } from './commands/command.js';
import { describedSubcommand, type CommandMetadata } from './metadata.js';
import { errorLine, Refusal } from './replies.js';
import type { Request } from './request.js';

const NOT_AUTHENTICATED = new Refusal('NOAUTH Authentication required.', 'unauthenticated');
const NO_CHANNELS: readonly string[] = [];

/** The reason why a user may not run a command, for the reply and for ACL LOG. */
export interface Denial {
  readonly reason: 'command' | 'key' | 'channel';
  /** The name of the denied command, key or channel. */
  readonly object: string;
  /** The text that completes "User x has no permissions to". */
  readonly what: string;
}

/** The command, keys and channels of a request, as access control sees them. */
export interface AccessRequest {
  readonly command: CommandMetadata;
  readonly name: string;
  readonly flags: readonly CommandFlag[];
  /** The keys, or null if the command takes none. */
  readonly keys: readonly string[] | null;
  readonly channels: readonly string[];
  /** True for a script, and for a call that derives keys from patterns. */
  readonly mayUseAnyKey: boolean;
}

/** `called` is the command or one of its subcommands. The key positions of sharded pub/sub commands are channels. */
export function takesKeys(command: CommandMetadata, called: Description): boolean {
  const spec = called.keys === undefined ? command : called;
  return (spec.keys?.[0] !== 0 || spec.movableKeys !== undefined) && command.group !== 'pubsub';
}

export function isScript({ group }: CommandMetadata, { flags }: Description): boolean {
  return group === 'scripting' && flags.includes('movablekeys');
}

export function accessRequestOf(command: CommandMetadata, request: Request, first = 0): AccessRequest {
  const count = request.count - first;
  const subcommand = count > 1 ? describedSubcommand(command, request, first + 1) : undefined;
  const called = subcommand ?? command;
  const { flags, name } = called;
  const args = request.argumentsAfter(first);
  const channels = command.channels === undefined ? NO_CHANNELS : argumentsAt(command.channels.at, args).map(stringOf);
  const spec = subcommand?.keys === undefined ? command : subcommand;
  const mayUseAnyKey = isScript(command, called) || derivesKeys(command, args);
  return {
    command,
    name,
    flags,
    keys: takesKeys(command, called) ? keysOf(spec, args, request.onProgress) : null,
    channels,
    mayUseAnyKey,
  };
}

/** Checks a request against a user's rights. The required role follows from the command's flags and keys. */
export function denialOf(
  principal: Principal,
  keyspace: string,
  { channels, command, flags, keys, mayUseAnyKey, name }: AccessRequest,
): Denial | null {
  if (principal.unlimited || flags.includes('no_auth')) return null;
  const notRun = commandDenial(name);
  if (principal.isDenied(name)) return notRun;
  if (flags.includes('admin')) return principal.isAdmin ? null : notRun;
  if (command.name === 'function') {
    const role = LIBRARY_ROLES.get(name);
    return role === undefined || mayUseLibraries(principal, role) ? null : notRun;
  }
  const channel = channels.find(
    (each) => !mayUseChannel(principal, command.channels?.role ?? 'read', each, command.channels?.arePatterns),
  );
  if (channel !== undefined) {
    return { reason: 'channel', object: channel, what: `access the '${channel}' channel` };
  }
  // WATCH has keys, but neither the flag `write` nor `readonly`.
  const byFlags = flags.includes('write')
    ? 'write'
    : flags.includes('readonly') || (keys?.length ?? 0) > 0
      ? 'read'
      : null;
  const kind = command.takes ?? byFlags;
  if (mayUseAnyKey) return principal.mayUseAll(kind ?? 'write', keyspace) ? null : notRun;
  if (kind === null || principal.mayUseAll(kind, keyspace)) return null;
  const { readPrefixes, writePrefixes } = principal.rightsIn(keyspace);
  if ((kind === 'read' ? readPrefixes : writePrefixes).length === 0) return notRun;
  if (keys === null) return { ...notRun, what: `look at all keys, as the '${name}' command does` };
  const denied = keys.find((key) => !principal.mayUse(kind, keyspace, key));
  return denied === undefined ? null : keyDenial(denied);
}

/** Like `denialOf`, but also for FUNCTION DELETE and FLUSH, which are refused only when they meet a library. */
export function foreseenDenialOf(principal: Principal, keyspace: string, asked: AccessRequest): Denial | null {
  const changesLibraries = asked.command.name === 'function' && asked.flags.includes('write');
  if (changesLibraries && !mayUseLibraries(principal, 'write')) return commandDenial(asked.name);
  return denialOf(principal, keyspace, asked);
}

/** A pattern is checked by its literal prefix. As in Redis, a user with rules about channels must name one of its own patterns. */
function mayUseChannel(principal: Principal, role: 'read' | 'write', name: string, isPattern = false): boolean {
  if (role === 'read' && isSentinelEvent(name) && !principal.isNobody) return true;
  const known = isPattern ? name.replace(/[*?[\\][^]*$/, '') : name;
  if (isPattern && principal.restrictions.channels !== null) {
    const { readPrefixes, reads } = principal.rightsIn(NO_KEYSPACE);
    return reads || readPrefixes.some((prefix) => name === `${prefix}*`);
  }
  return principal.mayUse(role, NO_KEYSPACE, known);
}

/** True if the user may subscribe to the channel, and so may learn its name. */
export function mayReadChannel(principal: Principal, name: string): boolean {
  return principal.unlimited || mayUseChannel(principal, 'read', name);
}

/** The error for a command that was still pending when its user lost a right. */
export function lostRights(): KvorumError {
  return new KvorumError('forbidden', 'The rights of this user were reduced while the command was waiting');
}

/** Throws `lostRights` if the user has lost a right. A command with several steps calls this before each one. */
export function checkRightsKept(client: Client): void {
  if (client.hasLostRights) throw lostRights();
}

/** True if the client's rights still cover all of its subscriptions. */
export function maySubscribe({
  principal,
  server,
  subscriber,
}: Pick<Client, 'principal' | 'server' | 'subscriber'>): boolean {
  if (principal.unlimited) return true;
  const isOpen = (name: string): boolean => server.access.openSentinel && isSentinelEvent(name);
  return (['channel', 'pattern', 'shard'] as const).every((kind) =>
    subscriber
      .names(kind)
      .every(
        (name) => (kind !== 'shard' && isOpen(name)) || mayUseChannel(principal, 'read', name, kind === 'pattern'),
      ),
  );
}

/** The handshake and health check of redis-py, which gives up at NOAUTH. A bare `client` is an unknown subcommand. */
const GREETINGS: ReadonlySet<string> = new Set(['ping', 'client', 'client|setinfo', 'client|setname']);

/** True for greetings, the queries of SENTINEL, and the commands that begin and end a subscription to its events. */
function isDiscovery({ subscriber }: Client, { channels, flags, name }: AccessRequest): boolean {
  if (name === 'subscribe' || name === 'psubscribe') return channels.every(isSentinelEvent);
  if (name === 'unsubscribe' || name === 'punsubscribe') return subscriber.active;
  return GREETINGS.has(name) || (name.startsWith('sentinel|') && !flags.includes('admin'));
}

/** Refuses a command that a restricted client may not run, and records the denial. */
export function refusedTo(client: Client, command: CommandMetadata, request: Request): Refusal | null {
  const asked = accessRequestOf(command, request);
  const { principal, server } = client;
  const { missing, openSentinel } = server.access;
  if (openSentinel && isDiscovery(client, asked)) return null;
  if (missing !== null) {
    // FUNCTION shows library names to any user, so it must not answer a client that may turn out to need a login.
    const needsUser = command.name === 'function' || denialOf(principal, keyspaceOf(client).name, asked) !== null;
    return needsUser ? new Refusal(errorLine(missing), missing.code) : null;
  }
  if (principal.isNobody && !asked.flags.includes('no_auth')) {
    return NOT_AUTHENTICATED;
  }
  const denial = denialOf(principal, keyspaceOf(client).name, asked);
  if (denial === null) return null;
  return deny(client, denial);
}

/** Records a denial, and returns its error. As in Redis, the error names no key and no channel. */
export function deny(client: Client, { object, reason, what }: Denial): Refusal {
  client.server.denials.add(client, reason, object);
  const text =
    reason === 'command'
      ? `User ${client.principal.user ?? 'default'} has no permissions to ${what}`
      : `No permissions to access a ${reason}`;
  return new Refusal(`NOPERM ${text}`, 'forbidden');
}

export function commandDenial(name: string): Denial {
  return { reason: 'command', object: name, what: `run the '${name}' command` };
}

export function keyDenial(key: string): Denial {
  return { reason: 'key', object: key, what: `access the '${key}' key` };
}
