/** Guards the keys of a keyspace whose database number nobody has chosen, and which a source may thus reach by accident. */
import { Buffer } from 'node:buffer';
import { beginsKey } from '../backup/format/items.js';
import { parseDatabaseName } from '../../base/databases.js';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import type { KvorumClient } from '../../client/client.js';
import type { KeyString } from '../../kv/types.js';
import { KeySample } from '../shared/findings.js';
import type { ImportContext, ImportSource } from './import-source.js';
import type { Target } from './import-targets.js';
import { barText } from '../shared/progress.js';

/** The keys of one lookup: with the longest keys, within the size of a request. */
const LOOKUP_KEYS = 100;

function hasImpliedNumber({ database, exists, view }: Target): boolean {
  if (database === null || !exists || view.default) return false;
  return view.database_stated !== true && parseDatabaseName(view.keyspace) === null;
}

async function existing(client: KvorumClient, keys: readonly KeyString[]): Promise<readonly KeyString[]> {
  try {
    const items = await client.mget(keys.map((key) => Buffer.from(key, 'latin1')));
    return keys.filter((_, at) => items[at] !== null);
  } catch (error) {
    if (!isKvorumError(error) || error.code !== 'request_too_large') throw error;
    // The values exceed one answer.
    if (keys.length === 1) return keys;
    const half = keys.length >> 1;
    return [...(await existing(client, keys.slice(0, half))), ...(await existing(client, keys.slice(half)))];
  }
}

/** Throws `usage` if the import would replace keys in such a keyspace. It reads the source only if one of them has keys. */
export async function checkReplacesNothing(
  source: ImportSource,
  { findings, progress, targets }: ImportContext,
): Promise<void> {
  const guarded = new Map<Target, { readonly client: KvorumClient; readonly sample: KeySample }>();
  try {
    for (const target of targets.isChosen ? [] : source.targets.filter(hasImpliedNumber)) {
      const client = targets.connect(target.view.keyspace);
      guarded.set(target, { client, sample: new KeySample() });
      const { cursor, items } = await client.scanKeys({
        limit: 1,
        ...(target.hasLeader ? {} : { consistency: 'one' }),
      });
      if (items.length > 0 || cursor !== null) continue;
      client.close();
      guarded.delete(target);
    }
    if (guarded.size === 0) return;
    using _ = findings.muted();
    for await (const { done, items, target } of source.pages(new Set(guarded.keys()))) {
      const lookup = guarded.get(target);
      if (lookup === undefined) continue;
      const keys = items.filter(beginsKey).map(({ key }) => key);
      for (let at = 0; at < keys.length; at += LOOKUP_KEYS) {
        for (const key of await existing(lookup.client, keys.slice(at, at + LOOKUP_KEYS))) lookup.sample.add(key);
      }
      progress.show(() => `${barText(done)} looking for keys that would be replaced`);
    }
  } finally {
    for (const { client } of guarded.values()) client.close();
  }
  const clauses = [...guarded].flatMap(([{ database, view }, { sample }]) =>
    sample.count === 0
      ? []
      : `database ${database} would replace ${sample.textOf({ subject: 'keys', because: ` of keyspace ${view.keyspace}` })}`,
  );
  if (clauses.length === 0) return;
  throw new KvorumError(
    'usage',
    `Nothing was imported: ${clauses.join('; ')}. Such a keyspace has its number only by its position. To replace the keys, ` +
      'add --overwrite. To keep them, import each database into a keyspace of your choice: redis://host:port/NUMBER --keyspace NAME',
  );
}
