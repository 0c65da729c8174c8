/** The viewer's rights as far as the page needs them to offer or withhold controls. The replica enforces them. */
import { isKeyspaceOrLike } from '../../../base/databases.js';
import type { GrantView, SessionView } from '../../../observe/cluster-view.js';
import { escape, fromJson } from './bytes.js';

/** The prefixes, in escaped notation, under which the viewer has a role in a keyspace. Empty text means all keys. */
export function prefixesWith(role: GrantView['role'], { grants }: SessionView, keyspace: string): readonly string[] {
  const own = grants.filter(
    (grant) => isKeyspaceOrLike(keyspace, grant.keyspace ?? keyspace) && (role === 'read' || grant.role !== 'read'),
  );
  return [...new Set(own.map(({ prefix }) => escape(fromJson(prefix, undefined))))];
}
