export const RespStatus = {
  /** The request is incomplete; the buffer must reach at least to `start + out.wantedBytes`. */
  INCOMPLETE: 0,
  /** A complete array of bulk strings, whose positions are in `out.slots`. */
  REQUEST: 1,
  /** An inline command: `out.inline` has the arguments. */
  INLINE: 2,
  /** An empty line, `*0` or a negative count, which is skipped without a reply. */
  EMPTY: 3,
  /** The slot array is full: call `growSlots(out)` and scan again. */
  NEED_MORE_SLOTS: 4,
  INVALID_COUNT: 5,
  INVALID_LENGTH: 6,
  /** `out.unexpectedByte` stands where a `$` should be. */
  EXPECTED_BULK: 7,
  COUNT_LINE_TOO_BIG: 8,
  LENGTH_LINE_TOO_BIG: 9,
  INLINE_TOO_BIG: 10,
  UNBALANCED_QUOTES: 11,
  UNAUTHENTICATED_COUNT: 12,
  UNAUTHENTICATED_LENGTH: 13,
  /**
   * The request's values together pass `requestBytesMax`. Redis has no such reply: its query buffer limit just closes.
   */
  REQUEST_TOO_LARGE: 14,
} as const;
export type RespStatus = (typeof RespStatus)[keyof typeof RespStatus];

export interface RespLimits {
  /** Maximum number of arguments in one request; at most 2^31 - 1. */
  readonly argumentsMax: number;
  /** Maximum size of one argument (proto-max-bulk-len in Redis). */
  readonly bulkBytesMax: number;
  /**
   * Maximum length of an inline command, count line or length line (PROTO_INLINE_MAX_SIZE). Must be at least 10, since
   * the fast path reads up to nine digits without checking it.
   */
  readonly lineBytesMax: number;
  /** Maximum size of an array request, headers included; below 2^31. Checked whenever a length is announced. */
  readonly requestBytesMax: number;
  /** Whether the client has authenticated. Before that, Redis allows 10 arguments of 16,384 bytes. */
  readonly authenticated: boolean;
}

/** The defaults of redis-server 7.0, except for 2^20 arguments and 1 GiB per request (its query buffer limit). */
export const RESP_LIMITS: RespLimits = {
  argumentsMax: 1024 * 1024,
  bulkBytesMax: 512 * 1024 * 1024,
  lineBytesMax: 64 * 1024,
  requestBytesMax: 1024 * 1024 * 1024,
  authenticated: true,
};

/** Results of the last scan and state of the one under way. One per connection, from `createRespScan`. */
export interface RespScan {
  /** Argument positions of a REQUEST: argument i is bytes [start + slots[2i], start + slots[2i + 1]). */
  slots: Int32Array;
  /** Number of arguments of a REQUEST. */
  argumentCount: number;
  /** Bytes consumed by a finished scan; the next request begins at `start + requestBytes`. */
  requestBytes: number;
  /** Unescaped copies of the arguments of an INLINE command. */
  inline: readonly Uint8Array[];
  /** The byte found instead of `$`, for EXPECTED_BULK. */
  unexpectedByte: number;
  /** For INCOMPLETE, the number of bytes from `start` that must be present before a rescan can progress. */
  wantedBytes: number;

  /** The state of an unfinished scan, like the fields below: offset from `start` of the line or value being read. */
  at: number;
  /** How far the line at `at` has been searched for its end. */
  searchedTo: number;
  /** Number of arguments still to read; 0 until the count line is parsed. */
  argumentsLeft: number;
  argumentsRead: number;
  /** Length of the value at `at`; -1 while its length line has not been read. */
  bulkBytes: number;
}

const ERROR_TEXTS: ReadonlyMap<RespStatus, string> = new Map([
  [RespStatus.INVALID_COUNT, 'invalid multibulk length'],
  [RespStatus.INVALID_LENGTH, 'invalid bulk length'],
  [RespStatus.COUNT_LINE_TOO_BIG, 'too big mbulk count string'],
  [RespStatus.LENGTH_LINE_TOO_BIG, 'too big bulk count string'],
  [RespStatus.INLINE_TOO_BIG, 'too big inline request'],
  [RespStatus.UNBALANCED_QUOTES, 'unbalanced quotes in request'],
  [RespStatus.UNAUTHENTICATED_COUNT, 'unauthenticated multibulk length'],
  [RespStatus.UNAUTHENTICATED_LENGTH, 'unauthenticated bulk length'],
  [RespStatus.REQUEST_TOO_LARGE, 'too big request'],
]);

/** The error reply of redis-server 7.0 without `-` and line end (one char per byte); undefined when not an error. */
export function protocolErrorText(status: RespStatus, unexpectedByte: number): string | undefined {
  if (status === RespStatus.EXPECTED_BULK) {
    // A reply is one line: Redis puts a space where a line end would be.
    const lineEnd = unexpectedByte === 0x0d || unexpectedByte === 0x0a;
    const got = lineEnd ? ' ' : String.fromCharCode(unexpectedByte);
    return `ERR Protocol error: expected '$', got '${got}'`;
  }
  const text = ERROR_TEXTS.get(status);
  return text === undefined ? undefined : `ERR Protocol error: ${text}`;
}
