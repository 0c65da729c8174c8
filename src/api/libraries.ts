import { KvorumError } from '../base/errors/error.js';
import type { Router } from '../replica/router.js';
import type { FunctionControl } from '../replica/system-control.js';

/** Returns the cluster's libraries, or the reason why it cannot have any. `name` is that of the command. */
export function functionsOf(router: Router, name: string): FunctionControl | KvorumError {
  const detail = `${name.toUpperCase()} needs the system group, which a cluster has only with a raft or semisync keyspace`;
  return router.system?.functions ?? new KvorumError('unsupported_operation', detail);
}
