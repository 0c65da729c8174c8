/** Exports the data directory of a stopped replica as JSON lines. */
import { assertDefined } from '../../base/assert.js';
import { groupLabel } from '../../base/brand.js';
import { systemClock } from '../../base/clock.js';
import { KvorumError } from '../../base/errors/error.js';
import { partitionOf } from '../../base/hash-slot.js';
import { readCollection } from '../../commands/read.js';
import { chunksOf } from '../../kv/collections/chunk-copy.js';
import type { Collection } from '../../kv/collections/collection.js';
import type { Item, KeyString, KvReader } from '../../kv/types.js';
import { SYSTEM_GROUP } from '../../replica/control/metadata/records.js';
import { StoppedDirectory, type StoppedGroup } from '../../replica/control/offline/directory.js';
import { itemsOf, recordsIn, stateOf, wasDeleted } from '../../replica/control/offline/state.js';
import {
  absentPartitions,
  isUnfetchedChild,
  type AbsentPartition,
} from '../../replica/control/offline/survivor-groups.js';
import { beginsKey, type BackupItem } from '../backup/format/items.js';
import { lineOf } from '../shared/json/json-lines.js';
import { exportedGroups } from './exported-groups.js';
import type { JsonExport } from './json-export.js';

export interface DirectoryExport extends JsonExport {
  /** Whether to omit the log entries that the replica does not know to be committed. */
  readonly committedOnly: boolean;
}

export async function exportDirectory(dir: string, options: DirectoryExport): Promise<void> {
  const { findings, keyspace, progress } = options;
  const stopped = await StoppedDirectory.read(dir);
  try {
    const groups = stopped.groups.filter((group) => keyspace === undefined || group.keyspace === keyspace);
    if (groups.length === 0 && keyspace !== undefined) {
      const known = [...new Set(stopped.groups.map((group) => group.keyspace))].join(', ');
      throw new KvorumError('unknown_keyspace', `${dir} holds nothing of keyspace ${keyspace}; it has: ${known}`);
    }
    const ids = stopped.groups.map(({ group }) => group);
    const records = recordsIn(stopped);
    // Without the metadata, a group whose checkpoint is missing must be reported as damaged.
    const deleted = ids.includes(SYSTEM_GROUP)
      ? stopped.groups.filter((group) => wasDeleted(stopped, group, records)).map(({ group }) => group)
      : [];
    const unfetched = absentPartitions(stopped, records).filter(isUnfetchedChild);
    const { current, leftOut, parents } = exportedGroups(
      ids,
      records,
      stopped.identity.layouts ?? [],
      deleted,
      unfetched,
      stopped.self,
    );
    for (const group of groups) {
      const isSystemByName = keyspace !== undefined && group.group === SYSTEM_GROUP;
      if (current.has(group.group) || isSystemByName) await exportGroup(stopped, group, options);
      const children = parents.get(group.group);
      if (children !== undefined) await exportGroup(stopped, group, options, (key) => isOfAny(children, key));
    }
    for (const each of leftOut) {
      if (keyspace !== undefined && each.keyspace !== keyspace) continue;
      if (each.isObsolete === true) progress.line(`passed over: ${each.text}`);
      else findings.omit(each.text);
    }
  } finally {
    await stopped.close();
  }
}

function isOfAny(children: readonly AbsentPartition[], key: KeyString): boolean {
  return children.some(
    ({ partition, record: { config } }) => partitionOf(key, config.partitions, config.hashSeed) === partition,
  );
}

async function exportGroup(
  stopped: StoppedDirectory,
  group: StoppedGroup,
  options: DirectoryExport,
  isWanted: (key: KeyString) => boolean = () => true,
): Promise<void> {
  const { committedOnly, findings, prefix, progress, write } = options;
  const { reader, unsure } = stateOf(stopped, group, { committedOnly, nowMs: systemClock.wallMs() });
  let keys = 0;
  for (const [key, item] of itemsOf(reader)) {
    if (!key.startsWith(prefix) || !isWanted(key)) continue;
    for (const exported of exportedItems(reader, key, item)) {
      if (beginsKey(exported)) keys++;
      await write(lineOf(group.keyspace, exported));
    }
  }
  progress.line(`${groupLabel(group.group)}: ${keys} keys${unsureText(group, unsure, committedOnly)}`);
  if (group.engine === 'leaderless' && unsure > 0)
    findings.omit(`${unsure} batches of ${groupLabel(group.group)}, which depend on writes that are not here`);
  const { log, mark } = group;
  if (mark === null || (log?.baseIndex ?? 0) <= mark.index) return;
  const writes = `the writes to ${groupLabel(group.group)} after entry ${mark.index}`;
  findings.omit(`${writes}, since its checkpoint ends before its log begins: export another replica`);
}

function unsureText({ engine }: StoppedGroup, unsure: number, committedOnly: boolean): string {
  if (unsure === 0 || engine === 'leaderless') return '';
  const what = `${unsure} log entries that are not known to be committed`;
  return committedOnly ? `, without ${what}: acknowledged writes may be among them` : `, with ${what}`;
}

function* exportedItems(reader: KvReader, key: KeyString, item: Item): Generator<BackupItem, void, undefined> {
  const { expiresAtMs = null, modRevision: revision, siblings = [item], type } = item;
  if (type === undefined) {
    yield { key, revision, values: siblings.map(({ end, source, start }) => ({ source, start, end, expiresAtMs })) };
    return;
  }
  const open = (): Collection => assertDefined(readCollection(reader, key), 'a stopped state does not change');
  for (const chunk of chunksOf(open, expiresAtMs)) yield { key, revision, values: [], chunk };
}
