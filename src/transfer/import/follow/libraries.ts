/** Replicates function libraries. Every change is idempotent, and spares the libraries that the source never had. */
import { stringOf, wordOf } from '../../../commands/arguments.js';
import { decodeLibraries } from '../../../commands/function-dump.js';
import type { Checkpoint } from '../applier/checkpoint.js';
import { cannotApply } from '../applier/lane.js';
import { UNMETERED } from '../../../kv/collections/meter.js';
import type { KvorumClient } from '../../../client/client.js';
import { libraryOf } from '../import-source.js';
import { withRetries } from '../../shared/retries.js';
import { RETRY_MS } from './context.js';

export interface LibraryChange {
  readonly deleted: readonly string[] | 'all';
  readonly loaded: readonly Uint8Array[];
}

/** Parses the arguments of FUNCTION. */
function libraryChangeOf(args: readonly Uint8Array[]): LibraryChange {
  const subcommand = wordOf(args[0]);
  if (subcommand === 'load') return { deleted: [], loaded: args.slice(-1) };
  if (subcommand === 'delete') return { deleted: [stringOf(args[1])], loaded: [] };
  if (subcommand === 'flush') return { deleted: 'all', loaded: [] };
  const loaded = decodeLibraries(args[1] ?? new Uint8Array(0), UNMETERED);
  if ('error' in loaded)
    throw cannotApply(`function ${subcommand}`, undefined, `which failed here with "${loaded.error}"`);
  return { deleted: args.slice(2).some((word) => wordOf(word) === 'flush') ? 'all' : [], loaded };
}

/** Implements `ApplierContext.runFunction`. */
export function functionRunner(
  client: KvorumClient,
  checkpoint: Checkpoint,
): (args: readonly Uint8Array[]) => Promise<void> {
  return (args) => changeLibraries(client, checkpoint, libraryChangeOf(args));
}

export async function changeLibraries(
  client: KvorumClient,
  checkpoint: Checkpoint,
  { deleted, loaded }: LibraryChange,
): Promise<void> {
  const { libraries } = checkpoint.state;
  const names = deleted === 'all' ? libraries : deleted;
  if (names.length > 0) await withRetries(RETRY_MS, () => client.deleteFunctionLibraries(names));
  const kept = libraries.filter((name) => !names.includes(name));
  await checkpoint.save({ libraries: [...new Set([...kept, ...loaded.map((code) => libraryOf(code).name)])] });
  if (loaded.length > 0) await withRetries(RETRY_MS, () => client.loadFunctionLibraries(loaded));
}
