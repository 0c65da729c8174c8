/** The checks by which a dry run foresees what the cluster would refuse, apart from single keys. None of them writes. */
import { randomUUID } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isKvorumError } from '../../base/errors/error.js';
import type { KvorumClient } from '../../client/client.js';
import { Libraries, NO_LIBRARIES } from '../../commands/libraries.js';
import { LibraryCompiler } from '../../commands/library-compiler.js';
import type { ErrorReply } from '../../commands/replies.js';
import type { Findings } from '../shared/findings.js';
import { type Library } from './import-source.js';
import type { Target } from './import-targets.js';

const NO_RIGHTS: ReadonlySet<string> = new Set(['forbidden', 'unauthenticated']);

function lacksRights(error: unknown): boolean {
  return isKvorumError(error) && NO_RIGHTS.has(error.code);
}

/** Lists the reasons for which the cluster refuses all keys, or all of a keyspace: rights, room and write quorums. */
export async function reportRefusals(
  client: KvorumClient,
  targets: readonly Target[],
  findings: Findings,
): Promise<void> {
  if (targets.length === 0) return;
  // Listing the users takes the same role as a restore, and unlike an empty restore it leaves no audit record.
  if (await client.users().then(() => false, lacksRights)) findings.omit('all keys, as an import takes the role admin');
  const status = await client.status();
  for (const { detail, name } of status.not_ready) {
    if (name === 'writes') findings.omit(`all keys, as replica ${status.id} refuses writes: ${detail}`);
  }
  for (const { detail, name } of status.warnings) {
    if (name === 'disk_nearly_full') findings.warn(`replica ${status.id}: ${detail}`);
  }
  for (const { detail, keyspace } of status.without_write_quorum) {
    if (targets.some(({ view }) => view.keyspace === keyspace)) findings.omit(`keyspace ${keyspace}: ${detail}`);
  }
}

async function withLibrary(libraries: Libraries, code: Uint8Array): Promise<Libraries | ErrorReply> {
  const compiler = new LibraryCompiler({ mintNonce: randomUUID, pause: () => nextTurn(), onProgress: () => undefined });
  const added = await compiler.compileAll([code]);
  return 'error' in added ? added : libraries.with(added);
}

/**
 * Adds the libraries to a local copy of the cluster's, by the code that a replica runs. Returns the number that it
 * takes, and lists the others: those that fail to load, reuse the name of a function, or pass a limit.
 */
export async function countLoadable(
  client: KvorumClient,
  libraries: readonly Library[],
  findings: Findings,
): Promise<number> {
  if (libraries.length === 0) return 0;
  const present = await client.functionLibraries().catch((error: unknown) => {
    if (lacksRights(error)) return null;
    throw error;
  });
  if (present === null) {
    findings.omit('the function libraries, for which the user lacks the rights');
    return 0;
  }
  let [copy, taken] = [NO_LIBRARIES, 0];
  for (const { code } of present) {
    const added = await withLibrary(copy, code);
    if (added instanceof Libraries) copy = added;
  }
  for (const { code, name } of libraries) {
    const added = await withLibrary(copy, code);
    if (added instanceof Libraries) [copy, taken] = [added, taken + 1];
    else findings.omit(`the function library ${name}: ${added.error.replace(/^ERR /, '')}`);
  }
  return taken;
}
