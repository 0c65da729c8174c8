import type { OriginId } from '../../../../src/base/brand.js';
import type { OriginBatch } from '../../../../src/engines/leaderless/types.js';
import { ToyMachine, type Snapshot } from './machine.js';

/** The state of a member that survives a crash. */
export interface Disk {
  writerId: number;
  boot: number;
  fresh: boolean;
  checkpoint: Snapshot;
  logs: Map<OriginId, { baseSeq: number; baseBoot: number; batches: OriginBatch[] }>;
  retired: readonly OriginId[];
}

export function emptyDisk(writerId: number): Disk {
  return {
    writerId,
    boot: 0,
    fresh: true,
    checkpoint: new ToyMachine().snapshot,
    logs: new Map(),
    retired: [],
  };
}

export function copyDisk(disk: Disk): Disk {
  const logs: Disk['logs'] = new Map();
  for (const [origin, log] of disk.logs) logs.set(origin, { ...log, batches: [...log.batches] });
  return { ...disk, logs };
}

export function appendToDisk(disk: Disk, batch: OriginBatch): void {
  const log = disk.logs.get(batch.origin) ?? { baseSeq: 0, baseBoot: 0, batches: [] };
  disk.logs.set(batch.origin, log);
  const next = log.baseSeq + log.batches.length + 1;
  if (batch.seq < next) return; // A full sync has overtaken it.
  if (batch.seq !== next) throw new Error(`the log of ${batch.origin} has a gap at ${next}`);
  log.batches.push(batch);
}
