/** The checks that both client protocols apply to requests for function libraries. */
import { EVERY_KEYSPACE, type Principal } from '../access/principal.js';
import { KvorumError } from '../base/errors/error.js';
import type { Router } from '../replica/router.js';
import type { FunctionControl } from '../replica/system-control.js';

/**
 * Whether the user may read the code of libraries, or change them. A library runs in every keyspace, present and future,
 * with the rights of its callers, so this takes a grant without keyspace and prefix.
 */
export function mayUseLibraries(principal: Principal, role: 'read' | 'write'): boolean {
  return principal.unlimited || principal.mayUseAll(role, EVERY_KEYSPACE);
}

/** Returns the cluster's libraries, or the reason why it cannot have any. `name` is that of the command. */
export function functionsOf(router: Router, name: string): FunctionControl | KvorumError {
  const detail = `${name.toUpperCase()} needs the system group, which a cluster has only with a raft or semisync keyspace`;
  return router.system?.functions ?? new KvorumError('unsupported_operation', detail);
}
