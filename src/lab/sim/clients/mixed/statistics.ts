/** Counters of the mixed workload. */
export interface MixedStatistics {
  drops: number;
  moves: number;
  /** The number of local reads that had to reflect a write that their session had seen. */
  sessionReads: number;
  /** Requests and watches that were refused because their keyspace had been dropped. */
  historiesRefused: number;
  watchEvents: number;
  watchesResumed: number;
  /** Watches that were given up with `compacted`. */
  watchesCompacted: number;
  locksHeld: number;
  /** The number of lock holders whose `lost` signal fired. */
  locksLost: number;
  /** The number of holders that have written their own key. */
  locksOverwritten: number;
  /** The disasters that were survived, those among them whose moment lay in a split, and the tokens taken in them. */
  forcedPromotions: number;
  partitionsRecovered: number;
  majoritiesRecovered: number;
  restores: number;
  disastersInSplits: number;
  disasterTokens: number;
  /** The keys that a survivor had held, and still had after `kvorum recover`. */
  keysSurvived: number;
  registrations: number;
  /** The number of losses after which a service has registered again. */
  registrationsLost: number;
  transfers: number;
  /** Transfers that a limit has undone. */
  transfersOverLimit: number;
  keysExpired: number;
  fieldsExpired: number;
  /** The most evictions that one copy of a cache's partition has counted since its start. */
  keysEvicted: number;
  jobsPushed: number;
  /** The number of jobs popped without blocking, and by blocking commands. */
  jobsPopped: number;
  jobsPoppedBlocking: number;
  collectionsRenamed: number;
  /** The number of reads of a whole collection that were compared with its model. */
  collectionsCompared: number;
  /** The commands of the `stream` clients, and those among them that got an error before healing, which resets links. */
  streamedCommands: number;
  streamErrors: number;
  /** On the Redis port: pipelines without an error, EXECs that took effect, and EXECs that WATCH aborted. */
  pipelines: number;
  transactions: number;
  watchConflicts: number;
  messagesDelivered: number;
  flushes: number;
  /** Undeclared databases whose first write was acknowledged. */
  firstWrites: number;
  /** Acknowledged writes of keys above 1,900 bytes, and acknowledged MOVE commands. */
  longKeys: number;
  keysMoved: number;
  /** The importer's applied commands, its compared copies after a kill and at an end, and the splits within a batch. */
  commandsImported: number;
  importsResumed: number;
  importsEnded: number;
  importsSplit: number;
  /** The worlds in whose fault phase the importer has applied a batch, and a MOVE was sent that took effect. */
  worldsImporting: number;
  worldsMoving: number;
  /** The worlds that begin with the previous release, which cannot import. */
  worldsUpgraded: number;
  librariesLoaded: number;
  functionsCalled: number;
  /** The acknowledged increments that the final totals of a merging keyspace had to contain. */
  increments: number;
  /** The replies that were compared with the model of a leaderboard, and the fences after unknown outcomes. */
  leaderboardWrites: number;
  leaderboardReads: number;
  leaderboardsFenced: number;
  /** The replies that were compared with the model of a large string. */
  largeStringReplies: number;
  /** The values in clients' caches that were invalidated by name. */
  cachedInvalidated: number;
  /** The cached values that proved current: those read before the cluster had converged, and those read afterwards. */
  cachedThroughFaults: number;
  cachedCompared: number;
}

export function createMixedStatistics(): MixedStatistics {
  return {
    drops: 0,
    moves: 0,
    sessionReads: 0,
    historiesRefused: 0,
    watchEvents: 0,
    watchesResumed: 0,
    watchesCompacted: 0,
    locksHeld: 0,
    locksLost: 0,
    locksOverwritten: 0,
    forcedPromotions: 0,
    partitionsRecovered: 0,
    majoritiesRecovered: 0,
    restores: 0,
    disastersInSplits: 0,
    disasterTokens: 0,
    keysSurvived: 0,
    registrations: 0,
    registrationsLost: 0,
    transfers: 0,
    transfersOverLimit: 0,
    keysExpired: 0,
    fieldsExpired: 0,
    keysEvicted: 0,
    jobsPushed: 0,
    jobsPopped: 0,
    jobsPoppedBlocking: 0,
    collectionsRenamed: 0,
    collectionsCompared: 0,
    streamedCommands: 0,
    streamErrors: 0,
    pipelines: 0,
    transactions: 0,
    watchConflicts: 0,
    messagesDelivered: 0,
    flushes: 0,
    firstWrites: 0,
    longKeys: 0,
    keysMoved: 0,
    commandsImported: 0,
    importsResumed: 0,
    importsEnded: 0,
    importsSplit: 0,
    worldsImporting: 0,
    worldsMoving: 0,
    worldsUpgraded: 0,
    librariesLoaded: 0,
    functionsCalled: 0,
    increments: 0,
    leaderboardWrites: 0,
    leaderboardReads: 0,
    leaderboardsFenced: 0,
    largeStringReplies: 0,
    cachedInvalidated: 0,
    cachedThroughFaults: 0,
    cachedCompared: 0,
  };
}
