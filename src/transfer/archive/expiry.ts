/** Deletes from the target what the retention no longer needs. */
import { isOvertaken, namesIn } from './audit.js';
import { readBlob } from './blobs.js';
import { originOf, SEGMENTS } from './names.js';
import { expiryOf, sweep } from './retention.js';
import type { ArchiveTarget } from './target.js';
import type { Tenure } from './tenure.js';
import type { ArchiveWriter } from './writer.js';

/** The longest time between two looks for expired records. Each deletion lists the whole archive. */
const EXPIRE_MS_MAX = 600_000;
/** The longest time between two checks whether objects can be deleted. A check sends no request. */
const SWEEP_MS_MAX = 5000;

export interface ExpiryOptions {
  readonly target: ArchiveTarget;
  readonly tenure: Tenure;
  readonly writer: ArchiveWriter;
  readonly keepMs: number;
  /** See `WriterOptions`. */
  readonly isClaimed: () => boolean;
}

/** Drops the expired records, until the tenure ends. */
export async function keepExpiring(options: ExpiryOptions): Promise<void> {
  const { keepMs, tenure } = options;
  for (; !tenure.hasEnded; await tenure.sleep(Math.min(keepMs / 4, EXPIRE_MS_MAX)))
    await tenure.retrySlowly('expiring old data', () => dropExpired(options));
}

/** Rejects, and keeps the records, unless what takes their place can be read. */
async function dropExpired({ keepMs, target, tenure, writer }: ExpiryOptions): Promise<void> {
  const expiry = writer.stored && expiryOf(writer.stored, keepMs, tenure.options.clock.wallMs());
  if (expiry?.expired.some(({ id }) => writer.records.has(id)) !== true) return;
  for (const blob of expiry.successors) for await (const _chunk of readBlob(target, blob));
  writer.expire(expiry);
}

/** Deletes the objects that are no longer needed, until the tenure ends. */
export async function keepSweeping({ isClaimed, keepMs, target, tenure, writer }: ExpiryOptions): Promise<void> {
  let swept = 0;
  /** The blobs that the last sweep has spared. One may expire while the first needed segment stays, as in a full target. */
  let spared: readonly string[] = [];
  const sweepIfDue = async (): Promise<void> => {
    const { needed, stored } = writer;
    const isDue = needed.first > swept || spared.some((name) => !needed.blobs.has(name));
    if (stored === null || !isDue || !isClaimed()) return;
    if (await isOvertaken(target, stored, await namesIn(target, SEGMENTS)))
      return await tenure.sleep(Math.min(keepMs / 4, EXPIRE_MS_MAX));
    if (!isClaimed()) return;
    writer.forgetBefore(needed.first);
    await sweep(target, needed.first, needed.blobs);
    swept = needed.first;
    spared = [...needed.blobs].filter((name) => (originOf(`${name}.0`)?.sequence ?? Infinity) < swept);
  };
  for (; !tenure.hasEnded; await tenure.sleep(Math.min(keepMs / 4, SWEEP_MS_MAX)))
    await tenure.retrySlowly('deleting old objects', sweepIfDue);
}
