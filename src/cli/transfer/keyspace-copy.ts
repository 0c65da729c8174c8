import { assertDefined } from '../../base/assert.js';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { readDocument, type PartHead } from '../../backup/documents.js';
import { FRAME } from '../../backup/frames.js';
import { readItems, type BackupItem } from '../../backup/items.js';
import type { KvorumClient } from '../../client/client.js';
import type { KeyspaceView } from '../../client/status.js';
import { namedKeyspaces, readPart } from './take-backup.js';

/** The keyspace that `--keyspace` names, or the default one. Throws `unknown_keyspace`. */
export async function chosenKeyspace(client: KvorumClient, name: string | undefined): Promise<KeyspaceView> {
  const views = await namedKeyspaces(client, name === undefined ? [] : [name]);
  return assertDefined(views.find((view) => view.default) ?? views[0], 'a cluster has a keyspace');
}

/**
 * Pages with every key of a keyspace once, each partition as it was in one moment. A split renumbers partition p as 2p and 2p + 1, so the
 * copy goes on at the first half of the partition that was next.
 */
export async function* copyKeyspace(
  client: KvorumClient,
  view: KeyspaceView,
): AsyncGenerator<readonly BackupItem[], void, undefined> {
  const { keyspace } = view;
  for (let [next, partitions] = [0, view.partitions]; next < partitions;) {
    const found = yield* copyPartition(client, keyspace, next, partitions);
    const factor = found / partitions;
    if (!Number.isInteger(factor)) throw changed(keyspace);
    [next, partitions] = factor === 1 ? [next + 1, partitions] : [next * factor, found];
  }
  await checkSameHistory(client, view);
}

/** Throws if the keyspace was dropped, or dropped and created again, since `view` was taken. */
export async function checkSameHistory(client: KvorumClient, { history, keyspace }: KeyspaceView): Promise<void> {
  const now = await chosenKeyspace(client, keyspace);
  if (history && now.history && now.history !== history) throw changed(keyspace);
}

function changed(keyspace: string): KvorumError {
  const detail = `Keyspace ${keyspace} was created anew or rearranged while the command ran: repeat it`;
  return new KvorumError('causal_history_lost', detail);
}

/** Returns the number of partitions that the replica has. If that is not `partitions`, nothing was yielded. */
async function* copyPartition(
  client: KvorumClient,
  keyspace: string,
  partition: number,
  partitions: number,
): AsyncGenerator<readonly BackupItem[], number, undefined> {
  try {
    for await (const frame of readPart(client, partitions === 1 ? keyspace : `${keyspace}/${partition}`)) {
      if (frame.kind === FRAME.items) yield [...readItems(frame.body)];
      if (frame.kind !== FRAME.part) continue;
      const head = readDocument<PartHead>(frame, ['partitions']);
      if (head.partitions !== partitions) return head.partitions;
    }
    return partitions;
  } catch (error) {
    // The name of a keyspace stands for its only partition until the first split.
    if (partitions > 1 || !isKvorumError(error) || error.code !== 'bad_request') throw error;
    const now = await chosenKeyspace(client, keyspace);
    if (now.partitions === 1) throw error;
    return now.partitions;
  }
}
