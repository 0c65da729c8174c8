/** Gives each key that a MOVE carries one place, although each partition is replayed up to its own point (FORMAT.md, "Moves"). */
import { KvorumError } from '../../base/errors/error.js';
import { partitionOf } from '../../base/hash-slot.js';
import { shownKey } from '../../base/visible.js';
import type { KeyMove } from '../../kv/move-record.js';
import { PRIVATE } from '../../kv/private-records.js';
import type { KeyString } from '../../kv/types.js';
import type { CopiedKey } from '../../replica/group-admin.js';
import { RESCUED_PREFIX } from '../../replica/groups/common/moving-keys.js';
import type { MoveHistory, SeenMove } from './move-history.js';
import type { ReplayedPartition } from './replayed-partition.js';
import { SKEW_MS_MAX } from './timeline.js';

/** `movedKey` differs from `key` if a client has reused the name, so that the value stands under a rescued one. */
export type MovedKey = CopiedKey & { readonly movedKey: KeyString };

/** By keyspace and key: the value that the key has instead of its replayed state, or null if it must be left out. */
export type SettledMoves = ReadonlyMap<string, ReadonlyMap<KeyString, MovedKey | null>>;

/** A key that has left its source, and is in no keyspace. */
interface Transit {
  readonly name: string;
  readonly seen: SeenMove;
  readonly value: () => CopiedKey | null;
}

/** The moves of one key into and out of one keyspace that only the other side has replayed. */
interface Lag {
  readonly keyspace: string;
  readonly key: KeyString;
  readonly arrivals: Transit[];
  departures: number;
}

export function holds({ chain: { place } }: ReplayedPartition, keyspace: string, key: KeyString): boolean {
  return place.keyspace === keyspace && partitionOf(key, place.partitions, place.hash_seed) === place.partition;
}

/**
 * Whether a side has yet to end the step that goes with the other side's `step`. A side that has seen nothing is replayed to
 * before the move, or has its snapshot from after it. Throws `time_not_archived` if skewed clocks allow both.
 */
function isBehind(side: MoveHistory, replayedMs: number, name: string, step: SeenMove): boolean {
  const seen = side.seen.get(name);
  if (seen !== undefined) return seen.state === 'open' && side.isRunning(name);
  if (step.timeMs > replayedMs || step.timeMs > side.sinceMs + SKEW_MS_MAX) return true;
  if (step.timeMs > side.sinceMs && step.timeMs + SKEW_MS_MAX > replayedMs)
    throw unplaced(step.move, 'its place is unknown');
  return false;
}

function unplaced({ from, key, to }: KeyMove, why: string): KvorumError {
  const detail = `${shownKey(key)} was being moved from ${from} to ${to}, and ${why} at that point: choose a slightly earlier time with --at`;
  return new KvorumError('time_not_archived', detail);
}

/**
 * Settles the moves of partitions that are replayed up to one time. A key in transit belongs to its source, as in a backup, also if the
 * destination is not among the partitions. Throws `time_not_archived` if neither side has its value.
 */
export function settleMoves(partitions: readonly ReplayedPartition[]): SettledMoves {
  const partitionIn = (keyspace: string, key: KeyString): ReplayedPartition | undefined =>
    partitions.find((each) => each.moves !== null && holds(each, keyspace, key));
  const lags = new Map<string, Lag>();
  const lagOf = (keyspace: string, { key }: KeyMove): Lag => {
    const id = `${keyspace}\n${key}`;
    return lags.get(id) ?? (lags.set(id, { keyspace, key, arrivals: [], departures: 0 }).get(id) as Lag);
  };
  const transits: Transit[] = [];
  for (const { chain, moves } of partitions) {
    for (const [name, seen] of moves?.seen ?? []) {
      const { end, move, state } = seen;
      const isSource = move.from === chain.place.keyspace;
      const { moves: other = null, nowMs: otherMs = 0 } = partitionIn(isSource ? move.to : move.from, move.key) ?? {};
      if (!isSource) {
        if (end === 'given' && other !== null && isBehind(other, otherMs, name, seen))
          lagOf(move.from, move).departures++;
      } else if (moves !== null && state !== 'open') {
        const transit = { name, seen, value: () => moves.valueOf(name) ?? other?.valueOf(name) ?? null };
        const isHeld = moves.isRunning(name);
        // A flush has deleted a record that is gone without an end, and the value with it.
        if (state === 'taken' && other !== null && (isHeld || end !== null) && isBehind(other, otherMs, name, seen))
          lagOf(move.to, move).arrivals.push(transit);
        else if (isHeld && (state === 'refused' || other === null || other.seen.get(name)?.state === 'refused'))
          transits.push(transit);
      }
    }
  }
  const settled = new Map<string, Map<KeyString, MovedKey | null>>();
  const set = (keyspace: string, key: KeyString, value: MovedKey | null): void =>
    void settled.set(keyspace, (settled.get(keyspace) ?? new Map<KeyString, MovedKey | null>()).set(key, value));
  // A key that has arrived and left again, or the reverse, is where the replay shows it.
  for (const { arrivals, departures, key, keyspace } of lags.values()) {
    if (departures > arrivals.length) set(keyspace, key, null);
    else if (departures < arrivals.length)
      transits.push(arrivals.reduce((one, other) => (other.seen.timeMs >= one.seen.timeMs ? other : one)));
  }
  const isFree = (keyspace: string, key: KeyString): boolean => {
    const decided = settled.get(keyspace)?.get(key);
    return (decided === undefined ? partitionIn(keyspace, key)?.read(key) : decided) === null;
  };
  for (const { name, seen, value } of transits) {
    const [{ from, key, to }, found] = [seen.move, value()];
    if (found === null && seen.end === null) continue; // The value has expired.
    if (found === null) throw unplaced(seen.move, 'neither has it');
    const keyspace = (seen.state === 'taken' ? [from, to] : [from]).find((each) => isFree(each, key));
    const savedAs = keyspace === undefined ? RESCUED_PREFIX + name.slice(PRIVATE.move.length) : key;
    set(keyspace ?? from, savedAs, { ...found, key: savedAs, movedKey: key });
  }
  return settled;
}
