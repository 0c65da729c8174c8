import {
  createRespScan,
  growSlots,
  RespStatus,
  scanRequest,
  shrinkSlots,
  skipRequest,
  type RespLimits as ScanLimits,
} from '../../../native-like/resp-scan/index.js';
import { assert, assertDefined } from '../../base/assert.js';
import { PROTOCOL_LIMITS, type RespLimits } from './limits.js';
import { QueryBuffer } from './query-buffer.js';
import { tooLarge, type Refusal } from './replies.js';
import type { Request } from './request.js';
import type { SlotRing } from './slots.js';

/** The slots that a connection keeps between requests: enough for 1024 arguments. */
const KEPT_SLOTS = 2048;

export type RequestLimits = Pick<RespLimits, 'arguments' | 'bulkBytes' | 'requestBytes'>;

/**
 * Finds the requests in a connection's input, and scans each byte once. A request that Redis could parse but that
 * exceeds a limit is discarded as it arrives, and ends with a refusal. Closing the connection instead would make client
 * libraries reconnect and send it again.
 */
export class RequestScanner {
  readonly scan = createRespScan();
  /** The reply that the current request gets in place of being run. */
  refusal: Refusal | null = null;
  readonly #query: QueryBuffer;
  readonly #limits: RequestLimits;
  /** The status of the current request, which stays until `consume`. */
  #status: RespStatus = RespStatus.INCOMPLETE;

  constructor(query: QueryBuffer, limits: RequestLimits) {
    this.#query = query;
    this.#limits = limits;
  }

  get status(): RespStatus {
    return this.#status;
  }

  /** The memory for the positions of many arguments. */
  get slotBytes(): number {
    const { slots } = this.scan;
    return slots.length > KEPT_SLOTS ? slots.byteLength : 0;
  }

  /** The received bytes of the current request; 0 if it is refused. */
  get receivedBytes(): number {
    if (this.refusal !== null) return 0;
    if (this.#status !== RespStatus.INCOMPLETE) return this.scan.requestBytes;
    return this.scan.argumentsLeft > 0 ? this.#query.length : 0;
  }

  /** Continues to scan the current request. `protocol` has the bounds beyond which the input is no request at all. */
  next(protocol: ScanLimits): RespStatus {
    if (this.#status === RespStatus.INCOMPLETE) this.#status = this.#advance(protocol);
    return this.#status;
  }

  #advance(protocol: ScanLimits): RespStatus {
    const { scan } = this;
    const query = this.#query;
    while (this.refusal === null) {
      const status = scanRequest(query.bytes, query.start, query.end, protocol, scan);
      if (status === RespStatus.REQUEST) this.refusal = this.#excessOfWhole();
      if (scan.argumentsLeft === 0) return status;
      this.refusal = this.#excess(scan.argumentsRead + scan.argumentsLeft, scan.bulkBytes, scan.at + scan.bulkBytes);
      if (this.refusal !== null) break;
      if (status === RespStatus.INCOMPLETE) return status;
      growSlots(scan);
    }
    const status = skipRequest(query.bytes, query.start, query.end, protocol, scan);
    if (status !== RespStatus.INCOMPLETE) return status;
    query.start += scan.requestBytes;
    this.#shrink();
    return status;
  }

  #excessOfWhole(): Refusal | null {
    const { argumentCount, requestBytes, slots } = this.scan;
    let longest = 0;
    if (requestBytes > this.#limits.bulkBytes) {
      for (let at = 0; at < 2 * argumentCount; at += 2) {
        longest = Math.max(longest, (slots[at + 1] as number) - (slots[at] as number));
      }
    }
    return this.#excess(argumentCount, longest, requestBytes);
  }

  #excess(count: number, argumentBytes: number, requestBytes: number): Refusal | null {
    const limits = this.#limits;
    if (count > limits.arguments) return tooLarge(`it has ${count} arguments, the limit is ${limits.arguments}`);
    if (argumentBytes > limits.bulkBytes) {
      const limit = `the limit is ${limits.bulkBytes}, and for a stored value the option limits.valueBytes`;
      return tooLarge(`an argument has ${argumentBytes} bytes, ${limit}`);
    }
    return requestBytes > limits.requestBytes ? tooLarge(`it has more than ${limits.requestBytes} bytes`) : null;
  }

  /** Points `request` at the scanned arguments. */
  read(request: Request): void {
    const { scan } = this;
    if (this.#status === RespStatus.INLINE) return request.setInline(scan.inline);
    request.buffer = this.#query.bytes;
    request.base = this.#query.start;
    request.slots = scan.slots;
    request.count = scan.argumentCount;
  }

  /** Removes the current request from the input. */
  consume(): void {
    this.#query.start += this.scan.requestBytes;
    this.#status = RespStatus.INCOMPLETE;
    if (this.refusal !== null || this.scan.slots.length > KEPT_SLOTS) this.#shrink();
    this.refusal = null;
  }

  #shrink(): void {
    this.#query.shrink();
    if (this.scan.slots.length > KEPT_SLOTS) shrinkSlots(this.scan);
  }
}

/** Points `request` at the one that a reply slot has kept. */
export function readKept(slots: SlotRing, slot: number, limits: RequestLimits, request: Request): void {
  const { head, start } = assertDefined(slots.request(slot), 'a pending slot keeps its request');
  const query = new QueryBuffer();
  query.append(head.subarray(start));
  const scanner = new RequestScanner(query, limits);
  const status = scanner.next({ ...PROTOCOL_LIMITS, lineBytesMax: query.length, authenticated: true });
  assert(status === RespStatus.REQUEST || status === RespStatus.INLINE, 'a kept request is whole');
  scanner.read(request);
}
