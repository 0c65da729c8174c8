/** Compares the source of an import with the cluster. */
import { Buffer } from 'node:buffer';
import { beginsKey, type BackupItem } from '../backup/format/items.js';
import type { KvorumClient } from '../../client/client.js';
import { KeySample } from '../shared/findings.js';
import { isImporterItem } from './follow/legacy/marks.js';
import { type ImportContext, type ImportSource } from './import-source.js';
import { copyKeyspace } from '../shared/cluster/keyspace-copy.js';
import { comparedKeys, Recorder } from '../shared/key-comparison.js';
import { barText } from '../shared/progress.js';
import { ScratchDisk, type ScratchStore } from '../shared/files/scratch-disk.js';

const NAMES_MAX = 20;

const KINDS = {
  missing: 'missing in the cluster',
  extra: 'only in the cluster',
  type: 'of another type',
  value: 'with another value',
  counters: 'with other idle consumers or other stream counters only, which Redis may not replicate',
  expiry: 'with another expiry',
  fields: 'with other expiring fields',
} as const;
type Kind = keyof typeof KINDS;

export interface Difference {
  readonly kind: Kind | 'library';
  readonly keyspace: string | null;
  readonly sample: KeySample;
  readonly text: string;
}

export interface Comparison {
  /** The live keys that are equal on both sides. */
  readonly equal: number;
  readonly differences: readonly Difference[];
}

/** The users' keys among the items, each with its newest value. */
function comparable(items: readonly BackupItem[]): readonly BackupItem[] {
  return items.flatMap((item) => (isImporterItem(item) ? [] : { ...item, values: item.values.slice(0, 1) }));
}

async function judge(store: ScratchStore, { targets, toleranceMs }: ImportSource, nowMs: number): Promise<Comparison> {
  const samples = targets.map(() => new Map<Kind, KeySample>());
  let equal = 0;
  for await (const { key, target, verdict } of comparedKeys(store, nowMs, toleranceMs)) {
    if (verdict === 'equal') equal++;
    else {
      const sample = samples[target]?.get(verdict) ?? new KeySample(NAMES_MAX);
      samples[target]?.set(verdict, sample);
      sample.add(key);
    }
  }
  const differences = targets.flatMap(({ view: { keyspace } }, at) =>
    [...(samples[at] ?? [])].map(([kind, sample]) => {
      const text = sample.textOf({ subject: KINDS[kind], because: ` in keyspace ${keyspace}` });
      // The JSON reports a counter that differs as a value.
      return { kind: kind === 'counters' ? 'value' : kind, keyspace, sample, text };
    }),
  );
  return { equal, differences };
}

async function compareLibraries(client: KvorumClient, { libraries }: ImportSource): Promise<readonly Difference[]> {
  const loaded = libraries.length === 0 ? [] : await client.functionLibraries();
  const sample = new KeySample(NAMES_MAX);
  for (const { code, name } of libraries) {
    if (!loaded.some((each) => Buffer.compare(each.code, code) === 0)) sample.add(name);
  }
  const text = sample.textOf({ subject: 'function libraries missing in the cluster, or with other code' });
  return sample.count === 0 ? [] : [{ kind: 'library', keyspace: null, sample, text }];
}

/** Compares the keys and libraries of a source with those of its targets. Writes nothing to the cluster. */
export async function compare(
  client: KvorumClient,
  source: ImportSource,
  { nowMs, progress, targets: { exclusions } }: ImportContext,
): Promise<Comparison> {
  const { targets, toleranceMs } = source;
  const disk = await ScratchDisk.create();
  try {
    const store = disk.newStore();
    const [ofSource, ofTarget] = [
      new Recorder(store, 's', toleranceMs === 0),
      new Recorder(store, 't', toleranceMs === 0),
    ];
    for await (const { done, items, target } of source.pages()) {
      await ofSource.add(targets.indexOf(target), comparable(items));
      progress.show(() => `${barText(done)} reading the source`);
    }
    await ofSource.flush();
    for (const [at, { exists, view }] of targets.entries()) {
      let keys = 0;
      for await (const items of exists ? copyKeyspace(client, view) : []) {
        await ofTarget.add(
          at,
          comparable(items).filter(({ key }) => !exclusions.has(key)),
        );
        keys += items.filter(beginsKey).length;
        progress.show(() => `reading keyspace ${view.keyspace}: ${keys} keys`);
      }
    }
    await ofTarget.flush();
    const { differences, equal } = await judge(store, source, nowMs());
    return { equal, differences: [...differences, ...(await compareLibraries(client, source))] };
  } finally {
    await disk.close();
  }
}
