/** Requests and reads the parts of a backup: the snapshots of single partitions. */
import { Buffer } from 'node:buffer';
import { PartChecker, type PartSummary } from '../../backup/format/checker.js';
import { damaged, FrameDecoder, type Frame } from '../../backup/format/frames.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import type { BackupOptions } from '../../../client/admin.js';
import type { KvorumClient } from '../../../client/client.js';
import type { KeyspaceView } from '../../../client/status.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../retries.js';
import type { Chunks } from './spool.js';

/** The most requests that await their answer at once. */
export const REQUESTS_MAX = 16;

/** The response with a part has broken off. */
export class StoppedSendingError extends KvorumError {
  constructor(name: string, cause?: unknown) {
    const reason = cause instanceof Error ? `: ${cause.message}` : '';
    super('cannot_connect', `The replica stopped sending ${name}${reason}`, { cause });
  }
}

/** The name by which a replica is asked for a partition. */
export function partName(keyspace: string, partition: number, partitions: number): string {
  return partitions === 1 ? keyspace : `${keyspace}/${partition}`;
}

export function splitMeanwhile(keyspace: string): KvorumError {
  return new KvorumError('busy', `Keyspace ${keyspace} was split while it was read: repeat the command`);
}

/** Sends a request for the part `name`. After a keyspace's first split, a replica refuses its name as ambiguous. */
export async function askForPart<T>(client: KvorumClient, name: string, request: () => Promise<T>): Promise<T> {
  try {
    return await withRetries(RETRY_TIMEOUT_MS, request);
  } catch (error) {
    if (!isKvorumError(error) || error.code !== 'bad_request') throw error;
    const isSplit = (await client.keyspaces()).some(({ keyspace, partitions }) => keyspace === name && partitions > 1);
    throw isSplit ? splitMeanwhile(name) : error;
  }
}

/** Looks up the named keyspaces, or all if `names` is empty. Throws `unknown_keyspace`. */
export async function namedKeyspaces(client: KvorumClient, names: readonly string[]): Promise<readonly KeyspaceView[]> {
  const all = await client.keyspaces();
  const unknown = names.find((name) => !all.some(({ keyspace }) => keyspace === name));
  if (unknown === undefined) return names.length === 0 ? all : all.filter(({ keyspace }) => names.includes(keyspace));
  const known = all.map(({ keyspace }) => keyspace).join(', ');
  throw new KvorumError('unknown_keyspace', `There is no keyspace ${unknown}; there are: ${known}`);
}

/** Resolves once a replica has taken the snapshot. */
export function openPart(client: KvorumClient, name: string, options: BackupOptions): Promise<Chunks> {
  return askForPart(client, name, () => client.openBackup(name, options));
}

/** Streams one replica's copy of a keyspace or partition, verifying each frame before yielding it. */
export async function* readPart(
  client: KvorumClient,
  name: string,
  options: BackupOptions = {},
  opened?: Chunks,
): AsyncGenerator<Frame, PartSummary, undefined> {
  const decoder = new FrameDecoder();
  const checker = new PartChecker();
  let summary: PartSummary | null = null;
  const chunks = opened ?? (await openPart(client, name, options));
  try {
    for await (const chunk of chunks) {
      for (const frame of decoder.read(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length))) {
        if (summary !== null) throw damaged('has extra data after its end');
        summary = checker.accept(frame);
        yield frame;
      }
    }
  } catch (error) {
    if (error instanceof KvorumError) throw error;
    throw new StoppedSendingError(name, error);
  }
  if (summary === null) throw new StoppedSendingError(name);
  return summary;
}
