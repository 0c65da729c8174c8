import { splitInline } from './inline.js';
import { parseInteger } from './integer.js';
import { RespStatus, type RespLimits, type RespScan } from './types.js';

export { protocolErrorText, RESP_LIMITS, RespStatus, type RespLimits, type RespScan } from './types.js';

const LF = 0x0a;
const CR = 0x0d;
const DOLLAR = 0x24;
const STAR = 0x2a;
const ZERO = 0x30;

/** Initial slot count, enough for 32 arguments; the caller grows the slots for longer commands. */
const FIRST_SLOTS = 64;
/** Limits of Redis for callers that have not authenticated (CVE-2021-32675). */
const UNAUTHENTICATED_ARGUMENTS_MAX = 10;
const UNAUTHENTICATED_BULK_BYTES_MAX = 16_384;

export function createRespScan(): RespScan {
  return {
    slots: new Int32Array(FIRST_SLOTS),
    argumentCount: 0,
    requestBytes: 0,
    inline: [],
    unexpectedByte: 0,
    wantedBytes: 1,
    at: 0,
    searchedTo: 0,
    argumentsLeft: 0,
    argumentsRead: 0,
    bulkBytes: -1,
  };
}

/** Discards a partly scanned request, for a connection that restarts. A finished scan needs no reset. */
export function resetRespScan(out: RespScan): void {
  out.at = 0;
  out.searchedTo = 0;
  out.argumentsLeft = 0;
  out.argumentsRead = 0;
  out.bulkBytes = -1;
}

/** Doubles the slot array, keeping its contents; the response to NEED_MORE_SLOTS. */
export function growSlots(out: RespScan): void {
  const grown = new Int32Array(out.slots.length * 2);
  grown.set(out.slots);
  out.slots = grown;
}

/** Returns the slot array to its first size, and discards its contents. */
export function shrinkSlots(out: RespScan): void {
  out.slots = new Int32Array(FIRST_SLOTS);
}

/**
 * Scans the request that begins at `start` in bytes [start, end), exactly as redis-server 7.0 parses it.
 *
 * After INCOMPLETE or NEED_MORE_SLOTS the scan is resumable: call again with `start` at the request's first byte, which
 * may have moved to another buffer, since positions are relative to `start`. Each byte is examined a bounded number of
 * times, however the input is fragmented. Any other status consumes `out.requestBytes` bytes. After an error status the
 * stream cannot be parsed further: reply with `protocolErrorText` and close.
 */
export function scanRequest(
  buffer: Uint8Array,
  start: number,
  end: number,
  limits: RespLimits,
  out: RespScan,
): RespStatus {
  if (start >= end) {
    out.wantedBytes = 1;
    return RespStatus.INCOMPLETE;
  }
  if (buffer[start] !== STAR) return scanInline(buffer, start, end, limits, out);
  if (out.argumentsLeft === 0) {
    const status = scanCount(buffer, start, end, limits, out);
    if (status !== RespStatus.REQUEST) return status;
  }
  return scanArguments(buffer, start, end, limits, out);
}

/**
 * Continues an array request whose count `scanRequest` has read, without recording its arguments. Every status consumes
 * `out.requestBytes` bytes, also INCOMPLETE, so the request need not fit a buffer. REQUEST marks its end.
 */
export function skipRequest(
  buffer: Uint8Array,
  start: number,
  end: number,
  limits: RespLimits,
  out: RespScan,
): RespStatus {
  while (out.argumentsLeft > 0) {
    const status = out.bulkBytes < 0 ? scanLength(buffer, start, end, limits, out) : RespStatus.REQUEST;
    if (status === RespStatus.INCOMPLETE) return consume(out, out.at);
    if (status !== RespStatus.REQUEST) return status;
    const next = out.at + out.bulkBytes + 2;
    if (start + next > end) {
      const skipped = Math.min(out.bulkBytes, end - start - out.at);
      out.bulkBytes -= skipped;
      return consume(out, out.at + skipped);
    }
    out.argumentsLeft--;
    out.bulkBytes = -1;
    out.at = next;
    out.searchedTo = next;
  }
  return finish(out, RespStatus.REQUEST);
}

/** Makes the positions of an unfinished scan relative to the byte after the first `bytes`. */
function consume(out: RespScan, bytes: number): RespStatus {
  out.requestBytes = bytes;
  out.searchedTo = Math.max(0, out.searchedTo - bytes);
  out.at = 0;
  return RespStatus.INCOMPLETE;
}

/** Publishes the results of a finished or failed scan, and resets the state for the next request. */
function finish(out: RespScan, status: RespStatus): RespStatus {
  out.argumentCount = out.argumentsRead;
  out.requestBytes = out.at;
  resetRespScan(out);
  return status;
}

/** Scans the `*<count>` line. REQUEST means that the arguments follow. */
function scanCount(buffer: Uint8Array, start: number, end: number, limits: RespLimits, out: RespScan): RespStatus {
  let count = shortLength(buffer, start, end, out);
  if (count < 0) {
    const status = findLineEnd(buffer, start, end, limits, out, RespStatus.COUNT_LINE_TOO_BIG);
    if (status !== RespStatus.REQUEST) return status;
    count = parseInteger(buffer, start + out.at + 1, start + out.searchedTo);
    out.at = out.searchedTo + 2;
  }
  // The negated comparison also rejects NaN, which parseInteger returns for a non-integer.
  if (!(count <= limits.argumentsMax)) return finish(out, RespStatus.INVALID_COUNT);
  if (count > UNAUTHENTICATED_ARGUMENTS_MAX && !limits.authenticated) {
    return finish(out, RespStatus.UNAUTHENTICATED_COUNT);
  }
  if (count <= 0) return finish(out, RespStatus.EMPTY);
  out.argumentsLeft = count;
  out.searchedTo = out.at;
  return RespStatus.REQUEST;
}

function scanArguments(buffer: Uint8Array, start: number, end: number, limits: RespLimits, out: RespScan): RespStatus {
  while (out.argumentsLeft > 0) {
    if (out.bulkBytes < 0) {
      const status = scanLength(buffer, start, end, limits, out);
      if (status !== RespStatus.REQUEST) return status;
    }
    // Redis skips the two bytes behind the value without looking at them.
    const next = out.at + out.bulkBytes + 2;
    if (start + next > end) {
      out.wantedBytes = next;
      return RespStatus.INCOMPLETE;
    }
    const slot = out.argumentsRead * 2;
    if (slot >= out.slots.length) return RespStatus.NEED_MORE_SLOTS;
    out.slots[slot] = out.at;
    out.slots[slot + 1] = next - 2;
    out.argumentsRead++;
    out.argumentsLeft--;
    out.bulkBytes = -1;
    out.at = next;
    out.searchedTo = next;
  }
  return finish(out, RespStatus.REQUEST);
}

/** Scans a `$<length>` line. On REQUEST, `out.bulkBytes` is set and `out.at` is at the value's first byte. */
function scanLength(buffer: Uint8Array, start: number, end: number, limits: RespLimits, out: RespScan): RespStatus {
  const lineStart = start + out.at;
  const marked = lineStart < end && buffer[lineStart] === DOLLAR;
  let length = marked ? shortLength(buffer, start, end, out) : -1;
  if (length < 0) {
    const status = findLineEnd(buffer, start, end, limits, out, RespStatus.LENGTH_LINE_TOO_BIG);
    if (status !== RespStatus.REQUEST) return status;
    if (!marked) {
      // Redis reports a missing `$` only once the whole line has arrived.
      out.unexpectedByte = buffer[lineStart] as number;
      return finish(out, RespStatus.EXPECTED_BULK);
    }
    length = parseInteger(buffer, lineStart + 1, start + out.searchedTo);
    out.at = out.searchedTo + 2;
  }
  if (!(length >= 0 && length <= limits.bulkBytesMax)) return finish(out, RespStatus.INVALID_LENGTH);
  if (length > UNAUTHENTICATED_BULK_BYTES_MAX && !limits.authenticated) {
    return finish(out, RespStatus.UNAUTHENTICATED_LENGTH);
  }
  if (out.at + length + 2 > limits.requestBytesMax) return finish(out, RespStatus.REQUEST_TOO_LARGE);
  out.bulkBytes = length;
  return RespStatus.REQUEST;
}

/**
 * Fast path for a complete count or length line of 1 to 9 digits without a leading zero: returns the number and moves
 * `out.at` past the line. Otherwise returns -1 and changes nothing, leaving errors to the slow path.
 */
function shortLength(buffer: Uint8Array, start: number, end: number, out: RespScan): number {
  const first = start + out.at + 1;
  const stop = Math.min(end - 1, first + 10);
  if (first >= stop) return -1;
  let value = (buffer[first] as number) - ZERO;
  if (value < 0 || value > 9) return -1;
  for (let at = first + 1; at < stop; at++) {
    const byte = buffer[at] as number;
    if (byte === CR) {
      out.at = at + 2 - start;
      return value;
    }
    const digit = byte - ZERO;
    if (digit < 0 || digit > 9 || value === 0) return -1;
    value = value * 10 + digit;
  }
  return -1;
}

/**
 * Searches for the CR that ends the line at `out.at`, resuming at `out.searchedTo`. Returns REQUEST once the CR and one
 * more byte are present, or `tooBig` for an overlong line. A NUL ends the search for good, like strchr in Redis, so
 * such a line can only become too long.
 */
function findLineEnd(
  buffer: Uint8Array,
  start: number,
  end: number,
  limits: RespLimits,
  out: RespScan,
  tooBig: RespStatus,
): RespStatus {
  let at = start + out.searchedTo;
  while (at < end && buffer[at] !== CR && buffer[at] !== 0) at++;
  out.searchedTo = at - start;
  const found = at < end && buffer[at] === CR;
  const searchedBytes = found ? out.searchedTo - out.at : end - start - out.at;
  if (searchedBytes > limits.lineBytesMax) return finish(out, tooBig);
  if (found && at + 1 < end) return RespStatus.REQUEST;
  out.wantedBytes = end - start + 1;
  return RespStatus.INCOMPLETE;
}

function scanInline(buffer: Uint8Array, start: number, end: number, limits: RespLimits, out: RespScan): RespStatus {
  let at = start + out.searchedTo;
  while (at < end && buffer[at] !== LF && buffer[at] !== 0) at++;
  out.searchedTo = at - start;
  const found = at < end && buffer[at] === LF;
  if ((found ? out.searchedTo : end - start) > limits.lineBytesMax) return finish(out, RespStatus.INLINE_TOO_BIG);
  if (!found) {
    out.wantedBytes = end - start + 1;
    return RespStatus.INCOMPLETE;
  }
  const lineEnd = at > start && buffer[at - 1] === CR ? at - 1 : at;
  const words = splitInline(buffer, start, lineEnd);
  out.at = at + 1 - start;
  if (words === null) return finish(out, RespStatus.UNBALANCED_QUOTES);
  out.inline = words;
  return finish(out, words.length === 0 ? RespStatus.EMPTY : RespStatus.INLINE);
}

export { splitInline };
