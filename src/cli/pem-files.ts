import { existsSync, mkdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { KvorumError } from '../base/errors/error.js';

export interface NewFile {
  readonly path: string;
  readonly text: string;
  /** Whether only the owner may read the file. */
  readonly secret?: boolean;
  /** Whether the file is meant to replace an existing one. */
  readonly replaces?: boolean;
}

/** Writes the files, or none if one exists already without `replaces` or `force`. */
export function writeNew(files: readonly NewFile[], force: boolean): void {
  const existing = files.filter(({ path, replaces }) => replaces !== true && existsSync(path)).map(({ path }) => path);
  if (existing.length > 0 && !force) {
    throw new KvorumError('usage', `${existing.join(', ')} exists already: --force replaces it`);
  }
  for (const { path, replaces, secret, text } of files) {
    mkdirSync(dirname(path), { recursive: true });
    // Write and rename, so that a running replica reads either the old file or the new one.
    const part = `${path}.part`;
    rmSync(part, { force: true });
    // A topology may hold a secret, and keeps the permissions that its owner chose.
    const kept = replaces === true ? statSync(path, { throwIfNoEntry: false })?.mode : undefined;
    writeFileSync(part, text, { flag: 'wx', mode: secret === true ? 0o600 : (kept ?? 0o644) });
    renameSync(part, path);
  }
}
