import type { GroupId, LogIndex, ReplicaId, Term } from '../base/brand.js';
import type { NumberClaim } from '../base/databases.js';
import type { Entry } from './entry.js';
import type { LeaderlessMessage } from './leaderless/messages.js';
import type { CompareRequest, CompareResponse } from './log/comparison.js';
import type { RaftMessage } from './raft/messages.js';
import type { SemisyncMessage } from './semisync/messages.js';
import type { Dot } from '../base/dot.js';

/**
 * A client request forwarded to a replica that holds its partition, or the answer to it. Handled by
 * src/replica/routing, not by an engine.
 */
export interface ClientMessage {
  readonly type: 'clientRequest' | 'clientAnswer';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** Request id, chosen by the forwarding replica and echoed in the answer. */
  readonly id: number;
  /** The encoded ClientRequestBody or ClientAnswerBody (peer.proto). */
  readonly body: Uint8Array;
}

/** A pub/sub message on its way from the publisher's replica to a replica with subscribers. */
export interface Published {
  readonly type: 'published';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** Ascends during one run of the sender's process. */
  readonly id: number;
  /** The encoded PublishedBody (peer.proto). */
  readonly body: Uint8Array;
}

/** An update of the pub/sub subscriptions of the sender's clients. */
export interface Subscribed {
  readonly type: 'subscribed';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** True if this update replaces all subscriptions that the sender reported earlier. */
  readonly anew: boolean;
  /** Asks the receiver to send its full set of subscriptions. */
  readonly ask: boolean;
  /** Sequence number that the receiver acknowledges once it has applied this update; 0 asks for no acknowledgement. */
  readonly sequence: number;
  /** The last `sequence` that the sender has applied from the receiver; 0 if none is acknowledged. */
  readonly acknowledged: number;
  readonly names: readonly {
    readonly kind: number;
    readonly name: Uint8Array;
    readonly subscribers: number;
  }[];
}

interface ReportedMessage {
  readonly id: number;
  readonly ageMs: number;
}

/** The last messages that the sender cannot send again (`PublishReport` in peer.proto). */
export interface PublishReport {
  readonly type: 'publishReport';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly lastId: number;
  readonly channels: readonly {
    readonly name: Uint8Array;
    readonly shard: boolean;
    readonly last: ReportedMessage | null;
  }[];
  readonly unlisted: ReportedMessage | null;
  readonly skippedEvents: ReportedMessage | null;
  readonly isLast: boolean;
}

export type PubSubMessage = Published | Subscribed | PublishReport;

/** A replica's wall clock reading, sent to the other members of a group with expiring keys. Not seen by engines. */
export interface ClockMessage {
  readonly type: 'clockReport';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The sender's wall clock, in Unix milliseconds. */
  readonly wallMs: number;
  /** The sender's estimate of the time on which a majority of clocks agree, in Unix milliseconds; 0 if unknown. */
  readonly agreedMs: number;
  /** The sender's lower bound on the agreed time (AgreedTime), in Unix milliseconds; 0 or absent if unknown. */
  readonly floorMs?: number;
  /** Asks the receiver to reply at once with its own clock report. */
  readonly asks: boolean;
}

/** The room on a replica's disk (`DiskReport` in peer.proto). Not seen by engines. */
export interface DiskReport {
  readonly type: 'diskReport';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly writeBytes: number;
  readonly drainBytes: number;
  readonly deleteBytes: number;
  readonly isLagging: boolean;
  readonly isCongested: boolean;
}

/** The database numbers that a replica keeps (`NumberClaims` in peer.proto). Not seen by engines. */
export interface NumberClaims {
  readonly type: 'numberClaims';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly claims: readonly NumberClaim[];
}

/** The health of a replica, as a question or an answer (`HealthReport` in peer.proto). Not seen by engines. */
export interface HealthReport {
  readonly type: 'healthReport';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly asks: boolean;
  readonly syncMs: number;
  readonly isSlow: boolean;
  readonly isReady: boolean;
  readonly keyspaces: readonly string[];
}

/** The progress of a Raft leader's followers, as a question or an answer (`Progress` in peer.proto). Not seen by engines. */
export interface ProgressMessage {
  readonly type: 'progress';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly term: Term;
  readonly asks: boolean;
  readonly matched: readonly LogIndex[];
}

/** A replica whose data directory the cluster has replaced. */
export interface Incarnation {
  readonly id: ReplicaId;
  /** The id of the data directory that now belongs to the replica. */
  readonly folder: string;
  /** The ids of its latest earlier directories, oldest first. */
  readonly retired: readonly string[];
}

/** The replaced replicas of a cluster. `epoch` counts the replacements, which the system group orders. */
export interface IncarnationTable {
  readonly epoch: number;
  readonly replicas: readonly Incarnation[];
}

/** The sender's incarnation table (`Incarnations` in peer.proto). Not seen by engines. */
export interface IncarnationsMessage extends IncarnationTable {
  readonly type: 'incarnations';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** Asks for the receiver's table. */
  readonly asks: boolean;
  /** True if the sender's data directory is empty, and asks to replace the one that the cluster knows. */
  readonly claims: boolean;
  /** Why the sender does not admit the receiver's data directory; empty if it does. */
  readonly refusal: string;
}

/**
 * One of four questions, which share a message because releases have added them as optional fields (`RebuildRequest` in
 * peer.proto). The sender repeats its question until it needs no more answers. Not seen by engines.
 *
 *   question     marked by              asks                                                    in replica/control/repair/
 *   rebuild      none of the below      for help with a damaged or empty copy of the group      donor.ts
 *   survey       `isSurvey`             for the size of the receiver's copy, once verified      donor.ts
 *   retirement   `about`                whether that replica's old directory may be retired     inquiries.ts
 *   address      `about`, `handsOver`   whether that replica may be followed to a new address   inquiries.ts
 *
 * The last two are *inquiries*, which travel in the system group and concern all groups of the receiver.
 */
export interface RebuildRequest {
  readonly type: 'rebuildRequest';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** A random number that the response repeats; 0 asks for none. */
  readonly id: number;
  /** Rebuild: true while the sender still runs on its damaged copy. */
  readonly isDamaged: boolean;
  /** Rebuild: the sender has lost its votes, and needs its rejoin floor, the log position that it must reach before it votes. */
  readonly needsFloor: boolean;
  /** Rebuild: asks the receiver to take over if the sender led the group last. With `about`, it marks an address inquiry. */
  readonly handsOver: boolean;
  /** Rebuild: the end of the sender's log, unless `isDamaged`. A leader forgets what the sender has acknowledged beyond it. */
  readonly lastIndex: LogIndex;
  readonly isSurvey?: boolean;
  /** The replica that an inquiry concerns. */
  readonly about?: ReplicaId;
  /** Address inquiry: repeats this field of the Hello of `about`, which shows how old its data directory is. */
  readonly declarationsRevision?: number;
}

/** The durable log of a `semisync` member without a leader (replica/control/repair/joint-floor.ts). */
export interface SurvivingLog {
  readonly index: LogIndex;
  readonly term: Term;
  /** The highest ballot that the member has promised. */
  readonly ballot: Term;
  /** The members that together have every acknowledged write, by this log; empty if only a leader can state the floor. */
  readonly witnesses: readonly ReplicaId[];
  /** The number of slots in the log's latest membership. */
  readonly slots: number;
  /** The lowest slot that the member can have if it is joining; otherwise 0. */
  readonly slotMin: number;
  /** Whether, by this log, a promotion needs the member that is being rebuilt. */
  readonly needsRequester: boolean;
}

/** The answer to any question of a RebuildRequest. Only `id` tells which; the fields of the other questions are empty. */
export interface RebuildResponse {
  readonly type: 'rebuildResponse';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly id: number;
  /** False if the sender's own copy is damaged or being rebuilt. */
  readonly isSound: boolean;
  /** For a damaged requester or a survey: the sender has read all tables of its copy since the request first arrived. */
  readonly isVerified: boolean;
  /** True if the sender is in every quorum. `ballot`, `index` and `term` are then the floor, whether or not it leads. */
  readonly isInEveryQuorum: boolean;
  /** The term that the sender leads; 0 if it does not lead. */
  readonly ballot: Term;
  /** The rejoin floor; index 0 unless one was asked for and a quorum has confirmed the sender's leadership. */
  readonly index: LogIndex;
  /** The term of the floor. For a survey of a `raft` group: the sender's current term. */
  readonly term: Term;
  /** The group's initial membership, encoded; without voters if the log records the members. */
  readonly founders: Uint8Array;
  /** For a survey: the size of the sender's checkpoint. */
  readonly bytes?: number;
  /** For either inquiry: the sender's objection. The name stems from the first objection, writes that only one replica has. */
  readonly loneWrites?: string;
  readonly survivingLog?: SurvivingLog;
  /** Leaderless groups: the sender's version vector. */
  readonly vector: readonly Dot[];
}

export type RebuildMessage = RebuildRequest | RebuildResponse;

/** Asks a member to hash one page of its copy. peer.proto describes the fields of the three digest messages. */
export interface DigestRequest {
  readonly type: 'digestRequest';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly id: number;
  readonly index: LogIndex;
  readonly entryTerm: Term;
  readonly pageStart: Uint8Array;
  readonly digest: number;
  readonly agreed: readonly ReplicaId[];
}

export interface DigestResponse {
  readonly type: 'digestResponse';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly id: number;
  readonly digest: number;
  readonly versions: readonly number[];
  readonly isCopy: boolean;
}

export interface DigestVerdict {
  readonly type: 'digestVerdict';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly id: number;
  readonly index: LogIndex;
  readonly majority: readonly ReplicaId[];
  readonly differing: readonly ReplicaId[];
}

export type DigestMessage = DigestRequest | DigestResponse | DigestVerdict;

/** Asks for the results of a committed entry that the sender cannot apply (replica/groups/ordered/replays.ts). */
export interface ReplayRequest {
  readonly type: 'replayRequest';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly index: LogIndex;
  readonly term: Term;
}

export interface ReplayResponse extends Omit<ReplayRequest, 'type'> {
  readonly type: 'replayResponse';
  /** The encoded results of the entry's commands; empty if the sender cannot replay the entry. */
  readonly results: Uint8Array;
}

/** The keys of a cache that clients have read at the sender (replica/groups/ordered/use-reports.ts). */
export interface KeyUses {
  readonly type: 'keyUses';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly hashes: Uint8Array;
}

/** The stored bytes of one partition of a keyspace with a bound. */
export interface PartitionSize {
  readonly partition: number;
  readonly bytes: number;
  /** The part of `bytes` in keys that are large beside the partition's even share of the bound. */
  readonly largeBytes: number;
  readonly keyCount: number;
  /** False during the census, while the sizes are too low. */
  readonly isCounted: boolean;
  /** True if the policy finds no key to evict. */
  readonly isExhausted: boolean;
  readonly isImporting: boolean;
}

/** The sizes of partitions that the sender leads (replica/accounts/size-reports.ts). Not seen by engines. */
export interface SizeReport {
  readonly type: 'sizeReport';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly keyspace: string;
  readonly partitions: number;
  readonly policy: string;
  readonly sizes: readonly PartitionSize[];
  /** The round of the query that it answers; 0 for a periodic report. */
  readonly round: number;
}

/** Asks the leaders of partitions for their sizes as of a linearizable read (replica/accounts/confirmations.ts). */
export interface SizeQuery {
  readonly type: 'sizeQuery';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly keyspace: string;
  readonly created: number;
  readonly partitions: number;
  readonly round: number;
  readonly wanted: readonly number[];
}

/** Asks a member to answer its writes in flight, or reports that it has (replica/groups/ordered/drainer.ts). */
export interface DrainMessage {
  readonly type: 'drain';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly isDone: boolean;
}

/** One group in a shared read round. `index` is the read index of a leader, or the commit index of a follower. */
export interface GroupPosition {
  readonly group: GroupId;
  readonly term: Term;
  readonly index: LogIndex;
}

/** A read index round for many raft groups at once (replica/groups/raft/shared-read-rounds.ts). Not seen by engines. */
export interface ReadRoundRequest {
  readonly type: 'readRoundRequest';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The sender's own counter, never a client's token (rules L2, L7). */
  readonly id: number;
  readonly groups: readonly GroupPosition[];
}

export interface ReadRoundResponse {
  readonly type: 'readRoundResponse';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly id: number;
  /** The confirmed read index for each group of the request; 0 for a refusal. */
  readonly indexes: readonly LogIndex[];
}

export type ReadRoundMessage = ReadRoundRequest | ReadRoundResponse;

/**
 * Any message between two replicas. A group's engine determines which types its members exchange. Raft and semisync
 * share four types, to which semisync adds fields. Client and pub/sub messages travel between any two replicas.
 */
export type EngineMessage =
  | RaftMessage
  | SemisyncMessage
  | LeaderlessMessage
  | ClientMessage
  | PubSubMessage
  | ReadRoundMessage
  | ClockMessage
  | DiskReport
  | HealthReport
  | NumberClaims
  | ProgressMessage
  | IncarnationsMessage
  | RebuildMessage
  | DigestMessage
  | KeyUses
  | SizeReport
  | SizeQuery
  | DrainMessage
  | CompareRequest
  | CompareResponse
  | ReplayRequest
  | ReplayResponse;

/** The replication protocols; the engines `lww` and `causal` share the leaderless one. */
export type Protocol = 'raft' | 'semisync' | 'leaderless';

const RAFT: readonly Protocol[] = ['raft'];
const SEMISYNC: readonly Protocol[] = ['semisync'];
const LEADERLESS: readonly Protocol[] = ['leaderless'];
const WITH_LOG: readonly Protocol[] = ['raft', 'semisync'];

const PROTOCOLS_OF: Readonly<Record<EngineMessage['type'], readonly Protocol[]>> = {
  appendRequest: WITH_LOG,
  appendResponse: WITH_LOG,
  snapshotChunk: WITH_LOG,
  snapshotChunkResponse: WITH_LOG,
  replayRequest: WITH_LOG,
  replayResponse: WITH_LOG,
  keyUses: WITH_LOG,
  drain: WITH_LOG,
  compareRequest: WITH_LOG,
  compareResponse: WITH_LOG,
  clockReport: [...WITH_LOG, ...LEADERLESS],
  heartbeat: RAFT,
  heartbeatResponse: RAFT,
  voteRequest: RAFT,
  voteResponse: RAFT,
  timeoutNow: RAFT,
  progress: RAFT,
  readIndexRequest: RAFT,
  readIndexResponse: RAFT,
  forwardProposal: RAFT,
  forwardProposalResponse: RAFT,
  epochHeartbeat: SEMISYNC,
  epochHeartbeatResponse: SEMISYNC,
  invitation: SEMISYNC,
  promiseRequest: SEMISYNC,
  promiseResponse: SEMISYNC,
  fetchRequest: SEMISYNC,
  fetchResponse: SEMISYNC,
  fenced: SEMISYNC,
  gossipDelta: LEADERLESS,
  gossipAck: LEADERLESS,
  gossipDigest: LEADERLESS,
  needFullSync: LEADERLESS,
  fullSyncRequest: LEADERLESS,
  fullSyncItems: LEADERLESS,
  fullSyncEnd: LEADERLESS,
  fullSyncAck: LEADERLESS,
  versionProbe: LEADERLESS,
  versionAnswer: LEADERLESS,
  scrubLeaves: LEADERLESS,
  scrubItems: LEADERLESS,
  clientRequest: [],
  clientAnswer: [],
  published: [],
  subscribed: [],
  publishReport: [],
  readRoundRequest: [],
  readRoundResponse: [],
  diskReport: [],
  healthReport: [],
  numberClaims: [],
  sizeReport: [],
  sizeQuery: [],
  incarnations: [],
  rebuildRequest: [],
  rebuildResponse: [],
  digestRequest: [],
  digestResponse: [],
  digestVerdict: [],
};

export function isClientMessage(message: EngineMessage): message is ClientMessage {
  return message.type === 'clientRequest' || message.type === 'clientAnswer';
}

export function isPubSubMessage(message: EngineMessage): message is PubSubMessage {
  return message.type === 'published' || message.type === 'subscribed' || message.type === 'publishReport';
}

export function isReadRoundMessage(message: EngineMessage): message is ReadRoundMessage {
  return message.type === 'readRoundRequest' || message.type === 'readRoundResponse';
}

export function isRebuildMessage(message: EngineMessage): message is RebuildMessage {
  return message.type === 'rebuildRequest' || message.type === 'rebuildResponse';
}

export function isDigestMessage(message: EngineMessage): message is DigestMessage {
  return message.type === 'digestRequest' || message.type === 'digestResponse' || message.type === 'digestVerdict';
}

export function protocolOf(engine: 'raft' | 'semisync' | 'lww' | 'causal'): Protocol {
  return engine === 'raft' || engine === 'semisync' ? engine : 'leaderless';
}

/**
 * True if `message` belongs to `protocol`. A foreign message means that topologies disagree about the group's engine,
 * or that the sender is not of this cluster. It must be dropped, because engines trust message types and entry kinds.
 */
export function isMessageOf(protocol: Protocol, message: EngineMessage): boolean {
  if (!PROTOCOLS_OF[message.type].includes(protocol)) return false;
  if (message.type !== 'appendRequest') return true;
  const foreign = protocol === 'raft' ? 'quorum' : 'membership';
  return !(message.entries as readonly Entry[]).some(({ kind }) => kind === foreign);
}
