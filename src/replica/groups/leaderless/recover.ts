import { logIndex, originLog, parseOriginLog, term, type GroupId, type OriginId } from '../../../base/brand.js';
import { assertDefined } from '../../../base/assert.js';
import { KvorumError } from '../../../base/errors/error.js';
import { decodeBatch } from '../../../engines/leaderless/batch-codec.js';
import type { RecoveredOrigin } from '../../../engines/leaderless/events.js';
import type { OriginBatch, Vector } from '../../../engines/leaderless/types.js';
import type { Entry } from '../../../engines/raft/messages.js';
import type { LogRecord, RecoveredGroup } from '../../../storage/storage.js';
import { checkpointRecord } from '../common/checkpointer.js';
import type { LogPosition } from '../common/log-retention.js';

export interface Applied {
  readonly vector: Vector;
  readonly boots: Vector;
}

export interface RecoveredLogs {
  readonly origins: readonly RecoveredOrigin[];
  /**
   * Checkpoint records that a crash during a full sync left unwritten. They must be appended first, or later entries
   * would leave a gap in the log.
   */
  readonly repairs: readonly LogRecord[];
}

/**
 * Reconciles the checkpoint and the origin logs of one group. The checkpoint may be ahead of a log, if a crash
 * interrupted a full sync, but no log may begin after the checkpoint.
 */
export function recoverLogs(
  group: GroupId,
  logs: ReadonlyMap<GroupId, RecoveredGroup>,
  { vector, boots }: Applied,
): RecoveredLogs {
  const found = new Map<OriginId, RecoveredGroup>();
  for (const [id, log] of logs) {
    const parsed = parseOriginLog(id);
    if (parsed?.group === group) found.set(parsed.origin, log);
  }
  const repairs: LogRecord[] = [];
  const origins: RecoveredOrigin[] = [];
  for (const origin of new Set([...found.keys(), ...vector.keys()])) {
    const applied = { seq: vector.get(origin) ?? 0, boot: boots.get(origin) ?? 0 };
    const log = found.get(origin);
    const baseSeq = log?.baseIndex ?? 0;
    const lastSeq = baseSeq + (log?.entries.length ?? 0);
    if (baseSeq > applied.seq) throw missingCheckpoint(group, origin, baseSeq, applied.seq);
    if (lastSeq >= applied.seq) {
      const batches = (log?.entries ?? []).map((entry) => batchOf(group, origin, entry));
      origins.push({ origin, baseSeq, baseBoot: log?.baseTerm ?? 0, batches });
      continue;
    }
    repairs.push(checkpointRecord(positionOf(group, { origin, ...applied })));
    origins.push({ origin, baseSeq: applied.seq, baseBoot: applied.boot, batches: [] });
  }
  return { origins, repairs };
}

/** Converts an origin's sequence number and boot to a position in its log. */
export function positionOf(
  group: GroupId,
  { origin, seq, boot }: { readonly origin: OriginId; readonly seq: number; readonly boot: number },
): LogPosition {
  return { log: originLog(group, origin), index: logIndex(seq), term: term(boot) };
}

export function originIn(log: GroupId): OriginId {
  return assertDefined(parseOriginLog(log), () => `${log} is the log of an origin`).origin;
}

/** Converts a batch to a WAL record. */
export function entryRecord(group: GroupId, { origin, seq, boot, encoded }: OriginBatch): LogRecord {
  const entry: Entry = { index: logIndex(seq), term: term(boot), kind: 'commands', payload: encoded };
  return { kind: 'entry', group: originLog(group, origin), entry };
}

function batchOf(group: GroupId, origin: OriginId, { index, term: boot, payload }: Entry): OriginBatch {
  const batch = decodeBatch(payload);
  if (batch?.origin === origin && batch.seq === index && batch.boot === boot) return batch;
  throw new KvorumError(
    'log_corrupt',
    `Group ${group}: the entry ${index} of origin ${origin} is not a batch of that origin, although its checksum is valid`,
  );
}

function missingCheckpoint(group: GroupId, origin: OriginId, base: number, applied: number): KvorumError {
  return new KvorumError(
    'checkpoint_corrupt',
    `Group ${group}: the log of origin ${origin} begins after ${base}, but the checkpoint holds only ${applied}. ` +
      'Files of the checkpoint are missing: restore the data directory, or empty it to fetch everything from the other replicas',
  );
}
