/** `kvorum/client`: the client alone, without the server and its native addons. */
export {
  connect,
  KvorumClient,
  type BatchOptions,
  type BatchResult,
  type Bytes,
  type CallOptions,
  type Change,
  type CollectionType,
  type CommandOptions,
  type ConnectOptions,
  type CountOptions,
  type DeleteRangeOptions,
  type ElectionOptions,
  type ElementOptions,
  type EntriesOptions,
  type ExpireOptions,
  type GetResult,
  type IncrOptions,
  type KeyRange,
  type Leader,
  type Level,
  type ListedKey,
  type Lock,
  type LockOptions,
  type ReadConsistency,
  type ReadOptions,
  type ScanOptions,
  type ScanResult,
  type Session,
  type TlsOptions,
  type Txn,
  type TxnCondition,
  type TxnOperation,
  type TxnResult,
  type Value,
  type Watch,
  type WatchEvent,
  type WatchOptions,
  type WriteOptions,
  type WriteResult,
} from './client.js';
export type { FunctionLibrary } from './admin.js';
export type {
  Command,
  ElementPage,
  Elements,
  HashElement,
  ListElement,
  Reply,
  SetElement,
  SortedSetElement,
  StreamElement,
} from './collections.js';
export type {
  KeyspaceMembers,
  KeyspaceResult,
  MemberChangeOptions,
  MemberRole,
  MembersChanged,
  MembersView,
  MemberView,
  NewMember,
} from './members.js';
export type {
  PartitionMove,
  PartitionRecovery,
  PlacementView,
  RebalanceOptions,
  RebalancePlan,
  RebalanceProgress,
  RecoverOptions,
} from './placement.js';
export type { CertificateView, Health, KeyspaceStatus, KeyspaceView, LinkStatus, Status } from './status.js';
export type { NewUser, TokenCreated, TokenView, UserCreated, UserGrant, UserView } from './users.js';
export { ERRORS, type ErrorCode, type ErrorSpec, type RetryHint } from '../base/errors/catalogue.js';
export { KvorumError, isKvorumError } from '../base/errors/error.js';
export { VERSION } from '../version.js';
