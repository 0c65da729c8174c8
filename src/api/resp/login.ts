import { DEFAULT_USER } from '../../access/access-control.js';
import type { Principal } from '../../access/principal.js';
import { hostIn, type Client } from './client.js';
import { errorLine, Refusal } from './replies.js';

/** Stands in ACL LOG for a name that is no user's. */
const UNKNOWN_USER = '(unknown)';
const WRONG_PASSWORD = new Refusal('WRONGPASS invalid username-password pair or user is disabled.', 'wrong_password');

/** Makes the client the user, if the password (or a token in its place) is right. Without users there is only `default`, who has none. */
export function login(client: Client, name: string, password: string): Refusal | null | Promise<Refusal | null> {
  const { access, denials, failedLogin, router } = client.server;
  const judge = (found: Principal | null): Refusal | null => {
    if (found !== null) {
      client.principal = found;
      return null;
    }
    router.countRefused('resp', WRONG_PASSWORD.code);
    // People type passwords and tokens as names, so only the name of a user is kept.
    const known = access.loggedName(name);
    denials.add(client, 'auth', 'AUTH', known ?? UNKNOWN_USER);
    failedLogin(hostIn(client.address), known);
    return WRONG_PASSWORD;
  };
  const { missing } = access;
  if (missing !== null) return new Refusal(errorLine(missing), missing.code);
  if (access.isOpen) return judge(name === DEFAULT_USER ? access.anonymous : null);
  const found = access.byPassword(name, password, hostIn(client.address));
  return found instanceof Promise ? found.then(judge) : judge(found);
}
