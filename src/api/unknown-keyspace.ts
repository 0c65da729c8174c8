import { KvorumError } from '../base/errors/error.js';
import type { Router } from '../replica/router.js';
import { keyspaceOrDatabase } from './databases.js';
import { printable } from './http/format/query.js';

/**
 * Calls `serve` once the replica has the keyspace, or knows that none of that name has been created. A replica that was down
 * or cut off may have missed the creation, and clients take `unknown_keyspace` as final: a lock's holder would give up its lock.
 */
export function whenKeyspaceIsSettled(
  router: Router,
  name: string,
  serve: () => void,
  fail: (error: KvorumError) => void,
): void {
  const { system } = router;
  const isKnown = (): boolean => keyspaceOrDatabase(router, name) !== undefined;
  if (system === undefined || isKnown()) return serve();
  const onReadable = (): void => {
    if (isKnown() || !system.isCreated(name)) serve();
    else fail(new KvorumError('busy', `This replica has yet to open keyspace ${name}`));
  };
  const onError = (_token: number, error: KvorumError): void => {
    const detail = `This replica knows no keyspace ${printable(name)}, and reaches no majority to confirm that`;
    if (isKnown()) serve();
    else fail(error.code === 'no_leader' ? new KvorumError('no_leader', detail) : error);
  };
  system.group.read('linearizable', { onReadable, onError }, 0);
}
