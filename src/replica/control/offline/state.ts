import { parseGroupId, parseOriginLog, type GroupId, type LogIndex } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import { plainRuleOf } from '../../../config/conflicts.js';
import { PLAIN_RULES, type PlainRule } from '../../../config/topology.js';
import { decodeBatch as decodeOriginBatch } from '../../../engines/leaderless/batch-codec.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import { decodeBatch } from '../../../kv/batch-reader.js';
import { DottedKv } from '../../../kv/dotted/index.js';
import { decodeDottedMeta } from '../../../kv/dotted/meta.js';
import { KvStateMachine } from '../../../state-machine/index.js';
import type { KvBase } from '../../../kv/records.js';
import type { Item, KeyString, KvReader } from '../../../kv/types.js';
import { ruleOf } from '../../../storage/layouts.js';
import type { Replay } from '../../../storage/wal/replay.js';
import { isOfRecord } from '../../groups/groups.js';
import { recoverLogs } from '../../groups/leaderless/recover.js';
import { recoverLog } from '../../groups/ordered/recover.js';
import { groupBetween, participantsOf, readRecords, SYSTEM_GROUP, type PlacedRecord } from '../metadata/records.js';
import type { StoppedDirectory, StoppedGroup } from './directory.js';

/** The keys and values of one group, read from a stopped replica. */
export interface StoppedState {
  readonly reader: KvReader;
  /** Number of log entries not known to be committed; in a leaderless group, of batches with missing dependencies. */
  readonly unsure: number;
}

export interface StateOptions {
  /** Whether to skip entries not known to be committed. The commit index lags, so this may skip acknowledged writes. */
  readonly committedOnly: boolean;
  /** Unix time in milliseconds; keys that have expired by then are omitted. */
  readonly nowMs: number;
}

const EMPTY: KvBase = { get: () => undefined, has: () => false, range: () => [] };

/** Rebuilds a group's state from its checkpoint and the log after it. Throws checkpoint_corrupt or log_corrupt. */
export function stateOf(stopped: StoppedDirectory, group: StoppedGroup, options: StateOptions): StoppedState {
  return group.engine === 'leaderless' ? leaderlessState(stopped, group, options) : orderedState(group, options);
}

/** The stopped replica's copy of the system group; null if it has none. */
export function metadataIn(stopped: StoppedDirectory): KvReader | null {
  const system = stopped.groups.find(({ group }) => group === SYSTEM_GROUP);
  // Records do not expire.
  return system === undefined ? null : stateOf(stopped, system, { committedOnly: false, nowMs: 0 }).reader;
}

export function recordsIn(stopped: StoppedDirectory): readonly PlacedRecord[] {
  const metadata = metadataIn(stopped);
  return metadata === null ? [] : readRecords(metadata);
}

/**
 * Whether the replica has deleted the group after a split, a move or a drop, or has begun to. The WAL then keeps a compacted
 * log that no checkpoint covers. Only the cluster metadata tells such a group from a live one with missing checkpoint files.
 */
export function wasDeleted(
  { replay, self }: StoppedDirectory,
  { group, keyspace, log, mark }: StoppedGroup,
  records: readonly PlacedRecord[],
): boolean {
  if (group === SYSTEM_GROUP || (mark !== null && (log?.baseIndex ?? 0) <= mark.index)) return false;
  const logs =
    log === undefined
      ? [...replay.groups].flatMap(([id, each]) => (parseOriginLog(id)?.group === group ? each : []))
      : [log];
  if (logs.every(({ baseIndex }) => baseIndex === 0)) return false;
  const record = records.find(({ config }) => config.name === keyspace);
  if (record === undefined) return isOfRecord(group);
  const { partition } = parseGroupId(group);
  const isHere = record.assignment === undefined || participantsOf(record, partition).includes(self);
  return partition >= record.config.partitions || !isHere || groupBetween(record, partition, self) !== group;
}

function orderedState({ group, log, mark, store }: StoppedGroup, { committedOnly, nowMs }: StateOptions): StoppedState {
  const { appliedIndex, entries } = recoverLog(group, log, mark, true);
  const kv = KvStateMachine.open(store ?? EMPTY, mark?.meta ?? null);
  const committed = Math.max(appliedIndex, log?.hardState?.commit ?? 0) as LogIndex;
  for (const { index, kind, payload } of entries) {
    if (index <= appliedIndex || kind !== 'commands' || (committedOnly && index > committed)) continue;
    kv.applyBatch(payload, null);
  }
  kv.hideUntil(nowMs);
  const unsure = entries.filter(({ index, kind }) => index > committed && kind === 'commands').length;
  return { reader: kv.reader, unsure };
}

function leaderlessState(
  stopped: StoppedDirectory,
  { group, keyspace, mark, store }: StoppedGroup,
  { nowMs }: StateOptions,
): StoppedState {
  const { replay } = stopped;
  const meta = mark?.meta ?? null;
  const conflicts =
    meta === null ? (recordedRule(stopped, keyspace) ?? conflictsIn(replay, group)) : decodeDottedMeta(meta).conflicts;
  const kv = DottedKv.open(store ?? EMPTY, meta, { conflicts, conflictLog: 0 });
  const { origins } = recoverLogs(group, replay.groups, { vector: new Map(kv.vector), boots: new Map(kv.boots) });
  let waiting = origins
    .flatMap(({ batches }) => batches)
    .filter(({ origin, seq }) => seq > (kv.vector.get(origin) ?? 0));
  // Apply each origin's batches in sequence, and each batch only after its dependencies.
  for (let before = Number.POSITIVE_INFINITY; waiting.length < before;) {
    before = waiting.length;
    waiting = waiting.filter((batch) => !applyNext(kv, batch));
  }
  kv.reader.nowMs = nowMs;
  return { reader: kv.reader, unsure: waiting.length };
}

/** The rule for plain batches that the keyspace's record or IDENTITY states; undefined if neither does. */
function recordedRule(stopped: StoppedDirectory, keyspace: string): PlainRule | undefined {
  const config = recordsIn(stopped).find((record) => record.config.name === keyspace)?.config;
  if (config !== undefined && 'conflicts' in config) return plainRuleOf(config);
  const rule = ruleOf(stopped.identity.layouts?.find(({ name }) => name === keyspace));
  return PLAIN_RULES.find((each) => each === rule);
}

/**
 * Infers the conflict mode of a group without a checkpoint: only writes to sibling keyspaces carry a causal context.
 */
function conflictsIn({ groups }: Replay, group: GroupId): 'lww' | 'siblings' {
  const logs = [...groups].filter(([id]) => parseOriginLog(id)?.group === group);
  const named = logs.some(([, { entries }]) =>
    entries.some(({ payload }) => {
      const commands = decodeBatch(decodeOriginBatch(payload)?.payload ?? payload);
      return commands.ok && commands.commands.some(({ operations }) => operations.some((each) => 'context' in each));
    }),
  );
  return named ? 'siblings' : 'lww';
}

/** Applies a batch; returns false if its predecessor or one of its dependencies is not applied yet. */
function applyNext(kv: DottedKv, batch: OriginBatch): boolean {
  const has = ({ origin, seq }: Dot): boolean => (kv.vector.get(origin) ?? 0) >= seq;
  if ((kv.vector.get(batch.origin) ?? 0) !== batch.seq - 1 || !batch.dependencies.every(has)) return false;
  kv.apply(batch, null);
  return true;
}

const PAGE = { limit: 1000, maxBytes: 4 * 1024 * 1024 } as const;

/** Iterates over all live keys in byte order. */
export function* itemsOf(reader: KvReader): Generator<readonly [key: KeyString, item: Item]> {
  for (let start: KeyString | null = ''; start !== null;) {
    const { items, next } = reader.scan({ start, end: null, ...PAGE });
    yield* items;
    start = next;
  }
}
