import type { EngineName } from '../config/topology.js';
import { LEVELS, type Capabilities, type Consistency, type Keyspace } from './keyspace.js';

/**
 * Consistency levels that read the local replica's state. Every engine also accepts `bounded:<ms>`, a local read with a
 * staleness bound.
 */
const HERE = ['one', 'local_one', 'session', 'eventual'] as const;
const ACKNOWLEDGED = ['local_quorum', 'quorum', 'each_quorum', 'all', 'strong'] as const;

/**
 * Maps the consistency levels that every engine accepts to the two kinds of read in a leader-based engine: a local
 * read, or a read of all acknowledged writes, which is the purpose of the quorum levels.
 */
function sharedNames<C extends Consistency>(here: C, acknowledged: C): readonly (readonly [string, C])[] {
  return [...HERE.map((name) => [name, here] as const), ...ACKNOWLEDGED.map((name) => [name, acknowledged] as const)];
}

const LEADERLESS: Capabilities = {
  order: false,
  expiry: true,
  writeQuorum: false,
  reads: new Map<string, Consistency>([...LEVELS.map((level) => [level, level] as const), ['eventual', 'one']]),
  aliases: new Map(),
  nearest: new Map([['bounded', 'bounded:500']]),
};

export const ENGINE_CAPABILITIES: Readonly<Record<EngineName, Capabilities>> = {
  raft: {
    order: true,
    expiry: true,
    writeQuorum: false,
    reads: new Map<string, Consistency>([
      ['linearizable', 'linearizable'],
      ['lease', 'lease'],
      ['stale', 'stale'],
    ]),
    aliases: new Map<string, Consistency>([
      ['readindex', 'linearizable'],
      ...sharedNames<Consistency>('stale', 'linearizable'),
    ]),
    nearest: new Map([['bounded', 'bounded:500']]),
  },
  semisync: {
    order: true,
    expiry: true,
    writeQuorum: true,
    reads: new Map<string, Consistency>([
      ['leader', 'leader'],
      ['strong', 'strong'],
      ['follower', 'follower'],
    ]),
    aliases: new Map<string, Consistency>(sharedNames<Consistency>('follower', 'strong')),
    nearest: new Map([
      ['linearizable', 'strong'],
      ['readindex', 'strong'],
      ['lease', 'strong'],
      ['stale', 'follower'],
      ['bounded', 'bounded:500'],
    ]),
  },
  lww: LEADERLESS,
  causal: LEADERLESS,
};

/** Whether a keyspace has `conflicts: merge`. A keyspace can be switched to it, so the result must not be cached. */
export function merges({ leaderless }: Pick<Keyspace, 'leaderless'>): boolean {
  return leaderless?.conflicts === 'merge';
}

/**
 * Whether a keyspace runs writes that read the state: calls, increments and atomic batches. A merging keyspace does,
 * except for those that need `can.order` (commands/merging/rules.ts).
 */
export function runsCalls(keyspace: Pick<Keyspace, 'can' | 'leaderless'>): boolean {
  return keyspace.can.order || merges(keyspace);
}

/** The remedy in the refusal of a request that needs `runsCalls`, or `can.order`. */
export const ADVICE = {
  calls: 'Set conflicts: merge, or use a raft keyspace',
  order: 'Use a raft keyspace',
} as const;

/** Whether the keys are in several partitions. A placed keyspace may have only one. */
export function hasPartitions({ partitions }: Pick<Keyspace, 'partitions'>): boolean {
  return partitions !== undefined && partitions.groups.length > 1;
}
