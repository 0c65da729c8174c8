/** Deletes from the target what the retention no longer needs. */
import { isOvertaken, namesIn } from './audit.js';
import { readBlob } from './blobs.js';
import { SEGMENTS } from './names.js';
import { expiryOf, sweep } from './retention.js';
import { isDamage } from './segments.js';
import type { ArchiveTarget } from './target.js';
import type { Tenure } from './tenure.js';
import type { ArchiveWriter } from './writer.js';

/** The longest time between two looks for expired records. Each deletion lists the whole archive. */
const EXPIRE_MS_MAX = 600_000;

export interface ExpiryOptions {
  readonly target: ArchiveTarget;
  readonly tenure: Tenure;
  readonly writer: ArchiveWriter;
  readonly keepMs: number;
  /** See `WriterOptions`. */
  readonly isClaimed: () => boolean;
}

/** Deletes what has expired, until the tenure ends. */
export async function keepExpiring(options: ExpiryOptions): Promise<void> {
  const { isClaimed, keepMs, target, tenure, writer } = options;
  for (let swept = 0; !tenure.hasEnded; await tenure.sleep(Math.min(keepMs / 4, EXPIRE_MS_MAX))) {
    await tenure.retry('expiring old data', () => dropExpired(options));
    const { neededBlobs, stored } = writer;
    const first = stored?.segments[0]?.first ?? 0;
    if (stored === null || first <= swept || !isClaimed()) continue;
    const hasRival = async (): Promise<boolean> => await isOvertaken(target, stored, await namesIn(target, SEGMENTS));
    if ((await tenure.retry('listing the archive', hasRival)) || !isClaimed()) continue;
    await tenure.retry('deleting old objects', () => sweep(target, first, neededBlobs));
    swept = first;
  }
}

/** Drops the expired records, unless what takes their place is damaged. */
async function dropExpired({ keepMs, target, tenure, writer }: ExpiryOptions): Promise<void> {
  const expiry = writer.stored && expiryOf(writer.stored, keepMs, tenure.options.clock.wallMs());
  if (expiry === null) return;
  try {
    for (const blob of expiry.successors) for await (const _chunk of readBlob(target, blob));
  } catch (error) {
    if (!isDamage(error)) throw error;
    return tenure.options.onNotice(`${error.message}, so older data is kept`);
  }
  writer.expire(expiry);
}
