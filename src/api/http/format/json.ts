import { Buffer, isUtf8 } from 'node:buffer';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';

/**
 * The deepest JSON nesting that is accepted. A million open brackets would block JSON.parse for a quarter of a second.
 */
const DEPTH_MAX = 32;
/**
 * The most JSON values in one body: enough for the three full lists of a `/txn`, with eight members per element.
 * JSON.parse takes up to half a microsecond and 100 bytes of heap for each value.
 */
const VALUES_MAX = 25 * LIMITS.batchOperations;
/** The most members in one JSON object; wide objects are the slowest case of JSON.parse. */
const MEMBERS_MAX = LIMITS.batchOperations;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const ESCAPED_SURROGATE = /\\ud[89a-f]/i;
const LONE_SURROGATE = /\p{Surrogate}/u;

/** A parsed JSON object. Only own members are read, so `__proto__` is an ordinary name. */
export type JsonObject = Readonly<Record<string, unknown>>;

/** Parses a body that must be a JSON object. Throws malformed_json, too_many_operations or bad_request. */
export function parseJsonObject(body: Buffer | null): JsonObject {
  if (body === null || body.length === 0) throw new KvorumError('malformed_json', 'The body is empty');
  if (!isUtf8(body)) throw new KvorumError('malformed_json', 'The body is not valid UTF-8');
  checkShape(body);
  const text = body.toString('utf8');
  const parsed = parse(text);
  if (!isJsonObject(parsed)) throw new KvorumError('bad_request', 'The body must be a JSON object');
  if (ESCAPED_SURROGATE.test(text) && hasLoneSurrogate(parsed)) {
    throw new KvorumError('malformed_json', 'A string holds half of a surrogate pair, which has no UTF-8 form');
  }
  return parsed;
}

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Returns an own member of the object, never an inherited one. */
export function member(object: JsonObject, name: string): unknown {
  return Object.hasOwn(object, name) ? object[name] : undefined;
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new KvorumError('malformed_json', (error as SyntaxError).message);
  }
}

/** Searches a parsed value for unpaired surrogates. DEPTH_MAX bounds the recursion. */
function hasLoneSurrogate(value: unknown): boolean {
  if (typeof value === 'string') return LONE_SURROGATE.test(value);
  if (Array.isArray(value)) return value.some(hasLoneSurrogate);
  return (
    isJsonObject(value) && Object.keys(value).some((name) => hasLoneSurrogate(name) || hasLoneSurrogate(value[name]))
  );
}

/**
 * Refuses a body that is too deep or too wide before it is parsed, by counting brackets, commas and colons outside
 * strings.
 */
function checkShape(body: Buffer): void {
  /** The member count of each open bracket. */
  const open: number[] = [];
  let values = 0;
  let strings = 0;
  for (let at = 0; at < body.length; at++) {
    const byte = body[at];
    if (byte === QUOTE) {
      if (++strings > 2 * VALUES_MAX) return; // So many strings without commas are a syntax error, at which JSON.parse stops early.
      at = endOfString(body, at);
    } else if (byte === 0x3a) {
      const members = (open.pop() ?? 0) + 1;
      if (members > MEMBERS_MAX) throw tooWide(`an object of more than ${MEMBERS_MAX} members`);
      open.push(members);
    } else if (byte === 0x5d || byte === 0x7d) open.pop();
    else if (byte === 0x2c || byte === 0x5b || byte === 0x7b) {
      if (byte !== 0x2c && open.push(0) > DEPTH_MAX) {
        throw new KvorumError('malformed_json', `The body is nested deeper than ${DEPTH_MAX} levels`);
      }
      if (++values > VALUES_MAX) throw tooWide(`more than ${VALUES_MAX} JSON values`);
    }
  }
}

function tooWide(what: string): KvorumError {
  return new KvorumError('too_many_operations', `The body holds ${what}`);
}

/**
 * Returns the offset of a string's closing quote, or one beyond the body. A native search skips strings without escaped
 * quotes.
 */
function endOfString(body: Buffer, start: number): number {
  const quote = body.indexOf(QUOTE, start + 1);
  if (quote < 0) return body.length;
  if (body[quote - 1] !== BACKSLASH) return quote;
  let at = start + 1;
  while (at < body.length && body[at] !== QUOTE) at += body[at] === BACKSLASH ? 2 : 1;
  return at;
}

/** A long JSON response is moved off the heap in chunks of this many characters. */
const CHUNK_CHARS = 256 * 1024;

/** Collects JSON text. A long text goes into buffers, because 16 MiB of escaped values can exceed the heap. */
export class JsonWriter {
  readonly #pieces: Buffer[] = [];
  #text: string;

  constructor(head: string) {
    this.#text = head;
  }

  add(text: string): void {
    this.#text += text;
    if (this.#text.length < CHUNK_CHARS) return;
    this.#pieces.push(Buffer.from(this.#text));
    this.#text = '';
  }

  end(tail: string): string | Buffer {
    const text = this.#text + tail;
    return this.#pieces.length === 0 ? text : Buffer.concat([...this.#pieces, Buffer.from(text)]);
  }
}

/** Joins `head`, the elements as comma-separated JSON, and `tail`. */
export function jsonList<T>(
  head: string,
  elements: readonly T[],
  toJson: (element: T, at: number) => string,
  tail: string,
): string | Buffer {
  const out = new JsonWriter(head);
  for (const [at, element] of elements.entries()) out.add(at === 0 ? toJson(element, at) : `,${toJson(element, at)}`);
  return out.end(tail);
}
