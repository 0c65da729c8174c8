/** The combined contents of the files of a backup chain (backup/FORMAT.md#incremental-backups). */
import type { BackupSummary } from './format/checker.js';
import { keyspaceIn } from './format/settings.js';

export type NamedSummary = BackupSummary & { readonly name: string };

export interface ChainContent {
  /** The last file's summary, completed by what only earlier files hold. */
  readonly summary: BackupSummary;
  /** Warnings about contents that come from an earlier file than the last, or are left out. */
  readonly warnings: readonly string[];
}

/**
 * Whether a file was taken with `--keyspace`. Releases before 0.9 do not say so, but such a file has no libraries, and
 * usually lacks the users or database 0. A wrong "yes" only restores a dropped keyspace, so doubt counts as yes.
 */
function isSelection({ access, functions, selected, settings = {} }: BackupSummary): boolean {
  if (selected !== undefined || functions !== undefined) return selected === true;
  const numbers = Object.values(settings).flatMap(({ database }) => database ?? []);
  return access === undefined || (numbers.length > 0 && !numbers.includes(0));
}

export function contentOfChain(files: readonly NamedSummary[], last: NamedSummary): ChainContent {
  const warnings: string[] = [];
  // A file of the whole cluster lacks only what had been deleted, so the files before it add nothing.
  const from = Math.max(
    0,
    files.findLastIndex((file) => !isSelection(file)),
  );
  const current = files.slice(from);
  const holders = new Map(current.flatMap((file) => file.keyspaces.map((keyspace) => [keyspace, file] as const)));
  const guess = last.selected === undefined ? ', and does not say whether that is a selection' : '';
  for (const file of current.slice(0, -1)) {
    const own = file.keyspaces.filter((keyspace) => holders.get(keyspace) === file);
    if (own.length > 0)
      warnings.push(
        `As of ${file.name}: keyspace ${own.join(', ')}. ${last.name} has only ${last.keyspaces.join(', ')}${guess}.`,
      );
  }
  for (const keyspace of new Set(files.flatMap(({ keyspaces }) => keyspaces))) {
    if (holders.has(keyspace)) continue;
    const holder = files.findLast(({ keyspaces }) => keyspaces.includes(keyspace));
    warnings.push(
      `Keyspace ${keyspace} is left out, as it no longer exists in ${files[from]?.name}. To get it, name only the files up to ${holder?.name}.`,
    );
  }
  const withUsers = last.protected === false ? last : (files.findLast(({ access }) => access !== undefined) ?? last);
  if (withUsers !== last && (withUsers.access?.users.length ?? 0) > 0)
    warnings.push(`As of ${withUsers.name}: the users and tokens.`);
  const withLibraries = files[from] ?? last;
  const { functions } = withLibraries;
  if (withLibraries !== last && functions !== undefined)
    warnings.push(`As of ${withLibraries.name}: the function libraries.`);
  const settings = [...holders].flatMap(([keyspace, file]) => {
    const saved = keyspaceIn(file.settings, keyspace);
    return saved === undefined ? [] : [[keyspace, saved] as const];
  });
  const { name: _name, ...head } = last;
  const summary = {
    ...head,
    keyspaces: [...holders.keys()],
    parts: [...holders].flatMap(([keyspace, { parts }]) => parts.filter((part) => part.keyspace === keyspace)),
    ...(last.selected === true && { selected: isSelection(withLibraries) }),
    ...(settings.length > 0 && { settings: Object.fromEntries(settings) }),
    ...(withUsers.access !== undefined && { access: withUsers.access }),
    ...(functions !== undefined && { functions }),
  };
  return { summary, warnings };
}
