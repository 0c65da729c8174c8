import { LIMITS } from '../base/limits.js';

/** The sizes in which a leaderless member catches up. None affects a format. */
export interface SyncTuning {
  readonly pieceBytes: number;
  /** The most records of a slice, whatever time they take. */
  readonly sliceSteps: number;
  /** The delay before a slice; with 0 the slice runs in the next turn. */
  readonly pauseMs: number;
  /** The changes and the bytes at which a join flushes its memtable, if its share of the heap lasts that long. */
  readonly flushChanges: number;
  readonly flushBytes: number;
  /** The bytes by which new batches may outrun their replay before writes are throttled. */
  readonly replaySlackBytes: number;
  /** The bounds of the delivery window. */
  readonly windowBytes: { readonly min: number; readonly max: number };
}

export const DEFAULT_SYNC_TUNING: SyncTuning = {
  pieceBytes: LIMITS.snapshotChunkBytes,
  sliceSteps: 16_384,
  pauseMs: 0,
  flushChanges: 100_000,
  flushBytes: 16 * 1024 * 1024,
  replaySlackBytes: 1024 * 1024,
  windowBytes: { min: 64 * 1024, max: 4 * 1024 * 1024 },
};

/** Sizes at which a few keys take many pieces, slices and flushes; for the simulator and tests. */
export const TINY_SYNC_TUNING: SyncTuning = {
  pieceBytes: 512,
  sliceSteps: 3,
  pauseMs: 0.5,
  flushChanges: 8,
  flushBytes: 2048,
  replaySlackBytes: 256,
  windowBytes: { min: 512, max: 4096 },
};
