/** `import --dry-run`: reads a source, and reports what the cluster would refuse. */
import { barText } from '../shared/progress.js';
import { BoundTally } from './bound-tally.js';
import { importedPages, type ClusterImport } from './import-keys.js';
import type { ImportSource } from './import-source.js';
import { countLoadable, reportRefusals } from './preflight.js';

/** The part of a dry run that needs a running server. `advise` runs once `bounds` has all keys. */
export interface Adviser {
  readonly bounds: BoundTally;
  advise(): Promise<void>;
}

/** What an import would write. `types` counts the keys of each type. */
export interface Tried {
  readonly keys: number;
  readonly libraries: number;
  readonly types: Readonly<Record<string, number>>;
}

/** `follows` says whether the import would run with --follow. */
export async function tryImport(
  source: ImportSource,
  run: ClusterImport,
  follows: boolean,
  adviser?: Adviser,
): Promise<Tried> {
  const { client, findings, progress, targets } = run;
  const types: Record<string, number> = {};
  let keys = 0;
  const bounds = adviser?.bounds ?? new BoundTally();
  for await (const page of importedPages(source, findings)) {
    const { done, items } = page;
    await bounds.add(page);
    for (const { chunk, values } of items) {
      if (chunk?.isLast === false) continue;
      const type = chunk?.type ?? 'string';
      if (((chunk ?? values[0])?.expiresAtMs ?? Infinity) <= run.nowMs()) findings.expired++;
      else [keys, types[type]] = [keys + 1, (types[type] ?? 0) + 1];
    }
    progress.show(() => `${barText(done)} ${keys} keys`);
  }
  const libraries = await countLoadable(client, targets.takenLibraries(source.libraries), findings);
  await reportRefusals(client, source.targets, findings);
  bounds.warn(run, !follows);
  await adviser?.advise();
  return { keys, libraries, types };
}
