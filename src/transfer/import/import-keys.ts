/** Writes the keys and libraries of a source to the cluster. */
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { failureOf } from '../../base/errors/failure.js';
import type { KvorumClient } from '../../client/client.js';
import type { KeyspaceView } from '../../client/status.js';
import { checkSameHistory } from '../shared/cluster/keyspace-copy.js';
import { ItemSender } from '../shared/cluster/senders.js';
import type { Findings } from '../shared/findings.js';
import { barText } from '../shared/progress.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../shared/retries.js';
import { BoundTally } from './bound-tally.js';
import { EXPORTED_UNFINISHED, isCheckpointItem, isMarkerItem } from './follow/legacy/marks.js';
import type { ImportContext, ImportSource, Page } from './import-source.js';
import type { Target } from './import-targets.js';

export interface ClusterImport extends ImportContext {
  /** A client of the default keyspace. */
  readonly client: KvorumClient;
}

export interface Imported {
  readonly keys: number;
  readonly expired: number;
  readonly libraries: number;
}

/** The pages that an import writes. Warns of keys that were exported during a --follow. */
export async function* importedPages(source: ImportSource, findings: Findings): AsyncGenerator<Page, void, undefined> {
  for await (const page of source.pages()) {
    if (page.items.some(isMarkerItem)) findings.warn(EXPORTED_UNFINISHED);
    yield page.items.some(isCheckpointItem)
      ? { ...page, items: page.items.filter((item) => !isCheckpointItem(item)) }
      : page;
  }
}

/** Writes the keys and then the libraries. A failure reports how many keys were imported. */
export async function importKeys(source: ImportSource, run: ClusterImport): Promise<Imported> {
  const { client, findings, progress } = run;
  let [written, done] = [0, 0];
  const sender = new ItemSender(client, (keys) => {
    written = keys;
    progress.show(() => `${barText(done)} ${keys} keys`);
  });
  const used = new Map<Target, KeyspaceView>();
  const bounds = new BoundTally();
  try {
    for await (const page of importedPages(source, findings)) {
      const { items, target } = page;
      ({ done } = page);
      if (items.length === 0) continue;
      const view = used.get(target) ?? (await target.open(client));
      used.set(target, view);
      await bounds.add(page, view);
      if (source.mayRepeatKeys === true) for (const item of items) await sender.add(view.keyspace, item);
      else await sender.addDistinct(view.keyspace, items);
    }
    const sent = await sender.finish();
    bounds.warn(run, true);
    for (const view of used.values()) await checkSameHistory(client, view);
    const libraries = await loadLibraries(source, run);
    return { keys: sent.keys, expired: sent.expired + findings.expired, libraries };
  } catch (error) {
    const { code, message } = failureOf(error);
    if (used.size === 0 || code === 'internal') throw error;
    const detail = `${message}. The import is incomplete, after at least ${written} keys; it may be repeated`;
    throw new KvorumError(code, detail, { cause: error });
  }
}

/** Returns the number of libraries that the cluster has taken, and lists the others. */
async function loadLibraries(
  { libraries }: ImportSource,
  { client, findings, targets }: ClusterImport,
): Promise<number> {
  let loaded = 0;
  for (const { code, name } of targets.takenLibraries(libraries)) {
    try {
      await withRetries(RETRY_TIMEOUT_MS, () => client.loadFunctionLibrary(code));
      loaded++;
    } catch (error) {
      if (!isKvorumError(error) || error.spec.retry !== 'never') throw error;
      findings.omit(`the function library ${name}: ${error.message}`);
    }
  }
  return loaded;
}
