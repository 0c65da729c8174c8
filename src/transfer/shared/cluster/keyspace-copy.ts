import { assertDefined } from '../../../base/assert.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { readDocument, type PartHead } from '../../backup/format/documents.js';
import { FRAME } from '../../backup/format/frames.js';
import { readItems, type BackupItem } from '../../backup/format/items.js';
import type { BackupOptions } from '../../../client/admin.js';
import type { KvorumClient } from '../../../client/client.js';
import type { KeyspaceView } from '../../../client/status.js';
import type { Cut } from './cut.js';
import type { Findings } from '../findings.js';
import { namedKeyspaces, partName, readPart } from './parts.js';

type CopyOptions = BackupOptions & {
  readonly cut?: Cut;
  readonly findings?: Pick<Findings, 'omitUnheard'> | undefined;
};

/** The keyspace that `--keyspace` names, or the default one. Throws `unknown_keyspace`. */
export async function chosenKeyspace(client: KvorumClient, name: string | undefined): Promise<KeyspaceView> {
  const views = await namedKeyspaces(client, name === undefined ? [] : [name]);
  return assertDefined(views.find((view) => view.default) ?? views[0], 'a cluster has a keyspace');
}

/**
 * Yields all keys of a keyspace in pages, each partition from a consistent snapshot. A concurrent split
 * renumbers partition p as 2p and 2p + 1.
 */
export async function* copyKeyspace(
  client: KvorumClient,
  view: KeyspaceView,
  options: CopyOptions = {},
): AsyncGenerator<readonly BackupItem[], void, undefined> {
  const { keyspace } = view;
  for (let [done, partitions] = [0, view.partitions]; done < partitions;) {
    const found = yield* copyPartition(client, keyspace, done, partitions, options);
    const factor = found / partitions;
    if (!Number.isInteger(factor)) throw changed(keyspace);
    done = factor === 1 ? done + 1 : done * factor;
    partitions = found;
  }
  await checkSameHistory(client, view);
}

/** Throws if the keyspace was dropped, or dropped and created again, since `view` was taken. */
export async function checkSameHistory(client: KvorumClient, { history, keyspace }: KeyspaceView): Promise<void> {
  const now = await chosenKeyspace(client, keyspace);
  if (isOtherHistory(history, now.history)) throw changed(keyspace);
}

/**
 * Whether two history ids, `<cluster>.<created>`, are known to differ. The cluster part is empty for a moment after a
 * new cluster begins to serve.
 */
export function isOtherHistory(one: KeyspaceView['history'], other: KeyspaceView['history']): boolean {
  const [ones, others] = [one?.split('.') ?? [], other?.split('.') ?? []];
  return ones.some((part, at) => part !== '' && Boolean(others[at]) && part !== others[at]);
}

function changed(keyspace: string): KvorumError {
  const detail = `Keyspace ${keyspace} was created anew or rearranged while the command ran: repeat it`;
  return new KvorumError('causal_history_lost', detail);
}

/** Yields one partition's items, and returns the partition count. If that has changed, it yields nothing. */
async function* copyPartition(
  client: KvorumClient,
  keyspace: string,
  partition: number,
  partitions: number,
  { cut, findings, ...options }: CopyOptions,
): AsyncGenerator<readonly BackupItem[], number, undefined> {
  const name = partName(keyspace, partition, partitions);
  const frames = cut?.read(keyspace, { name, partitions, options }) ?? readPart(client, name, options);
  try {
    for await (const frame of frames) {
      if (frame.kind === FRAME.items) yield [...readItems(frame.body)];
      if (frame.kind !== FRAME.part) continue;
      const head = readDocument<PartHead>(frame, ['partitions', 'revision']);
      if (head.partitions !== partitions) return head.partitions;
      findings?.omitUnheard(head);
    }
    return partitions;
  } catch (error) {
    // The name of a keyspace stands for its only partition until the first split.
    if (partitions > 1 || !isKvorumError(error) || error.code !== 'busy') throw error;
    const now = await chosenKeyspace(client, keyspace);
    if (now.partitions === 1) throw error;
    return now.partitions;
  }
}
