import { KvorumError } from '../../base/errors/error.js';
import type { PartSummary } from '../../backup/checker.js';
import { ITEMS_BYTES } from '../../backup/frames.js';
import { ItemWriter } from '../../backup/items.js';
import type { RestoredItems } from '../../client/admin.js';
import type { KvorumClient } from '../../client/client.js';
import { itemsOf, type BackupChain } from './backup-chain.js';
import { FrameSender } from './senders.js';

export interface RestoreTarget {
  client: KvorumClient;
  /** From keyspaces of the backup to those that they are written to. */
  readonly names: ReadonlyMap<string, string>;
}

/** Makes the keyspaces that are missing, and refuses those that hold something. Returns those that it made. */
export async function prepareKeyspaces(
  { client, names }: RestoreTarget,
  parts: readonly PartSummary[],
  overwrite: boolean,
  isEmpty: (keyspace: string) => Promise<boolean>,
): Promise<readonly string[]> {
  const there = (await client.keyspaces()).map(({ keyspace }) => keyspace);
  const missing = [...names].filter(([, name]) => !there.includes(name));
  for (const name of overwrite ? [] : names.values()) {
    if (!there.includes(name) || (await isEmpty(name))) continue;
    const detail = `Keyspace ${name} holds keys already. If they are those of a restore that was interrupted, repeat it with --overwrite`;
    throw new KvorumError('keyspace_not_empty', detail);
  }
  for (const [saved, name] of missing) {
    const part = parts.find(({ keyspace }) => keyspace === saved);
    if (part === undefined) continue;
    const { conflicts, engine, hash_seed: hashSeed, partitions } = part;
    const rare = { ...(conflicts === 'siblings' && { conflicts }), ...(hashSeed !== undefined && { hashSeed }) };
    await client.createKeyspace(name, { engine, partitions, ...rare });
  }
  return missing.map(([, name]) => name);
}

/** Writes every item, each as any client would. It may be repeated. */
export async function restoreBackup(
  { links, summary }: BackupChain,
  { client, names }: RestoreTarget,
  onProgress: (keys: number) => void,
): Promise<RestoredItems> {
  const sender = new FrameSender(client, onProgress);
  for (const [at, own] of links.entries()) {
    const keyspace = names.get(summary.parts[at]?.keyspace ?? '');
    if (keyspace === undefined) continue;
    const writer = new ItemWriter();
    for await (const item of itemsOf(own)) {
      writer.add(item);
      if (writer.bytes >= ITEMS_BYTES) await sender.send(keyspace, writer.take());
    }
    if (writer.items > 0) await sender.send(keyspace, writer.take());
  }
  return await sender.idle();
}
