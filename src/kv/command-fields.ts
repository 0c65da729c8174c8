/** Tags of src/wire/proto/command.proto: field number * 8 + wire type (0 varint, 1 fixed64, 2 length-delimited). */
export const BATCH = {
  commands: 0x0a,
  timeMs: 0x11,
  compressed: 0x1a,
  request: 0x22,
  receipt: 0x2a,
  tag: 0x30,
  hints: 0x3a,
  leadMs: 0x41,
  messages: 0x4a,
  scriptTime: 0x50,
  authors: 0x5a,
} as const;
export const COMMAND = {
  operations: 0x0a,
  session: 0x12,
  closes: 0x18,
  calls: 0x22,
  guards: 0x2a,
  otherwise: 0x32,
  keyBytes: 0x38,
  valueBytes: 0x40,
  isPartition: 0x48,
  minRevision: 0x50,
  isEffects: 0x58,
  isForwarded: 0x60,
  changeSet: 0x6a,
  downtimeMs: 0x70,
} as const;
export const REQUEST = { ticket: 0x08, skipped: 0x10, readsAt: 0x18 } as const;
export const RECEIPT = { ticket: 0x08, offset: 0x10, isLast: 0x18, answers: 0x22, executedUs: 0x2a } as const;
export const CALL = {
  name: 0x0a,
  arguments: 0x12,
  sha: 0x1a,
  caller: 0x22,
  function: 0x2a,
  revision: 0x30,
  longDigits: 0x38,
  noTouch: 0x40,
  wantsFootprint: 0x48,
  toldUs: 0x50,
} as const;
export const GUARD = { key: 0x0a, condition: 0x12, unwrittenFrom: 0x18 } as const;
export const SESSION = { clientId: 0x0a, seq: 0x10 } as const;
export const OPERATION = {
  kind: 0x08,
  key: 0x12,
  value: 0x1a,
  condition: 0x22,
  returnPrevious: 0x28,
  delta: 0x31,
  maxBytes: 0x38,
  expiresAtMs: 0x40,
  context: 0x4a,
  ttlMs: 0x50,
  keepsExpiry: 0x58,
  isLock: 0x68,
  lease: 0x70,
} as const;
export const DOT = { origin: 0x0a, seq: 0x10 } as const;
export const CONDITION = { absent: 0x08, present: 0x10, revision: 0x18, value: 0x22 } as const;

/** Operation names, indexed by their OperationKind in command.proto. */
export const OPERATION_KINDS = ['put', 'delete', 'increment', 'append', null, 'get', null, 'renew'] as const;
/** The kinds of leases, indexed by their LeaseKind in command.proto. */
export const LEASE_KINDS = [undefined, 'queued', 'registered'] as const;
/** The OperationKind of a put with an expiry. */
export const EXPIRING_PUT = 4;
/** The first bytes of a command above feature level 0: an operation of the kind LEVEL, up to the one byte of its level. */
export const LEVEL_PREFIX = [COMMAND.operations, 4, OPERATION.kind, 6, 0x60] as const;

/** Bytes of calls that are encoded or decoded between two progress reports: a few milliseconds. */
export const PROGRESS_BYTES = 64 * 1024;
/** The arguments or keys of one request between two progress reports: about a millisecond. */
export const PROGRESS_ARGUMENTS = 8192;
