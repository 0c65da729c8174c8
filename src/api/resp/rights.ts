import { entitlementOf } from '../../access/principal.js';
import { commandDenial, denialText, type AccessRequest, type Denial } from '../../access/rights.js';
import { KvorumError } from '../../base/errors/error.js';
import { isSentinelEvent } from '../../base/sentinel-events.js';
import { CallAccess } from '../../commands/call-access.js';
import { keyspaceOf, type Client } from './client.js';
import { describedSubcommand, type CommandMetadata } from './metadata.js';
import { errorLine, Refusal } from './replies.js';
import type { Request } from './request.js';
import { ALWAYS_ALLOWED } from '../../access/command-catalog.js';
import type { Description } from '../../commands/facts.js';

/** The rights of every client while the replica does not know the users yet. */
const WITHOUT_GRANTS = entitlementOf({ grants: [] }).rights;
const NOT_AUTHENTICATED = new Refusal('NOAUTH Authentication required.', 'unauthenticated');

/** The command, or the subcommand that word `at` of the request names. */
export function calledBy(command: CommandMetadata, request: Request, at = 1): Description {
  return (request.count > at ? describedSubcommand(command, request, at) : undefined) ?? command;
}

export function accessRequestOf(command: CommandMetadata, request: Request): CallAccess {
  return new CallAccess(calledBy(command, request), request);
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
      .every((name) => (kind !== 'shard' && isOpen(name)) || principal.rights.hears(name, kind === 'pattern')),
  );
}

/** The handshake and health check of redis-py, which gives up at NOAUTH. A bare `client` is an unknown subcommand. */
const GREETINGS: ReadonlySet<string> = new Set(['ping', 'client', 'client|setinfo', 'client|setname']);

/** True for greetings, the queries of SENTINEL, and the commands that begin and end a subscription to its events. */
function isDiscovery({ subscriber }: Client, { flags, name }: Description, asked: AccessRequest): boolean {
  if (name === 'subscribe' || name === 'psubscribe') return asked.channels?.names.every(isSentinelEvent) === true;
  if (name === 'unsubscribe' || name === 'punsubscribe') return subscriber.active;
  return GREETINGS.has(name) || (name.startsWith('sentinel|') && !flags.includes('admin'));
}

/** Refuses a command that a restricted client may not run, and records the denial. */
export function refusedTo(client: Client, command: CommandMetadata, request: Request): Refusal | null {
  const called = calledBy(command, request);
  const asked = new CallAccess(called, request);
  const { principal, server } = client;
  const { missing, openSentinel } = server.access;
  if (openSentinel && isDiscovery(client, called, asked)) return null;
  if (missing !== null) {
    // FUNCTION shows library names to any user, so it must not answer a client that may turn out to need a login.
    const needsUser = command.name === 'function' || WITHOUT_GRANTS.denialOf(keyspaceOf(client).name, asked) !== null;
    return needsUser ? new Refusal(errorLine(missing), missing.code) : null;
  }
  if (principal.isNobody) return ALWAYS_ALLOWED.has(called.name) ? null : NOT_AUTHENTICATED;
  const denial = principal.rights.denialOf(keyspaceOf(client).name, asked);
  return denial === null ? null : deny(client, denial);
}

/** Records a denial, and returns its error. */
export function deny(client: Client, denial: Denial): Refusal {
  client.server.denials.add(client, denial.reason, denial.object, {
    context: client.transaction === null ? 'toplevel' : 'multi',
  });
  return new Refusal(`NOPERM ${denialText(client.principal.user ?? 'default', denial)}`, 'forbidden');
}

/** Refuses a command that the client may not run in one of the keyspaces. */
export function refusedIn(
  client: Client,
  keyspaces: readonly { readonly name: string }[],
  command: string,
): Refusal | null {
  const { rights, unlimited } = client.principal;
  return unlimited || keyspaces.every(({ name }) => rights.mayRun(command, name))
    ? null
    : deny(client, commandDenial(command));
}
