import { KvorumError } from '../../../base/errors/error.js';

/** Whether a part of a name, between two slashes, can belong to an object. Parts that begin with a dot are temporary files. */
export function isNamePart(part: string): boolean {
  return part !== '' && !part.startsWith('.') && !/[/\\\p{Cc}]/u.test(part);
}

/** Returns the name, or throws if it could lead out of the archive. Names are also read from objects, which anybody may have written. */
export function checkedName(name: string): string {
  if (name.split('/').every(isNamePart)) return name;
  throw new KvorumError('backup_damaged', `${JSON.stringify(name)} is not the name of an object of an archive`);
}

/** Returns a folder such as `log/`, with its slash; the root is ''. */
export function checkedFolder(folder: string): string {
  return folder === '' ? '' : `${checkedName(folder.replace(/\/$/, ''))}/`;
}
