import { ENCODING_LIMITS, encodingOf, type LimitOf } from '../../commands/encodings.js';
import { ReadTransaction } from '../../commands/read.js';
import { CommandFailure, contained } from '../../kv/containment.js';
import type { Item, KeyString, KvReader } from '../../kv/types.js';
import type { EvictionPolicy } from '../../base/eviction.js';
import type { LuaNumberFormat } from '../../config/topology.js';

/** Classes of keyspace events, in the order in which Redis shows them. `A` stands for all up to `d`. */
const EVENT_CLASSES = 'g$lshzxetd';
const EVENT_FLAGS = `${EVENT_CLASSES}nKEm`;

/** Parses notify-keyspace-events into flags with `A` expanded. Returns null for an unknown class. */
export function eventFlags(text: string): string | null {
  const given = text.replaceAll('A', EVENT_CLASSES);
  if (Array.from(given).some((flag) => !EVENT_FLAGS.includes(flag))) return null;
  return Array.from(EVENT_FLAGS)
    .filter((flag) => given.includes(flag))
    .join('');
}

/** Formats the flags as CONFIG GET does in Redis, which omits `n` after `A`. */
export function shownFlags(flags: string): string {
  return flags.startsWith(EVENT_CLASSES) ? `A${flags.slice(EVENT_CLASSES.length).replace('n', '')}` : flags;
}

/** The interface through which CONFIG changes Settings (lasting-settings.ts). */
export interface SettingChanges {
  /** Rejects if the cluster cannot store values, as without a majority. Unlike a failed `set`, it leaves no entry that could be committed later. */
  confirmStorable(): Promise<void> | null;
  /** Applies valid values; null is the default. Resolves when every connected replica has them. A failure takes them back, and rejects. */
  set(values: ReadonlyMap<string, string | null>): Promise<void> | null;
}

/** The settings that CONFIG SET changes, as they hold at this replica. */
export class Settings {
  /** The threshold of SLOWLOG; -1 disables it. */
  slowerThanMicros = 10_000;
  slowLogMax = 128;
  /** The threshold of the latency monitor; 0 disables it. */
  latencyThresholdMs = 0;
  /** The most key names in the table of client tracking; 0 leaves only its bound in bytes. */
  trackedKeysMax = 1_000_000;
  /** The flags of notify-keyspace-events, as `eventFlags` returns them. */
  notifyKeyspaceEvents = '';
  /** The bound of each database without one of its own. 0 disables it, and null means that it was never set. */
  maxMemoryBytes: number | null = null;
  maxMemoryPolicy: EvictionPolicy = 'noeviction';
  luaNumberFormat: LuaNumberFormat = 'shortest';
  /** The values of Redis tuning parameters. Only OBJECT ENCODING reads some of them. */
  readonly tuning = new Map<string, string>();

  /** Names the encoding that Redis would use for an item with these settings. */
  encodingOf(reader: KvReader, key: KeyString, item: Item): string {
    const limitOf: LimitOf = (name) => Number(this.tuning.get(name) ?? ENCODING_LIMITS[name]);
    const encoding = contained(() => encodingOf(new ReadTransaction(reader), key, item, limitOf));
    // Only a list needs its elements, which are absent if it is not packed and another replica holds it.
    return encoding instanceof CommandFailure ? 'quicklist' : encoding;
  }

  /** The latency below which neither SLOWLOG nor the latency monitor records a command. */
  get slowMs(): number {
    const slow = this.slowerThanMicros < 0 ? Infinity : this.slowerThanMicros / 1000;
    // The latency monitor rounds to whole milliseconds.
    const latency = this.latencyThresholdMs === 0 ? Infinity : this.latencyThresholdMs - 0.5;
    return Math.min(slow, latency);
  }
}
