import { readBackup, type BackupSummary } from './format/checker.js';
import { FRAME } from './format/frames.js';
import { EarlierKeys, type EarlierPart } from './format/increment.js';
import { chunksOf } from '../shared/files/input-file.js';

/** The base of an incremental backup. */
export interface EarlierBackup extends BackupSummary {
  readonly parts: readonly EarlierPart[];
}

/** Reads a whole backup as the base of an increment. Throws `backup_damaged`. */
export async function readEarlier(path: string, onProgress: (bytes: number) => void): Promise<EarlierBackup> {
  const found: EarlierKeys[] = [];
  const frames = readBackup(chunksOf(path));
  for (;;) {
    const next = await frames.next();
    if (next.done === true) {
      const parts = next.value.parts.map((part, at) => ({ ...part, digest: (found[at] as EarlierKeys).digest }));
      return { ...next.value, parts };
    }
    const { frame, part } = next.value;
    if (frame.kind === FRAME.part) found.push(new EarlierKeys(part?.keys ?? 0));
    else found.at(-1)?.accept(frame);
    onProgress(frame.offset);
  }
}
