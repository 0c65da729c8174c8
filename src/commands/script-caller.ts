import type { Principal } from '../access/principal.js';
import type { Rights } from '../access/rights.js';
import { scriptRightsOf, type ScriptRights } from '../access/script-rights.js';
import { ACL_LEVEL } from '../kv/feature-level.js';

/** The rights of a user are encoded once for each keyspace, and not for each script. */
const encoded = new WeakMap<Rights, Map<string, ScriptRights>>();

/** The rights with which a script of the principal runs in a keyspace. */
export function rightsOfScripts({ rights, user }: Principal, keyspace: string, level: number): ScriptRights {
  const name = user ?? 'default';
  if (level < ACL_LEVEL) return cached(rights, `${keyspace} 0.10`, () => scriptRightsOf(name, keyspace, rights, true));
  return cached(rights, keyspace, () => scriptRightsOf(name, keyspace, rights, false));
}

function cached(rights: Rights, key: string, make: () => ScriptRights): ScriptRights {
  const known = encoded.get(rights) ?? new Map<string, ScriptRights>();
  const found = known.get(key) ?? make();
  encoded.set(rights, known.set(key, found));
  return found;
}
