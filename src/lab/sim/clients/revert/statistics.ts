export function createRevertStatistics() {
  return {
    /** The commands that have ended without an error, and those among them before the faults ended. */
    undos: 0,
    rewinds: 0,
    amidFaults: 0,
    /** The commands that were killed, that stood still while their repetition ran, and that ended with an error. */
    commandsKilled: 0,
    commandsStalled: 0,
    commandsFailed: 0,
    /** The commands that have read the archive through a slow link. */
    distantCommands: 0,
    /** The undos that have written nothing, since they had conflicts. */
    undosRefused: 0,
    /** The rewinds that have finished one that had begun to write. */
    takeovers: 0,
    /** The keys and elements that an undo has taken back or rightly kept, and the writes of another author while it ran. */
    keysUndone: 0,
    elementsUndone: 0,
    keysKept: 0,
    racingWrites: 0,
    keysRewound: 0,
    /** The hash tags whose keys were compared with their past after a rewind. */
    lanesCompared: 0,
    /** The requests of clients that a closed keyspace has refused. */
    requestsRefused: 0,
    /** The pipelines that were checked, those among them that have met a rewind, and those that it has refused without a wait. */
    pipelines: 0,
    pipelinesPaused: 0,
    pipelinesCut: 0,
    /** The repetitions with a client id of a write that a rewind had taken back. */
    abandonedRepeats: 0,
  };
}

/** Counters of the worlds with undos and rewinds. */
export type RevertStatistics = ReturnType<typeof createRevertStatistics>;
