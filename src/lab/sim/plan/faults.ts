import { KvorumError } from '../../../base/errors/error.js';

/**
 * The fault classes. Each seed draws a subset and their strength, because a world with few kinds of faults reaches
 * states that one with all of them never does (swarm testing, rule T6).
 */
export const FAULT_CLASSES = [
  /** Lost, duplicated, corrupted and reordered messages, and slow or clogged links. */
  'network',
  /** Network partitions between replicas. */
  'partition',
  /** Process kills (kill -9) and restarts, both targeted and random. */
  'crash',
  /** Power loss on one or several machines, which loses or tears unsynced writes. */
  'power',
  /** Slow disks, failed writes and syncs, full disks. */
  'disk',
  /** Bit rot in files at rest. */
  'rot',
  /** Processes that are paused, or slow. */
  'pause',
  /** Clocks that jump and drift. */
  'clock',
  /** An operator who adds, promotes and removes replicas. */
  'membership',
  /** A disk that is replaced by an empty one. */
  'wipe',
  /** An operator who transfers leadership. */
  'transfer',
  /** An operator who asks for checkpoints. */
  'checkpoint',
  /** Clients behind bad links, with duplicates, hedged requests and shared ids. */
  'clients',
  /** Disks that acknowledge an fsync without making the data durable. This class is rare (draw/raft.ts). */
  'lost-sync',
  /** A data directory restored from an older copy. Leaderless engines only; Raft forbids it (docs/operations.md). */
  'rollback',
  /** A member that sends impossible clocks. Leaderless engines only: messages of raft carry no clocks. */
  'hostile',
  /** An operator who changes the write quorum. Semisync only. */
  'quorum',
  /** An operator who promotes followers, even while a leader exists. Semisync only. */
  'promotion',
  /** Forced promotions, which may lose acknowledged writes and must report them. Semisync only. */
  'force',
  /** A whole region that is down or partitioned for a while. Placed partitions only. */
  'region',
  /** Wiped, returned and damaged data directories, which the cluster repairs. Worlds with several groups only. */
  'repair',
] as const;

/** The fault classes that only leaderless engines have. */
export const LEADERLESS_FAULTS: readonly FaultClass[] = ['rollback', 'hostile'];

/** The fault classes that only semisync has. */
export const SEMISYNC_FAULTS: readonly FaultClass[] = ['quorum', 'promotion', 'force'];

/** The fault classes that only worlds with several groups have. */
export const PLACED_FAULTS: readonly FaultClass[] = ['region', 'repair'];

export type FaultClass = (typeof FAULT_CLASSES)[number];

function isFaultClass(text: string): text is FaultClass {
  return (FAULT_CLASSES as readonly string[]).includes(text);
}

/**
 * Parses `--faults all|none|a,b,-c`. A name adds a class and `-name` removes one; a leading removal starts from all.
 */
export function parseFaults(text: string): FaultClass[] {
  const words = text
    .split(',')
    .map((word) => word.trim())
    .filter((word) => word !== '');
  const chosen = new Set<FaultClass>(words[0]?.startsWith('-') === true ? FAULT_CLASSES : []);
  for (const word of words) {
    const name = word.startsWith('-') ? word.slice(1) : word;
    if (word === 'all') for (const each of FAULT_CLASSES) chosen.add(each);
    else if (word === 'none') chosen.clear();
    else if (!isFaultClass(name)) throw unknownFault(name);
    else if (word.startsWith('-')) chosen.delete(name);
    else chosen.add(name);
  }
  return FAULT_CLASSES.filter((each) => chosen.has(each));
}

function unknownFault(name: string): KvorumError {
  return new KvorumError('usage', `There is no class of faults "${name}": all, none, ${FAULT_CLASSES.join(', ')}`);
}
