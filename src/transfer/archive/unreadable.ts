/** Objects that a target has, and cannot give. */
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import type { ArchiveTarget } from './target.js';

/** Above any object that an archiver writes, and a bound on what a wrong length can allocate. */
export const OBJECT_BYTES_MAX = 1024 * 1024 * 1024;

/** `what` continues the sentence "The object … of the archive". */
export function damagedObject({ address }: Pick<ArchiveTarget, 'address'>, name: string, what: string): KvorumError {
  return new KvorumError('archive_damaged', `The object ${name} of ${address} ${what}`, { extra: { object: name } });
}

/** Marks an error of `get` that concerns only this object, such as a bad sector or a cold storage class. */
export function unreadable({ code, message }: KvorumError, reason: string): KvorumError {
  return new KvorumError(code, message, { extra: { unreadable: reason } });
}

/**
 * A target whose unreadable objects count as damaged, so that a reader goes on with the other times. An archiver waits for such
 * an object instead, since it would give up the entries in it for good.
 */
export function forReading(target: ArchiveTarget): ArchiveTarget {
  return {
    address: target.address,
    get: (name) =>
      target.get(name).catch((error: unknown) => {
        const reason = isKvorumError(error) ? error.extra?.['unreadable'] : undefined;
        throw typeof reason === 'string' ? damagedObject(target, name, `cannot be read: ${reason}`) : error;
      }),
    list: (folder) => target.list(folder),
    put: (name, content) => target.put(name, content),
    delete: (names) => target.delete(names),
    close: () => target.close(),
  };
}
