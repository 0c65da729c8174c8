import type { Topology } from './topology.js';
import { formatAddress, isLoopback } from './address.js';
import { listeners, report, type CheckContext } from './check-context.js';
import { isEncrypted, isProtected } from './tls.js';

/**
 * Rule F8: ports reachable from other machines must be encrypted and authenticated, unless insecureAllowRemote is set.
 */
export function checkExposure(context: CheckContext): void {
  const open = listeners(context).filter(
    ({ kind, listen }) =>
      !isLoopback(listen.host) &&
      !isProtected(context.values, kind) &&
      !(kind !== 'peer' && isEncrypted(context.values, kind) && asksForUsers(context)),
  );
  const first = open.find(({ kind }) => !isEncrypted(context.values, kind)) ?? open[0];
  if (first === undefined) return;
  const others = open.length === 1 ? '' : ` (and ${open.length - 1} more)`;
  const reach = `${first.path} listens on ${formatAddress(first.listen)}${others}, which other machines can reach`;
  const encrypted = isEncrypted(context.values, first.kind);
  if (context.values.get('insecureAllowRemote')?.value === true) {
    const open = asksForUsers(context) ? 'without encryption' : 'without authentication or encryption';
    const lacks = encrypted ? 'without authentication' : open;
    report(context, 'warning', first.given, `${reach} ${lacks}: make sure that only trusted hosts reach this network`);
    return;
  }
  const remedy = encrypted
    ? 'and it lets in clients without a certificate: set tls.clients: required, or auth.passwordFile for a first user'
    : 'and it has no encryption or authentication: use 127.0.0.1, set up tls (`kvorum init --hosts …` writes a topology with certificates)';
  report(context, 'error', first.given, `${reach}, ${remedy}, or accept it with insecureAllowRemote: true`);
}

/** True if other machines can reach a client port that only logins protect, and the topology does not accept that. */
export function reliesOnLogins({ insecureAllowRemote, replicas, tls }: Topology): boolean {
  const isOpen = (kind: 'http' | 'redis'): boolean =>
    replicas.some((replica) => replica[kind] !== null && !isLoopback(replica[kind].listen.host)) &&
    !(tls?.[kind]?.accept === 'tls' && tls[kind].clients === 'required');
  return !insecureAllowRemote && (isOpen('http') || isOpen('redis'));
}

/** Whether clients must authenticate from the first start on. */
function asksForUsers({ values }: CheckContext): boolean {
  const isSet = (path: string): boolean => (values.get(path)?.value ?? null) !== null;
  const hasUser = isSet('auth.password') || isSet('auth.passwordFile');
  return hasUser && values.get('auth.anonymous')?.value === 'none';
}
