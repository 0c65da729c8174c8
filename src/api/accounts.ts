/** The users of a cluster as Redis' ACL shows and changes them, for both client protocols. */
import { DEFAULT_USER, type AccessControl } from '../access/access-control.js';
import { newAccount, type Account } from '../access/acl-rules.js';
import { EVERYTHING } from '../access/selectors.js';
import type { Token } from '../access/users.js';
import { KvorumError } from '../base/errors/error.js';

/** The account of a name that is not stored. Redis always has a user `default`, which stands for the clients without a login. */
export function unstoredAccount({ anonymousRole: role, isOpen }: AccessControl, name: string): Account {
  if (name !== DEFAULT_USER || (!isOpen && role === null)) return newAccount(name);
  const rights = isOpen || role === null ? { grants: [], selectors: [EVERYTHING] } : { grants: [{ role }] };
  return { user: { name, password: null, nopass: true, ...rights }, tokens: [] };
}

/** All accounts, in the order of their names. */
export function accountsOf(access: AccessControl): readonly Account[] {
  const tokens = new Map<string, Token[]>(access.users.map(({ name }) => [name, []]));
  for (const token of access.tokens) tokens.get(token.user)?.push(token);
  const stored = access.users.map((user) => ({ user, tokens: tokens.get(user.name) ?? [] }));
  const all = stored.some(({ user }) => user.name === DEFAULT_USER)
    ? stored
    : [...stored, unstoredAccount(access, DEFAULT_USER)];
  return all.sort((one, other) => (one.user.name < other.user.name ? -1 : 1));
}

/** Refuses the result of ACL rules that would contradict the topology. */
export function checkAccount(access: AccessControl, { user }: Account): void {
  const isAnonymous = access.principalNamed(user.name) === access.anonymous;
  if (isAnonymous && access.anonymousRole !== null && !access.isOpen)
    throw new KvorumError('bad_request', 'The option auth.anonymous decides on the rights of clients without a login');
  if (user.nopass === true && user.disabled !== true && access.isExposed) {
    const detail =
      'nopass would let in everybody, and other machines can reach this replica: set a password, or tls.clients: required, or accept it with insecureAllowRemote: true';
    throw new KvorumError('bad_request', detail);
  }
}
