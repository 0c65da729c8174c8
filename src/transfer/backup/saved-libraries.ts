/** The function libraries of a backup, which belong to the cluster and to no keyspace. */
import { Buffer } from 'node:buffer';
import type { SavedLibrary } from './format/documents.js';
import { isKvorumError } from '../../base/errors/error.js';
import type { KvorumClient } from '../../client/client.js';
import type { Warn } from './restore/restore-keyspaces.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../shared/retries.js';

/** The errors of a cluster that has no system group, or has other libraries that conflict with them. */
const REFUSALS: ReadonlySet<string> = new Set(['bad_request', 'unsupported_operation']);

export async function librariesOf(client: KvorumClient): Promise<readonly SavedLibrary[]> {
  const libraries = await withRetries(RETRY_TIMEOUT_MS, () => client.functionLibraries());
  return libraries.map(({ code, name }) => ({ name, code_base64: Buffer.from(code).toString('base64') }));
}

interface LibraryOptions {
  readonly overwrite: boolean;
  readonly warn: Warn;
}

/** The libraries that the cluster lacks, and with `overwrite` those that differ. */
export async function librariesToLoad(
  client: KvorumClient,
  saved: readonly SavedLibrary[],
  { overwrite, warn }: LibraryOptions,
): Promise<readonly SavedLibrary[]> {
  if (saved.length === 0) return [];
  const present = new Map((await librariesOf(client)).map((library) => [library.name, library.code_base64]));
  const differing = saved.filter((library) => present.get(library.name) !== library.code_base64);
  const kept = overwrite ? [] : differing.filter(({ name }) => present.has(name));
  for (const { name } of kept)
    warn(`Function library ${name} exists with other code, and is kept: --overwrite replaces it.`);
  return differing.filter((each) => !kept.includes(each));
}

/** Loads `librariesToLoad`, and resolves to their names. */
export async function restoreLibraries(
  client: KvorumClient,
  saved: readonly SavedLibrary[],
  options: LibraryOptions,
): Promise<readonly string[]> {
  const codes = (await librariesToLoad(client, saved, options)).map((each) => Buffer.from(each.code_base64, 'base64'));
  if (codes.length === 0) return [];
  try {
    return await withRetries(RETRY_TIMEOUT_MS, () => client.loadFunctionLibraries(codes));
  } catch (error) {
    if (!isKvorumError(error) || !REFUSALS.has(error.code)) throw error;
    options.warn(`${codes.length} function libraries are not restored: ${error.message}`);
    return [];
  }
}
