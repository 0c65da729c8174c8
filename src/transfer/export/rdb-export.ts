import { DATABASES } from '../../base/databases.js';
import type { KvorumClient } from '../../client/client.js';
import { isImporterItem, isMarkerItem } from '../import/follow/legacy/marks.js';
import { openCut } from '../shared/cluster/cut.js';
import { copyKeyspace } from '../shared/cluster/keyspace-copy.js';
import type { OutputFile } from '../shared/files/output-file.js';
import type { ExportOptions } from './export-source.js';
import { RdbOutput, type RdbFormat } from './rdb-output.js';

/** Writes the keyspaces of a running cluster, or only one, to a file as the databases of their numbers. */
export async function exportRdb(
  client: KvorumClient,
  format: RdbFormat,
  file: OutputFile,
  { findings, keyspace: only, prefix, progress }: ExportOptions,
): Promise<void> {
  using cut = await openCut(client, only === undefined ? [] : [only]);
  const all = await client.functionLibraries();
  const needsCheck = format !== 'rdb-valkey-9' && all.length > 0;
  // Imported lazily: the module loads the Lua runtime.
  const libraries = needsCheck ? await (await import('./portable-libraries.js')).librariesForRedis(all, findings) : all;
  using output = new RdbOutput(format, (bytes) => file.write(bytes), findings);
  for (const { code } of libraries) output.addLibrary(code);
  try {
    for (const view of cut.views) {
      const { keyspace } = view;
      const database = view.database ?? (view.default || only !== undefined ? 0 : null);
      if (database === null) {
        findings.omit(`keyspace ${keyspace}, which has no database number: export it alone with --keyspace`);
        continue;
      }
      output.select(database);
      for await (const copied of copyKeyspace(client, view, { cut, findings })) {
        if (copied.some(isMarkerItem))
          findings.omit(`the true expiries of keyspace ${keyspace}, which an unfinished import --follow holds back`);
        await output.add(copied.filter((item) => item.key.startsWith(prefix) && !isImporterItem(item)));
        progress.show(() => `${keyspace}: ${output.keys} keys`);
      }
      const { keys } = output;
      progress.line(`keyspace ${keyspace} → database ${database}: ${keys} keys`);
      if (keys > 0 && database >= DATABASES)
        findings.warn(`Redis needs "databases" above ${database} to load keyspace ${keyspace}`);
    }
  } finally {
    progress.end();
  }
  await cut.confirm();
  await output.finish();
  await file.finish();
  if (libraries.length > 0) progress.line(`${libraries.length} function libraries`);
}
