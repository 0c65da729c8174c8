/** A type test, which record-members.ts has written from the declarations of release 777a6918. Never edit it to make it compile. */
import type { ReplicaNode } from '../../../src/index.js';
import type { Exposed, Keeps } from './member-types.js';

export type Members = Keeps<ReplicaNode, { router: Router; replica: Replica }>;

/** An object without an optional member is still assignable, so these are looked up by name. */
export type OptionalMembers = [
  Pick<Exposed<ReplicaNode['router']>, 'certificates' | 'peerApi' | 'quota' | 'system'>,
  Pick<Exposed<ReplicaNode['replica']['failure']>, 'cause' | 'stack'>,
  Pick<Exposed<ReplicaNode['replica']['transport']>, 'reportBlocked'>,
  Pick<
    Exposed<ReplicaNode['router']['configOf']>,
    'boundScripts' | 'database' | 'eviction' | 'hashSeed' | 'maxBytes' | 'placement'
  >,
  Pick<
    Exposed<ReplicaNode['router']['databases']>,
    | 'call'
    | 'copy'
    | 'epoch'
    | 'expectsHandover'
    | 'feed'
    | 'followerIndexes'
    | 'isDurable'
    | 'isRemote'
    | 'isRerouting'
    | 'isUnderRepair'
    | 'lineage'
    | 'partitions'
    | 'readRefusal'
    | 'reader'
    | 'scope'
    | 'sendToAll'
    | 'unwritten'
  >,
  Pick<
    Exposed<ReplicaNode['router']['links']>,
    'addressConflict' | 'encrypted' | 'hasClone' | 'isCarried' | 'version' | 'via'
  >,
];

interface Replica {
  accounts: ReplicaAccounts;
  addresses: ReplicaAddresses;
  admission: ReplicaAdmission;
  atTurnEnd: (flush: () => void) => void;
  awaitsUpgrade: (keyspace: string) => boolean;
  close: () => Promise<void>;
  cluster: ReplicaCluster;
  declared: ReplicaDeclared | null;
  departure: ReplicaDeparture;
  disk: ReplicaDisk;
  failure: ReplicaFailure | null;
  forwardWith: (groups: never) => ReplicaForwardWith;
  forwarding: ReplicaForwarding | null;
  gate: ReplicaAdmission;
  health: ReplicaHealth;
  heldRequests: ReplicaHeldRequests;
  keepAlive: () => void;
  leaderlessMember: (group: never) => ReplicaLeaderlessMember;
  leaderlessMembers: readonly ReplicaLeaderlessMember[];
  level: ReplicaLevel;
  member: (group: never) => ReplicaMember;
  members: ReadonlyMap<string, ReplicaMember>;
  merges: (keyspace: string) => boolean;
  moveGuard: ReplicaMoveGuard | null;
  note: ReplicaNote;
  onBootstrapped: () => void;
  onIdle: (listener: (isIdle: boolean) => void) => void;
  onLargeData: () => void;
  onLogSynced: (milliseconds: number) => void;
  onRepairChanged: () => void;
  onTimer: (lagMs: number) => void;
  peerApi: ReplicaPeerApi | null;
  raftMember: (group: never) => ReplicaRaftMember;
  raftMembers: readonly ReplicaRaftMember[];
  regions: number;
  repair: ReplicaRepair;
  self: string;
  semisyncMember: (group: never) => ReplicaSemisyncMember;
  semisyncMembers: readonly ReplicaSemisyncMember[];
  share: ReplicaShare;
  sleepGate: ReplicaSleepGate;
  smallestHeapBytes: number;
  stalledMs: () => number;
  start: () => Promise<void>;
  stats: ReplicaStats;
  system: ReplicaSystem | null;
  time: ReplicaTime;
  transport: ReplicaTransport;
  uptimeMs: () => number;
}

interface Router {
  access: RouterAccess;
  accounts: ReplicaAccounts;
  atTurnEnd: (flush: () => void) => void;
  certificates?: RouterCertificates | undefined;
  close: () => void;
  cluster: string;
  configOf: (name: string) => RouterConfigOf | undefined;
  countRefused: (api: 'http' | 'resp', code: string) => void;
  countSessionDropped: () => void;
  database: (number: number) => RouterDatabase | undefined;
  databases: readonly (RouterDatabases | undefined)[];
  defaultKeyspace: RouterDatabases;
  departure: ReplicaDeparture;
  describeDatabases: () => readonly RouterDescribeDatabases[];
  drainForwarded: () => Promise<void>;
  draining: boolean;
  featureLevel: RouterFeatureLevel | undefined;
  groups: readonly RouterDatabases[];
  hasSystemMembers: boolean;
  health: ReplicaHealth;
  heldRequests: ReplicaHeldRequests;
  keepAlive: () => void;
  keyspace: (name: string) => RouterDatabases | undefined;
  keyspaces: readonly RouterDatabases[];
  lateKeyspaces: readonly string[];
  leaving: boolean;
  links: () => readonly RouterLinks[];
  liveness: () => readonly RouterLiveness[];
  metricsJson: () => Promise<unknown>;
  metricsText: () => Promise<string>;
  mintLoadId: undefined | (() => number);
  nowMs: () => number;
  observeRequest: (
    api: 'http' | 'resp',
    operation: string,
    outcome: 'ok' | 'rejected' | 'unknown',
    milliseconds: number,
    count?: number,
  ) => void;
  onBackupSent: (takenMs: number) => void;
  onLargeData: () => void;
  peerApi?: RouterPeerApi | undefined;
  quota?: RouterQuota | undefined;
  readiness: (names?: readonly string[]) => readonly RouterLiveness[];
  region: null | string;
  replicas: readonly RouterReplicas[];
  self: string;
  sessions: RouterSessions;
  share: ReplicaShare;
  skipsFsync: boolean;
  system?: RouterSystem | undefined;
  unsoundCopies: readonly RouterUnsoundCopies[];
  updateUsers: () => void;
  uptimeMs: () => number;
  warnings: readonly RouterWarnings[];
}

interface ReplicaAccounts {
  all: Iterable<object>;
  ask: (query: never) => void;
  confirmBounds: (then: (isConfirmed: boolean) => void) => void;
  confirming: Set<object>;
  definitionOf: (name: string) => object | undefined;
  find: (name: string) => object | undefined;
  follow: (metadata: never, hasCaughtUp: boolean) => void;
  followLevel: () => void;
  followLocal: (settings: never) => void;
  isCurrent: boolean;
  leaderlessBytes: (keyspace: string) => number;
  level: number;
  memoryBytes: number;
  nextRound: () => number;
  nowMs: number;
  of: (name: string) => object;
  reporting: readonly object[];
  roundTimeoutMs: number;
  seconds: number;
}

interface ReplicaAddresses {
  addContact: (id: never, peer: string) => void;
  contacts: readonly string[];
  dropContacts: () => void;
  follow: (known: never) => void;
  isRemoved: (id: never) => boolean;
  of: (id: never) => object | undefined;
  onStatements: (from: null, statements: readonly never[], isConnected: (id: string) => boolean) => void;
  regionOf: (id: never) => null | string;
  spansRegions: boolean;
  stateOwn: () => void;
  statementOf: (id: never) => object | undefined;
  statements: readonly object[];
  toDial: (configured: readonly never[]) => readonly object[];
}

interface ReplicaAdmission {
  accepts: (peer: never) => boolean;
  admits: (peer: string, folder: null | string, credentials?: never) => null | string;
  checks: () => readonly RouterLiveness[];
  duplicated: ReplicaFailure | null;
  firstContact: object;
  foldersOf: (peer: never) => readonly string[];
  history: object;
  membership: object;
  notBootstrapped: ReplicaFailure | null;
  onAccepted: (peer: never) => void;
  onBootstrap: (message: never, _nowMs?: number) => void;
  onCounted: (by: never) => void;
  onDialFailed: (peer: never, isAbsent: boolean) => void;
  onDisowned: (by: string) => boolean;
  onDuplicated: () => void;
  onHandshake: (id: never, folder: null | string, credentials: never) => void;
  onHistory: (peer: never, id: string) => void;
  onMembership: () => void;
  onPeerDown: (peer: never) => void;
  onPeerUp: (peer: never) => void;
  onRefused: (by: never, code: string, stated: string) => void;
  onReplacement: (_nowMs?: number) => void;
  onSought: (by: never, address: string, toFolder?: string, history?: null | string) => void;
  onTick: (nowMs: number) => void;
  open: boolean;
  outcast: ReplicaFailure | null;
  refusedPeers: readonly object[];
  seeks: (peer: never) => boolean;
  servesUnfounded: boolean;
  shutsOut: (peer: never, table: never) => boolean;
  start: (nowMs: number) => void;
  unfoundedBecause: null | string;
}

interface ReplicaCluster {
  caughtUpRole: (self: never) => null | string;
  committed: object | null;
  counting: readonly object[];
  ids: readonly string[];
  keepsAbsent: boolean;
  mayOmit: (_id: never) => boolean;
  onFounded: () => void;
  ownStatus: string;
  system: ReplicaRaftMember | null;
  voting: readonly object[];
}

interface ReplicaDeclared {
  adopted: Map<string, RouterConfigOf>;
  check: (reconciler: never) => boolean;
  depleted: readonly string[];
  droppedGroup: undefined | string;
  follow: () => number;
  isLate: (group: never) => boolean;
  isUndeclared: (group: never) => boolean;
  isUnrecorded: (group: never) => boolean;
  isWaiting: (group: never) => boolean;
  mayLackLog: boolean;
  needRestart: readonly string[];
  open: () => void;
  retiredSince: (revision: number) => undefined | string;
  revision: number;
  unjoinedGroup: undefined | string;
  waitsBecause: (group: never) => null | string;
  writeRefusal: (member: never) => ReplicaFailure | null;
}

interface ReplicaDeparture {
  departing: readonly string[];
  follow: (removals: never) => void;
  includes: (id: never) => boolean;
  isFenced: boolean;
  isStopping: boolean;
  isUnready: boolean;
  onDismissal: (dismiss: () => void, isAnswering?: () => boolean) => () => void;
  onProbe: () => void;
  stage: string;
}

interface ReplicaDisk {
  check: (nowMs: number, isBlocked?: boolean) => void;
  observe: (syncMs: number) => void;
  onLag: (lagMs: number) => void;
  trouble: null | string;
  unreadyBecause: null | string;
}

interface ReplicaFailure {
  cause?: unknown;
  code: string;
  extra: object | undefined;
  message: string;
  name: string;
  spec: object;
  stack?: undefined | string;
}

interface ReplicaForwardWith {
  askOne: (
    group: never,
    to: never,
    body: Uint8Array,
    onEnd: (ending: object | string) => void,
    timeoutMs?: number,
  ) => void;
  canPoll: (holder: never) => boolean;
  forgetLeader: (peer: never) => void;
  heldReads: number;
  holders: (group: never) => readonly string[];
  isStopping: (peer: never) => boolean;
  keepAlive: undefined | (() => void);
  leaderOf: (group: never) => null | string;
  onAnswer: (message: never) => void;
  onDropped: (message: never) => void;
  onPeerDown: (peer: never) => void;
  onPeerStopping: (peer: never) => void;
  onServed: Map<string, (holder: never) => void>;
  pending: number;
  read: (
    group: never,
    body: Uint8Array,
    waitMs: undefined | number,
    onAnswer: (answer: object, holder?: string) => void,
    withoutCall?: () => Uint8Array,
    isObsolete?: () => boolean,
  ) => void;
  self: string;
  stop: (certain: never) => void;
  tick: (dueMs?: number) => void;
  write: (
    group: never,
    body: Uint8Array,
    waitMs: undefined | number,
    onAnswer: (answer: object, holder?: string) => void,
  ) => void;
  writeAfter: (group: never, dots: readonly never[]) => void;
}

interface ReplicaForwarding {
  drain: (peers: readonly never[], stepMs: number) => Promise<void>;
  forwarder: ReplicaForwardWith;
  onMessage: (group: never, message: never) => void;
  onPeerDown: (peer: never) => void;
  onPeerUp: (peer: never) => void;
  requests: object;
  returning: object;
  stop: () => void;
  tick: (nowMs: number, dueMs: number) => void;
}

interface ReplicaHealth {
  answers: readonly object[];
  ask: () => void;
  disk: object;
  isComparing: (nowMs: number) => boolean;
  onPeerDown: (peer: never) => void;
  onReport: (report: never) => void;
  peersServing: (keyspace: string) => null | readonly string[];
  serves: (keyspace: string) => boolean;
  service: object | null;
  slow: readonly string[];
  tick: (nowMs: number) => void;
}

interface ReplicaHeldRequests {
  hold: (holdMs: number, awaited: string) => object;
  wake: () => void;
  when: (isDone: () => boolean, proceed: () => void) => () => void;
}

interface ReplicaLeaderlessMember {
  advance: (ticks: number) => void;
  apply: () => void;
  bounded: object;
  canMeet: (level: 'all' | 'each_quorum' | 'local_one' | 'local_quorum' | 'one' | 'quorum' | 'session') => boolean;
  cancelMaintenance: () => void;
  caughtUp: boolean;
  checkpoint: object;
  checkpointNow: () => Promise<void>;
  close: () => Promise<void>;
  closed: boolean;
  copy: () => Promise<object>;
  core: object;
  digestPage: (start: string) => object | null;
  disks: object | null;
  drain: () => object | null;
  dueTicks: number;
  engine: string;
  exchangeClocks: () => void;
  feed: object;
  forget: (peer: never) => void;
  forgetWritten: () => void;
  gossipNow: () => void;
  group: string;
  halt: () => void;
  isEmpty: boolean;
  isFullyReplicated: (dot: never) => boolean;
  isServing: boolean;
  kv: object;
  merges: boolean;
  nextDot: object;
  onDropped: (message: never) => void;
  onMembers: (members: readonly never[], stranded?: readonly never[]) => void;
  onMessage: (received: never) => void;
  onPeerDown: (peer: never) => void;
  onPeerUp: (peer: never) => void;
  onPersisted: (batch: number) => void;
  onRemoved: () => void;
  onSilent: (peer: never, ticks: number) => void;
  onStalled: () => void;
  quiescent: boolean;
  reader: object;
  reads: object;
  reclaim: (order: never) => Promise<void>;
  removed: boolean;
  scope: object;
  scrub: () => Promise<readonly string[]>;
  scrubber: object;
  sessions: object;
  stallTrouble: null | string;
  stats: object;
  status: () => object;
  step: (event: never) => void;
  stop: (unknown: never, certain: never) => void;
  tick: (ticks: number, nowMs: number) => void;
  time: object;
  transferRoom: object;
  unmatchedPeers: readonly string[];
  unreadable: ReplicaFailure | null;
  waitsForTime: boolean;
  withCheckpoint: (task: (store: object, written: null | ReadonlySet<string>) => never) => Promise<void>;
  withholdsState: boolean;
  writes: object;
}

interface ReplicaLevel {
  check: () => void;
  conflictWith: (peer: string, theirs: never) => null | string;
  current: number;
  highestKnown: number;
  onAccepted: (peer: never, theirs: never) => void;
  onApplied: (level: number) => void;
  onBootstrapped: (first: readonly never[]) => void;
  raiseTo: (level: number) => void;
  refusalOf: (peer: never) => null | string;
  settling: null | Promise<void>;
  supported: number;
  tick: (nowMs: number) => void;
  waitsFor: readonly string[];
}

interface ReplicaMember {
  advance: (ticks: number) => void;
  apply: () => void;
  cancelMaintenance: () => void;
  caughtUp: boolean;
  checkpointNow: () => Promise<void>;
  close: () => Promise<void>;
  closed: boolean;
  copy: () => Promise<object>;
  digestPage: (start: string) => object | null;
  disks: object | null;
  drain: () => object | null;
  dueTicks: number;
  engine: string;
  exchangeClocks: (() => void) | ((nowMs: number) => void);
  feed: object;
  forget: (peer: never) => void;
  forgetWritten: () => void;
  group: string;
  halt: (() => void) | ((damage: never, refusal: never) => void);
  onDropped: (message: never) => void;
  onMessage: ((received: never) => void) | ((message: never) => void);
  onPeerDown: (peer: never) => void;
  onPeerUp: ((peer: never) => void) | (() => void);
  onPersisted: (batch: number) => void;
  onRemoved: () => void;
  onStalled: () => void;
  quiescent: boolean;
  reader: object;
  reads: object;
  reclaim: (order: never) => Promise<void>;
  sessions: object;
  stallTrouble: null | string;
  stats: object;
  step: (event: never) => void;
  stop: (unknown: never, certain: never) => void;
  tick: (ticks: number, nowMs: number) => void;
  transferRoom: object;
  waitsForTime: boolean;
  withCheckpoint: (task: (store: object, written: null | ReadonlySet<string>) => never) => Promise<void>;
  withholdsState: boolean;
  writes: object;
}

interface ReplicaMoveGuard {
  obstacleTo: (claimant: never, startNumber: number, address: string, declarationsRevision?: number) => null | string;
  onLinkChanged: (peer: never) => void;
  onMessage: (message: never) => boolean;
  refused: readonly (readonly [string, string])[];
}

interface ReplicaNote {
  follow: (members: readonly never[], isCurrent: boolean, nowMs: number) => void;
  risk: null | string;
}

interface ReplicaPeerApi {
  ask: (to: never, request: never, timeoutMs: number, done: (outcome: object) => void) => void;
  handler: null | ((from: never, request: never, done: (outcome: object) => void) => void);
  isSupportedBy: (replica: never) => boolean;
  pending: number;
}

interface ReplicaRaftMember {
  account: object | null;
  advance: (ticks: number) => void;
  afterEntry: null | (() => void);
  appliedIndex: number;
  appliedTerm: number;
  apply: () => void;
  asRetry: (command: never) => object;
  awaitsAnswers: boolean;
  cancelMaintenance: () => void;
  catchUpIndex: null | number;
  caughtUp: boolean;
  changeMembership: (request: never, timeoutMs?: number) => Promise<object>;
  checkpointIndex: number;
  checkpointNow: () => Promise<void>;
  chunksAckedBy: (peer: never) => number;
  close: () => Promise<void>;
  closed: boolean;
  copy: () => Promise<object>;
  countsBeyond: (peer: never, index: never) => boolean;
  dataBytes: number;
  digest: () => string;
  digestPage: (start: string) => object | null;
  disks: object | null;
  drain: () => object | null;
  drainer: object;
  dueTicks: number;
  engine: string;
  evictor: object | null;
  exchangeClocks: (nowMs: number) => void;
  featureLevel: number;
  feed: object;
  forget: (peer: never) => void;
  forgetWritten: () => void;
  form: (membership: never) => void;
  founders: object;
  group: string;
  groupLevel: object;
  halt: (damage: never, refusal: never) => void;
  hasCaughtUp: boolean;
  isPlaced: boolean;
  keepAlives: () => readonly object[];
  leaseValid: boolean;
  levels: object;
  logCheck: object;
  logEnd: object;
  membershipStatus: string;
  memberships: object;
  onDirectoryReplaced: (peer: never) => void;
  onDropped: (message: never) => void;
  onMessage: (message: never) => void;
  onPeerDown: (peer: never) => void;
  onPeerUp: (peer: never) => void;
  onPersisted: (batch: number) => void;
  onRemoved: () => void;
  onSharedRound: (id: number, index: null) => void;
  onSilent: (peer: never, ticks: number) => void;
  onStalled: () => void;
  passedIndex: number;
  progress: object;
  quiescent: boolean;
  raft: object;
  readIndexFor: (follower: never, known: never) => null | number;
  reader: object;
  reads: object;
  reclaim: (order: never) => Promise<void>;
  rejoin: (rejoin: never) => void;
  revision: number;
  sendToAll: () => void;
  sessions: object;
  shownRevision: number;
  snapshotTrouble: null | string;
  stallTrouble: null | string;
  stats: object;
  step: (event: never) => void;
  stop: (unknown: never, certain: never) => void;
  tick: (ticks: number, nowMs: number) => void;
  transferRoom: object;
  waitsForTime: boolean;
  withCheckpoint: (task: (store: object, written: null | ReadonlySet<string>) => never) => Promise<void>;
  withholdsState: boolean;
  writes: object;
}

interface ReplicaRepair {
  awaitsPeers: boolean;
  comparison: object;
  contain: (group: never, error: never) => boolean;
  damageOfLastCopy: (group: never) => ReplicaFailure | null;
  expectsHandover: (group: never) => boolean;
  halt: (group: never, error: never) => boolean;
  isBusy: boolean;
  isDamaged: (group: never) => boolean;
  isEmpty: (peer: never) => boolean;
  isHalted: (group: never) => boolean;
  isLost: (group: never) => boolean;
  isOn: boolean;
  isRebuilding: (group: never) => boolean;
  isReplacement: boolean;
  isSilent: (member: never) => boolean;
  isSound: (group: never) => boolean;
  isStopped: (group: never) => boolean;
  links: object;
  onDamaged: (group: never, error: never) => boolean;
  onFailing: (error: never) => ReplicaFailure;
  onJoinsLate: (group: never) => void;
  onMessage: (member: never, message: never) => void;
  onPrepared: (children: readonly never[]) => void;
  onSkipped: (group: never) => void;
  open: (group: never, config: never, start: never) => ReplicaMember;
  serves: (group: never) => boolean;
  status: () => object;
  tick: (nowMs: number) => void;
  waitsForPeers: (member: never) => boolean;
}

interface ReplicaSemisyncMember {
  account: object | null;
  advance: (ticks: number) => void;
  afterEntry: null | (() => void);
  allowsAsync: boolean;
  appliedIndex: number;
  appliedTerm: number;
  apply: () => void;
  asRetry: (command: never) => object;
  cancelMaintenance: () => void;
  catchUpIndex: null | number;
  caughtUp: boolean;
  changeMembership: (request: never, timeoutMs?: number) => Promise<object>;
  checkpointIndex: number;
  checkpointNow: () => Promise<void>;
  chunksAckedBy: (peer: never) => number;
  close: () => Promise<void>;
  closed: boolean;
  control: object;
  copy: () => Promise<object>;
  core: object | null;
  countsBeyond: (peer: never, index: never) => boolean;
  dataBytes: number;
  digest: () => string;
  digestAt: (index: null, timeoutMs: number) => Promise<object | null>;
  digestPage: (start: string) => object | null;
  disks: object | null;
  drain: () => object | null;
  drainer: object;
  dueTicks: number;
  endedEpoch: null | number;
  engine: string;
  evictor: object | null;
  exchangeClocks: (nowMs: number) => void;
  failovers: () => readonly object[];
  featureLevel: number;
  feed: object;
  forcedTerm: number;
  forget: (peer: never) => void;
  forgetWritten: () => void;
  form: (membership: never) => void;
  founders: object;
  group: string;
  groupLevel: object;
  halt: (damage: never, refusal: never) => void;
  hasCaughtUp: boolean;
  isCatchingUp: (peer: never, index: never) => boolean;
  isPlaced: boolean;
  keepAlives: () => readonly object[];
  levels: object;
  logCheck: object;
  logEnd: object;
  lostWrites: (file: string) => object | null;
  membershipStatus: string;
  memberships: object;
  onDropped: (message: never) => void;
  onMessage: (message: never) => void;
  onPeerDown: (peer: never) => void;
  onPeerUp: () => void;
  onPersisted: (batch: number) => void;
  onRemoved: () => void;
  onStalled: () => void;
  operators: object;
  passedIndex: number;
  quiescent: boolean;
  reader: object;
  reads: object;
  reclaim: (order: never) => Promise<void>;
  rejoin: (rejoin: never) => void;
  revision: number;
  sessions: object;
  shownRevision: number;
  snapshotTrouble: null | string;
  stalenessMs: () => number;
  stallTrouble: null | string;
  started: boolean;
  stats: object;
  step: (event: never) => void;
  stop: (unknown: never, certain: never) => void;
  tick: (ticks: number, nowMs: number) => void;
  tickMs: number;
  transferRoom: object;
  waitsForTime: boolean;
  withCheckpoint: (task: (store: object, written: null | ReadonlySet<string>) => never) => Promise<void>;
  withholdsState: boolean;
  writes: object;
}

interface ReplicaShare {
  admits: (kind: string, hasWaited?: boolean) => boolean;
  admitsPipelined: (pending: number, nowMs: number) => boolean;
  charge: (kind: string, elapsedMs: number) => void;
  enterAsReader: (retry: () => void) => boolean;
  enterLane: (keyspace: never, argumentCount: number, isCostUnknown: boolean, retry: () => void) => object | boolean;
  executesHeavy: boolean;
  isOverrun: boolean;
  leaveAsReader: () => void;
  onExecuted: (elapsedMs: number, nowMs: number) => void;
  run: (kind: string, request: () => never) => unknown;
  slowMs: number;
  suspects: (kind: string) => boolean;
  wait: (kind: string, resume: () => void) => void;
}

interface ReplicaSleepGate {
  add: (run: () => void) => void;
  check: () => void;
  holds: (needsTime: boolean) => boolean;
  onSlept: () => void;
}

interface ReplicaStats {
  logAppends: number;
  messagesDropped: number;
  messagesForeign: number;
  messagesReceived: number;
  messagesSent: number;
  turns: number;
}

interface ReplicaSystem {
  adopted: ReadonlyMap<string, RouterConfigOf>;
  awaitedBySplit: (record: never) => readonly string[];
  claims: object;
  coordinate: () => void;
  databaseLeaders: object;
  dead: object;
  drained: readonly string[];
  holds: (group: never) => boolean;
  isAwaited: (replica: never) => boolean;
  isBeginning: (member: never) => boolean;
  isFollowed: boolean;
  isForwardingWrites: () => boolean;
  isOpening: (keyspace: string) => boolean;
  isPlaced: (group: never) => boolean;
  isReopened: (record: never, partition?: number) => boolean;
  isReturning: (peer: never) => boolean;
  isRoutingWrites: (keyspace: string) => boolean;
  isSharedWith: (group: never, peer: never) => boolean;
  isSteady: (group: never) => boolean;
  isUp: (replica: never) => boolean;
  libraries: object;
  member: ReplicaRaftMember;
  merging: ReadonlySet<string>;
  moves: object;
  names: object;
  onApplied: () => void;
  onCaughtUp: () => void;
  onChanged: () => void;
  onLeading: () => void;
  reconciler: object;
  records: readonly object[];
  recovery: object;
  regionOf: (replica: never) => null | string;
  statedRack: (replica: never) => null | string;
  store: object;
  takesForwarded: (created: never) => boolean;
  tick: () => void;
  unavailable: readonly object[];
  unbacked: readonly string[];
  whenFollowed: (then: () => void) => void;
}

interface ReplicaTime {
  agreedMs: () => number;
  ahead: () => ReadonlyMap<string, number>;
  awaitsPeers: boolean;
  disputedMs: () => number;
  expiryMs: (ttlMs: number) => number;
  nowMs: () => number;
}

interface ReplicaTransport {
  close: () => Promise<void>;
  folderOf: (peer: never) => null | string;
  isUp: (peer: never) => boolean;
  ping: (to: never, busy?: boolean) => void;
  queuedBytes: (peer: never) => number;
  received: (peer: never) => number;
  reportBlocked?: undefined | ((to: never, notice: never, keepAlives: readonly never[]) => void);
  send: (to: never, envelopes: readonly never[]) => boolean;
  sendBootstrap: (message: never) => boolean;
  setPeers: (peers: readonly never[]) => void;
  start: (handlers: never) => Promise<void>;
  status: () => readonly RouterLinks[];
  versionOf: (peer: never) => number;
}

interface RouterAccess {
  anonymous: object;
  byPassword: (name: string, password: string, address?: string) => object | null | Promise<object | null>;
  byPeer: (client: null) => object | null | Promise<object | null>;
  byReplica: (signature: string, request: string) => object | null;
  byToken: (text: string) => object | null | Promise<object | null>;
  close: () => void;
  follow: (options: never) => void;
  hold: (update: never) => void;
  isDisabled: (options: never) => boolean;
  isOpen: boolean;
  loggedName: (name: null | string) => null | string;
  missing: ReplicaFailure | null;
  openMetrics: boolean;
  openSentinel: boolean;
  principalNamed: (name: string) => object | null;
  signatureOf: (request: string) => null | string;
  users: readonly object[];
  wait: (missing: () => null) => void;
  watch: (onChanged: () => void) => () => void;
}

interface RouterCertificates {
  close: () => void;
  http: object | null;
  infos: readonly object[];
  peer: object | null;
  redis: object | null;
  reload: () => Promise<readonly object[]>;
}

interface RouterConfigOf {
  boundScripts?: undefined | boolean;
  database?: undefined | number;
  engine: string;
  eviction?: undefined | string;
  hashSeed?: undefined | number;
  maxBytes?: undefined | number;
  name: string;
  partitions: number;
  placement?: object | undefined;
  reads: string;
}

interface RouterDatabase {
  name: string;
}

interface RouterDatabases {
  admin: object | null;
  call?: undefined | ((name: string, words: never, waiter: never, token: number) => boolean);
  can: object;
  changeMembership: (request: never, timeoutMs?: number) => Promise<object>;
  copy?: undefined | (() => Promise<object>);
  defaultConsistency: string;
  engine: string;
  epoch?: undefined | number;
  expectsHandover?: undefined | boolean;
  feed?: object | undefined;
  followerIndexes?: undefined | (() => readonly number[]);
  isDurable?: undefined | ((index: never) => boolean);
  isRemote?: undefined | boolean;
  isRerouting?: undefined | boolean;
  isUnderRepair?: undefined | boolean;
  leader: () => object | null;
  leaderless: object | null;
  limits: object;
  lineage?: object | undefined;
  memberships: () => object;
  name: string;
  partitions?: object | undefined;
  put: (key: never, value: never, waiter: never, token: number, options?: never) => void;
  read: (
    consistency:
      | 'all'
      | 'bounded'
      | 'each_quorum'
      | 'follower'
      | 'leader'
      | 'lease'
      | 'linearizable'
      | 'local_one'
      | 'local_quorum'
      | 'one'
      | 'quorum'
      | 'session'
      | 'stale'
      | 'strong',
    waiter: never,
    token: number,
    options?: never,
  ) => void;
  readInOrder: (
    consistency:
      | 'all'
      | 'bounded'
      | 'each_quorum'
      | 'follower'
      | 'leader'
      | 'lease'
      | 'linearizable'
      | 'local_one'
      | 'local_quorum'
      | 'one'
      | 'quorum'
      | 'session'
      | 'stale'
      | 'strong',
    waiter: never,
    token: number,
    keys?: readonly string[],
  ) => boolean;
  readRefusal?: ReplicaFailure | undefined;
  reader?: object | undefined | null;
  scope?: undefined | string;
  semisync: object | null;
  sendToAll?: undefined | (() => void);
  status: () => object;
  submit: (command: never, waiter: never, token: number, options?: never) => void;
  transferLeader: (target: null) => Promise<string>;
  unwritten?: object | undefined;
}

interface RouterDescribeDatabases {
  database: number;
  engine: string;
  keyspace: string;
}

interface RouterFeatureLevel {
  current: number;
  refusalOf: (peer: never) => null | string;
  settling: null | Promise<void>;
  supported: number;
  waitsFor: readonly string[];
}

interface RouterLinks {
  address: string;
  addressConflict?: object | undefined;
  closedBy: object;
  connected: boolean;
  encrypted?: undefined | boolean;
  hasClone?: undefined | boolean;
  isCarried?: undefined | boolean;
  lastError: null | string;
  peer: string;
  queuedBytes: number;
  receivedBytes: number;
  receivedFrames: number;
  reconnects: number;
  sentBytes: number;
  sentFrames: number;
  version?: undefined | number;
  via?: undefined | string;
}

interface RouterLiveness {
  detail: string;
  name: string;
  ok: boolean;
}

interface RouterPeerApi {
  ask: (to: never, request: never, timeoutMs: number, done: (outcome: object) => void) => void;
  handler: null | ((from: never, request: never, done: (outcome: object) => void) => void);
  isSupportedBy: (replica: never) => boolean;
}

interface RouterQuota {
  bytesWaitMs: (client: string, nowMs: number) => number;
  connected: (address: string) => boolean;
  disconnected: (address: string) => void;
  passedOn: string;
  request: (client: string, nowMs: number) => number;
  transferred: (client: string, bytes: number, nowMs: number) => void;
  wasCounted: (mark: undefined | string) => boolean;
}

interface RouterReplicas {
  http: null | string;
  id: string;
  peer: string;
  redis: null | string;
  region: null | string;
}

interface RouterSessions {
  decode: (token: string) => ReadonlyMap<string, object>;
  encode: (session: never) => string;
}

interface RouterSystem {
  cancelSplit: (name: string) => Promise<RouterDatabases>;
  create: (...args: never) => Promise<RouterDatabases>;
  databases: object;
  drop: (name: string) => Promise<void>;
  functions: object;
  group: RouterDatabases;
  isCreated: (name: string) => boolean;
  lacking: (capability: never) => readonly string[];
  members: object;
  placement: object;
  recovery: object;
  scripts: object;
  setBound: (...args: never) => Promise<RouterDatabases>;
  setConflicts: (name: string, conflicts: string) => Promise<RouterDatabases>;
  setMaxBytes: (name: string, maxBytes: number) => Promise<RouterDatabases>;
  settings: object;
  split: (name: string) => Promise<RouterDatabases>;
  splits: readonly object[];
  users: object;
}

interface RouterUnsoundCopies {
  keyspace: string;
  partition: number;
  state: string;
}

interface RouterWarnings {
  detail: string;
  name: string;
}
