import { KvorumError } from '../../base/errors/error.js';
import { isExact, numberOf, parseExactly, timesOf, withExactTimes, type Exact } from './exact.js';
import type { Operation, OperationKind, Outcome, Value, Version } from './operation.js';
import { printable } from './quote.js';

/** Limit on the operations of a history: as many as fit in one process's memory, and more than any run records. */
const OPERATIONS_MAX = 10_000_000;
/** Limit on the characters of input quoted in an error message. */
const SHOWN_CHARS_MAX = 60;
const ARRAY = "a JSON array begins here; a history has one object per line (convert with jq -c '.[]')";
const KINDS: readonly OperationKind[] = ['put', 'get', 'append', 'delete', 'cas'];

/** Parses NDJSON histories (docs/check.md). Timestamps are never rounded, because equal times count as overlapping. */
export class HistoryReader {
  readonly #name: string;
  readonly #kinds: readonly OperationKind[];
  readonly #readsVersions: boolean;
  #operations: Operation[] = [];
  #hasLongTimes = false;
  #line = 0;

  /**
   * `name` labels the input in errors, and `kinds` lists the allowed operations. The fields `session` and `version` are
   * read only with `readsVersions`, because other tools use these names differently.
   */
  constructor(name: string, kinds: readonly OperationKind[] = KINDS, readsVersions = false) {
    this.#name = name;
    this.#kinds = kinds;
    this.#readsVersions = readsVersions;
  }

  /** Parses the next line, given without its terminator, and skips blank lines. Throws `history_invalid`. */
  line(text: string): void {
    this.#line++;
    if (text.trim() === '') return;
    if (this.#operations.length === OPERATIONS_MAX) this.#fail(`more than ${OPERATIONS_MAX} operations`);
    let parsed: unknown;
    try {
      parsed = parseExactly(text);
    } catch (cause) {
      if (/^\s*\[/.test(text)) this.#fail(ARRAY);
      if (/^\s*```/.test(text)) this.#fail('a Markdown code fence; remove it and the closing fence');
      this.#fail(`${shown(text)} is not JSON (${cause instanceof Error ? cause.message : String(cause)})`);
    }
    if (Array.isArray(parsed) && parsed.length > 0) this.#fail(ARRAY);
    if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) {
      this.#fail(`${shown(text)} is not an object; each line must be one, such as {"client":1,"op":"get","key":"x",…}`);
    }
    this.#operations.push(this.#operation(parsed as Record<string, unknown>));
  }

  /** Returns the operations after verifying that no client has two in flight at once. */
  end(): Operation[] {
    if (this.#hasLongTimes) this.#useExactTimes();
    const overlap = findOverlap(this.#operations);
    if (overlap !== null) {
      const { after, before } = overlap;
      this.#line = after.line ?? 0;
      this.#fail(
        `client ${JSON.stringify(after.client)} calls at ${timesOf(after)[0]}, before its operation of line ${before.line} ` +
          `returned at ${timesOf(before)[1]}; a client runs one operation at a time, so concurrent operations need different client names`,
      );
    }
    return this.#operations;
  }

  /** Re-encodes timestamps that exceed the precision of a double, so that they compare exactly. */
  #useExactTimes(): void {
    this.#operations = withExactTimes(this.#operations);
    const turned = this.#operations.find(({ call, return: end }) => end !== null && end < call);
    if (turned === undefined) return;
    const [call, end] = timesOf(turned);
    this.#line = turned.line ?? 0;
    this.#fail(`"return" ${end} lies before "call" ${call}`);
  }

  #operation(record: Record<string, unknown>): Operation {
    const kinds = this.#kinds;
    const isKind = (value: unknown): value is OperationKind => kinds.includes(value as OperationKind);
    const kind = this.#member(record, 'op', isKind, kinds.join(', '), inLowerCase);
    const client = idOf(this.#member(record, 'client', isClient, 'a string or a number'));
    const key = this.#member(record, 'key', isString, 'a string');
    const from = this.#member(record, 'call', isLongNumber, 'a number', numberIn);
    const to = this.#member(record, 'return', isTimeOrNull, 'a number, or null when it never returned', numberIn);
    const ok = this.#member(record, 'ok', isBooleanOrNull, 'true, false, or null when the outcome is unknown', truthIn);
    const call = doubleOf(from);
    const end = to === null ? null : doubleOf(to);
    if (end !== null && end < call) this.#fail(`"return" ${end} lies before "call" ${call}`);
    const isLong = isExact(from) || isExact(to);
    this.#hasLongTimes ||= isLong;
    const outcome = this.#outcome(record, kind, ok, end);
    return {
      client,
      kind,
      key,
      value: this.#value(record, kind, outcome),
      ...(kind === 'cas' ? { expected: this.#member(record, 'expected', isValue, 'a string or null') } : {}),
      ...(kind === 'delete' ? this.#optional(record, 'existed', isBoolean, 'true, false or null') : {}),
      ...(this.#readsVersions ? this.#sessionAndVersion(record, kind === 'get' && outcome !== 'ok') : {}),
      call,
      return: end,
      outcome,
      ...(isLong ? { times: [textOf(from), to === null ? null : textOf(to)] as const } : {}),
      line: this.#line,
    };
  }

  #outcome(record: Record<string, unknown>, kind: OperationKind, ok: boolean | null, end: number | null): Outcome {
    const refused = record['refused'] ?? false;
    if (typeof refused !== 'boolean') this.#refuse('refused', refused, 'true or false');
    if (refused && ok !== false) this.#fail('"refused": true needs "ok": false');
    if (ok === false) return kind === 'cas' && !refused ? 'mismatch' : 'failed';
    return ok === null || end === null ? 'unknown' : 'ok';
  }

  #value(record: Record<string, unknown>, kind: OperationKind, outcome: Outcome): Value {
    if (kind === 'delete') return null;
    if (kind === 'get' && outcome !== 'ok') return null; // The value of an unanswered read is meaningless.
    if (kind === 'get' || kind === 'cas') {
      return this.#member(record, 'value', isValue, 'a string, or null for an absent key');
    }
    return this.#member(record, 'value', isString, 'a string');
  }

  #sessionAndVersion(record: Record<string, unknown>, isUnanswered: boolean): Pick<Operation, 'session' | 'version'> {
    const { session } = this.#optional(record, 'session', isClient, 'a string or a number');
    const allowed = 'a counter and a replica, like [7,"n1"]';
    const { version } = isUnanswered ? {} : this.#optional(record, 'version', isVersion, allowed);
    return {
      ...(session === undefined ? {} : { session: idOf(session) }),
      ...(version === undefined ? {} : { version: [counterOf(version[0]), idOf(version[1])] as const }),
    };
  }

  #optional<N extends string, T>(
    record: Record<string, unknown>,
    name: N,
    isAllowed: (value: unknown) => value is T,
    allowed: string,
  ): { readonly [name in N]?: T } {
    const value = Object.hasOwn(record, name) ? (record[name] ?? undefined) : undefined;
    if (value === undefined) return {};
    if (!isAllowed(value)) this.#refuse(name, value, allowed);
    return { [name]: value } as { readonly [name in N]?: T };
  }

  #member<T>(
    record: Record<string, unknown>,
    name: string,
    isAllowed: (value: unknown) => value is T,
    allowed: string,
    /** Coerces a string to the field's type, because spreadsheets and scripts often quote every value. */
    meaning: (text: string) => unknown = (text) => text,
  ): T {
    const given = Object.hasOwn(record, name) ? record[name] : undefined;
    if (given === undefined) this.#fail(`"${name}" is missing; it is ${allowed}`);
    const value = isString(given) ? meaning(given) : given;
    if (!isAllowed(value)) this.#refuse(name, given, allowed);
    return value;
  }

  #refuse(name: string, value: unknown, allowed: string): never {
    const text = JSON.stringify(value).replaceAll(/\{"exactNumber":"([^"]+)"\}/g, '$1');
    this.#fail(`"${name}" is ${shown(text)}; allowed: ${allowed}`);
  }

  #fail(message: string): never {
    throw new KvorumError('history_invalid', printable(`${this.#name}:${this.#line}: ${message}`), {
      extra: { line: this.#line },
    });
  }
}

/** Formats an operation as an NDJSON line that HistoryReader accepts. A pending operation has a null return time. */
export function formatOperation(operation: Operation): string {
  const { client, existed, expected, key, kind, outcome, session, value, version } = operation;
  const [call, end] = timesOf(operation);
  const members: readonly (readonly [name: string, text: string] | null)[] = [
    ['client', JSON.stringify(client)],
    session === undefined ? null : ['session', JSON.stringify(session)],
    ['op', JSON.stringify(kind)],
    ['key', JSON.stringify(key)],
    ['value', JSON.stringify(value)],
    kind === 'cas' ? ['expected', JSON.stringify(expected ?? null)] : null,
    existed === undefined ? null : ['existed', String(existed)],
    version === undefined ? null : ['version', versionText(version)],
    ['call', call],
    ['return', end ?? 'null'],
    ['ok', outcome === 'unknown' ? 'null' : String(outcome === 'ok')],
    kind === 'cas' && outcome === 'failed' ? ['refused', 'true'] : null,
  ];
  return `{${members.flatMap((member) => (member === null ? [] : [`"${member[0]}":${member[1]}`])).join(',')}}`;
}

export function versionText([counter, id]: Version): string {
  return `[${counter},${JSON.stringify(id)}]`;
}

interface Overlap {
  readonly before: Operation;
  readonly after: Operation;
}

/**
 * Finds two overlapping operations of one client, or returns null. A client may continue after a timeout: the
 * unanswered operation stays open until the end of the history, not just until the client's next call.
 */
function findOverlap(operations: readonly Operation[]): Overlap | null {
  const busy = new Map<string | number, Operation>();
  for (const after of inOrderOfCall(operations)) {
    const before = busy.get(after.client);
    if (before !== undefined && before.return !== null && after.call < before.return) return { before, after };
    busy.set(after.client, after);
  }
  return null;
}

function inOrderOfCall(operations: readonly Operation[]): readonly Operation[] {
  const isSorted = operations.every((each, at) => at === 0 || (operations[at - 1]?.call ?? 0) <= each.call);
  return isSorted ? operations : operations.toSorted((a, b) => a.call - b.call || (a.return ?? 0) - (b.return ?? 0));
}

function isString(value: unknown): value is string {
  return typeof value === 'string';
}

type Long = number | Exact;

function isLongNumber(value: unknown): value is Long {
  return Number.isFinite(value) || isExact(value);
}

function isTimeOrNull(value: unknown): value is Long | null {
  return value === null || isLongNumber(value);
}

function doubleOf(value: Long): number {
  return typeof value === 'number' ? value : Number(value.exactNumber);
}

function textOf(value: Long): string {
  return typeof value === 'number' ? String(value) : value.exactNumber;
}

/** Identifiers are only compared for equality, so a number that a double would round is kept as text. */
function idOf(value: string | Long): string | number {
  return isExact(value) ? value.exactNumber : value;
}

function counterOf(value: Long): number | bigint {
  return isExact(value) ? BigInt(value.exactNumber) : value;
}

function inLowerCase(text: string): string {
  return text.trim().toLowerCase();
}

function numberIn(text: string): unknown {
  return text === 'null' ? null : (numberOf(text) ?? text);
}

function truthIn(text: string): unknown {
  const word = inLowerCase(text);
  return word === 'null' ? null : word === 'true' || word === 'false' ? word === 'true' : text;
}

function isBoolean(value: unknown): value is boolean {
  return typeof value === 'boolean';
}

function isVersion(value: unknown): value is readonly [Long, string | Long] {
  return Array.isArray(value) && value.length === 2 && isCounter(value[0]) && isClient(value[1]);
}

function isCounter(value: unknown): value is Long {
  return isExact(value) ? /^-?\d+$/.test(value.exactNumber) : Number.isFinite(value);
}

function isBooleanOrNull(value: unknown): value is boolean | null {
  return value === null || isBoolean(value);
}

function isClient(value: unknown): value is string | Long {
  return isString(value) || isLongNumber(value);
}

function isValue(value: unknown): value is Value {
  return value === null || isString(value);
}

function shown(text: string): string {
  return text.length <= SHOWN_CHARS_MAX ? text : `${text.slice(0, SHOWN_CHARS_MAX)}…`;
}
