/**
 * The results of one entry's commands on the wire. Each is a varint length and a list of replies (commands/reply-codec.ts):
 *
 *   put      0 | revision | created
 *   result   1 | encoded result (state-machine/result-codec.ts) | position in RESULT_ERRORS | duplicate | replies or null
 *   failure  2 | detail
 *   closed   3
 */
import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { decodeReplies, encodeReplies } from '../../../commands/reply-codec.js';
import type { Reply } from '../../../commands/types.js';
import { ByteReader } from '../../../kv/byte-reader.js';
import { ByteWriter } from '../../../kv/byte-writer.js';
import { DecodeError } from '../../../kv/decode-error.js';
import type { CommandResult, ResultSink } from '../../../kv/types.js';
import { decodeResult, encodeResult } from '../../../state-machine/result-codec.js';
import { closedGroup } from '../common/reads.js';

const KIND = { put: 0, result: 1, failure: 2, closed: 3 } as const;
const RESULT_ERRORS: readonly CommandResult['error'][] = [
  null,
  'stale_seq',
  'session_evicted',
  'session_conflict',
  'session_rewound',
];
/** The results of an entry must fit one frame, beside other messages. */
const BYTES_MAX = LIMITS.frameBytes / 2;

export const NO_RESULTS = new Uint8Array(0);

export type EntryResult =
  | { readonly kind: 'put'; readonly created: boolean; readonly revision: Revision }
  | { readonly kind: 'result'; readonly result: CommandResult }
  | { readonly kind: 'error'; readonly error: KvorumError };

/** Encodes each result as it is reported, since it may refer to memory that the next command reuses. */
export class ResultEncoder implements ResultSink {
  readonly #all = new ByteWriter();
  readonly #one = new ByteWriter();

  /** The encoded results; NO_RESULTS if they are too large. */
  take(): Uint8Array {
    return this.#all.at > BYTES_MAX ? NO_RESULTS : this.#all.take();
  }

  onPut(_position: number, created: boolean, revision: Revision): void {
    this.#add([KIND.put, revision, Number(created)]);
  }

  onResult(_position: number, result: CommandResult): void {
    const { duplicate, error, replies = null } = result;
    this.#add([KIND.result, encodeResult(result), RESULT_ERRORS.indexOf(error), Number(duplicate), replies]);
  }

  onFailed(_position: number, { message }: KvorumError): void {
    this.#add([KIND.failure, { status: message }]);
  }

  onClosed(): void {
    this.#add([KIND.closed]);
  }

  #add(fields: readonly Reply[]): void {
    if (this.#all.at > BYTES_MAX) return;
    const bytes = encodeReplies(fields, this.#one);
    this.#all.varint(bytes.length);
    this.#all.bytes(bytes, 0, bytes.length);
  }
}

/** Decodes the results of an entry; there are none if `bytes` are malformed. */
export function decodeResults(bytes: Uint8Array): readonly EntryResult[] {
  const reader = new ByteReader(bytes);
  const results: EntryResult[] = [];
  try {
    while (!reader.done) results.push(resultOf(decodeReplies(bytes.subarray(reader.take(reader.varint()), reader.at))));
  } catch (error) {
    if (error instanceof DecodeError) return [];
    throw error;
  }
  return results;
}

function resultOf([kind, first, second, third, replies]: readonly Reply[]): EntryResult {
  if (kind === KIND.closed) return { kind: 'error', error: closedGroup() };
  if (kind === KIND.put && typeof first === 'number') {
    return { kind: 'put', revision: first as Revision, created: second === 1 };
  }
  if (kind === KIND.failure && typeof first === 'object' && first !== null && 'status' in first) {
    return { kind: 'error', error: new KvorumError('internal', first.status) };
  }
  const error = typeof second === 'number' ? RESULT_ERRORS[second] : undefined;
  if (kind !== KIND.result || !(first instanceof Uint8Array) || error === undefined) {
    throw new DecodeError('an unknown kind of result');
  }
  const result = { ...decodeResult(first), error, duplicate: third === 1 };
  return { kind: 'result', result: Array.isArray(replies) ? { ...result, replies } : result };
}
