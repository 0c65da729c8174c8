export function createArchiveStatistics() {
  return {
    worlds: 0,
    /** The claims under which an archiver has written, and the times that one had to wait for another. */
    tenures: 0,
    standbys: 0,
    archiversKilled: 0,
    requestsFailed: 0,
    requestsStalled: 0,
    writesTorn: 0,
    objectsDeleted: 0,
    /** The writes that a full bucket has refused. */
    writesOverQuota: 0,
    /** The chains that a newer one has renewed, and those that a split or a drop has ended. */
    chainsRenewed: 0,
    chainsReplaced: 0,
    /** The moments that were restored, and those among them before the faults ended. */
    moments: 0,
    momentsAmidFaults: 0,
    /** The restored partitions that were compared with their histories, and the moves whose keys were looked for. */
    partitionsCompared: 0,
    movesRestored: 0,
    /** The restores from a damaged archive that were refused, and those that were right. */
    damageRefused: 0,
    damageSurvived: 0,
  };
}

/** Counters of the worlds with an archive. */
export type ArchiveStatistics = ReturnType<typeof createArchiveStatistics>;
