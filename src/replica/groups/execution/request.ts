/**
 * A request is a batch that the leader executes instead of appending it (command.proto, Request). It never enters the
 * log: the leader appends the effects of its commands.
 */
import { varintSize, writeVarint } from '../../../../native-like/bytes/index.js';
import type { Author } from '../../../base/author.js';
import { AuthorReader } from '../../../kv/batch-authors.js';
import { BatchReader } from '../../../kv/batch-reader.js';
import { hasTime, TIME_BYTES } from '../../../kv/batch-time.js';
import { ByteReader } from '../../../kv/byte-reader.js';
import { countCalls, readLevel, type DecodedCommand } from '../../../kv/command-decoder.js';
import { BATCH, COMMAND, OPERATION, OPERATION_KINDS, REQUEST } from '../../../kv/command-fields.js';
import { DecodeError } from '../../../kv/decode-error.js';
import { ADMISSION_LEVEL, LEASES_LEVEL } from '../../../kv/feature-level.js';
import type { CallRequest, Calls } from '../../../kv/types.js';

/** A command that was not decoded, because its arguments would not fit the heap. */
export interface OversizedCommand {
  readonly level: number;
  readonly callCount: number;
}

export interface RequestCommand {
  readonly command: DecodedCommand | OversizedCommand;
  /** The position of the encoded command in the request's `source`. */
  readonly start: number;
  readonly end: number;
  /** True if the proposer serves a read between this command and the next one. */
  readonly precedesRead: boolean;
  readonly author: Author | undefined;
}

export interface ExecutionRequest {
  /** Identifies one attempt to propose the batch. */
  readonly ticket: number;
  readonly source: Uint8Array;
  /** The commands that have not taken effect in an earlier attempt. */
  readonly commands: readonly RequestCommand[];
}

const OMITTED = new Uint8Array(0);

/** True if only the leader may run these calls. */
export function needsLeader(calls: Calls | undefined): calls is Calls {
  if ((calls?.level ?? 0) < ADMISSION_LEVEL) return false;
  // A logged SCRIPT LOAD or SCRIPT FLUSH changes no key, but the script cache of every member.
  return calls?.list.length !== 1 || calls.list[0]?.name !== 'script';
}

export function isScriptRequest({ script }: CallRequest): boolean {
  return script !== undefined;
}

/** Omits repeated sources and those in `sent`: a batch carries each source once, so the leader never misses one. */
export function withoutSentSources(calls: Calls, sent: ReadonlySet<string>): Calls {
  if (!calls.list.some(isScriptRequest)) return calls;
  let added: Set<string> | undefined;
  const list = calls.list.map((call) => {
    const { name, script } = call;
    if (script === undefined) return call;
    if (!sent.has(script.sha) && added?.has(script.sha) !== true) {
      (added ??= new Set()).add(script.sha);
      return call;
    }
    const args = call.args.slice();
    args[0] = OMITTED;
    return call.noTouch || call.wantsFootprint ? { ...call, args } : { name, args, script };
  });
  return { ...calls, list };
}

/** Undoes `withoutSentSources` in decoded calls, and adds their new sources to `sources`. */
export function restoreSources(calls: Calls | undefined, sources: Map<string, Uint8Array>): void {
  for (const { args, script } of calls?.list ?? []) {
    if (script === undefined) continue;
    const source = sources.get(script.sha);
    if (source === undefined) sources.set(script.sha, args[0] ?? OMITTED);
    else (args as Uint8Array[])[0] = source;
  }
}

export function isRequest(payload: Uint8Array): boolean {
  return payload[0] === BATCH.request;
}

/** True for a well-formed batch that only renews leases. Such a batch is never compressed, and has one command. */
export function isRenewalBatch(payload: Uint8Array): boolean {
  const start = hasTime(payload) ? TIME_BYTES : 0;
  if (payload[start] !== BATCH.commands) return false;
  const reader = new ByteReader(payload, start + 1);
  if (reader.varint() !== payload.length - reader.at || readLevel(reader) < LEASES_LEVEL) return false;
  if (reader.done || reader.varint() !== COMMAND.operations) return false;
  reader.varint();
  return reader.varint() === OPERATION.kind && OPERATION_KINDS[reader.varint()] === 'renew';
}

/**
 * Wraps a batch as a request, whose first `skipped` commands have taken effect already. `readsAt` has the batch positions
 * of its interleaved reads.
 */
export function encodeRequest(
  ticket: number,
  skipped: number,
  batch: Uint8Array,
  readsAt: readonly number[] = [],
): Uint8Array {
  let fieldBytes = 2 + varintSize(ticket) + varintSize(skipped);
  for (const position of readsAt) fieldBytes += 1 + varintSize(position);
  const payload = new Uint8Array(1 + varintSize(fieldBytes) + fieldBytes + batch.length);
  let at = 0;
  const write = (tag: number, value: number): void => {
    payload[at] = tag;
    at = writeVarint(payload, at + 1, value);
  };
  write(BATCH.request, fieldBytes);
  write(REQUEST.ticket, ticket);
  write(REQUEST.skipped, skipped);
  for (const position of readsAt) write(REQUEST.readsAt, position);
  payload.set(batch, at);
  return payload;
}

/**
 * Decodes a request and restores its omitted sources. Returns null if it is malformed. A command whose calls have more
 * than `fieldsMax` names and arguments stays undecoded.
 */
export function decodeRequest(
  payload: Uint8Array,
  fieldsMax = Infinity,
  onProgress?: () => void,
): ExecutionRequest | null {
  try {
    const outer = new ByteReader(payload, 1);
    const head = new ByteReader(payload, outer.take(outer.varint()), outer.at);
    let ticket = 0;
    let skipped = 0;
    const readsAt = new Set<number>();
    while (!head.done) {
      const tag = head.varint();
      if (tag === REQUEST.ticket) ticket = head.varint();
      else if (tag === REQUEST.skipped) skipped = head.varint();
      else if (tag === REQUEST.readsAt) readsAt.add(head.varint());
      else head.skip(tag);
    }
    // A plain Uint8Array makes the views of the arguments several times faster than a Buffer does.
    const reader = new BatchReader(
      new Uint8Array(payload.buffer, payload.byteOffset + outer.at, payload.length - outer.at),
    );
    const commands = readCommands(reader, readsAt, fieldsMax, onProgress).slice(skipped);
    return commands.length === 0 ? null : { ticket, source: reader.source, commands };
  } catch (error) {
    if (error instanceof DecodeError) return null;
    throw error;
  }
}

function readCommands(
  reader: BatchReader,
  readsAt: ReadonlySet<number>,
  fieldsMax: number,
  onProgress?: () => void,
): RequestCommand[] {
  const commands: RequestCommand[] = [];
  const sources = new Map<string, Uint8Array>();
  const authors = new AuthorReader(reader.source);
  let hasOversized = false;
  while (reader.next() !== 'end') {
    const { commandEnd: end, commandStart: start } = reader;
    const precedesRead = readsAt.size > 0 && readsAt.has(commands.length + 1);
    const author = authors.next();
    // A field has at least two bytes. Later calls may lack a source that only an oversized command carries.
    const counts: ReturnType<typeof countCalls> | null =
      hasOversized || end - start > 2 * fieldsMax ? countCalls(reader.source, start, end) : null;
    hasOversized ||= counts !== null && counts.fields > fieldsMax;
    if (hasOversized && counts !== null && counts.calls > 0) {
      commands.push({ command: { level: reader.level(), callCount: counts.calls }, start, end, precedesRead, author });
      continue;
    }
    const command = reader.decode(onProgress);
    restoreSources(command.calls, sources);
    commands.push({ command, start, end, precedesRead, author });
  }
  return commands;
}
