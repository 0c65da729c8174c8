import { Buffer } from 'node:buffer';
import { partitionOf } from '../base/hash-slot.js';
import {
  historyText,
  isLabel,
  keyspaceOfEntry,
  parseLabel,
  parseScope,
  readEntries,
  TOKEN_MAC_BYTES,
  UNLISTED,
  type Label,
  type TokenEntry,
} from '../base/session-format.js';
import { performance } from '../base/timers.js';
import { toBytes, type Bytes } from './bytes.js';

/** The server's limit on tokens per request. */
const TOKENS_MAX = 64;
/** Maximum header length: proxies accept 8 KiB. Two tokens are always sent, so that a response can merge them. */
const HEADER_CHARACTERS_MAX = 8192;

/** The time at which the client received a token, and its source. */
interface Sighting {
  readonly atMs: number;
  /** The responding replica; null if unknown, or for several. */
  readonly replica: string | null;
}

interface Token extends Sighting {
  readonly text: string;
}

/** The highest revision, counter and position of each origin in one partition, each with the token that proves it. */
type Slot = Map<string, { readonly value: number; readonly token: Token }>;

/** The session in one history of one keyspace. */
interface Table {
  readonly keyspace: string;
  label: Label;
  /** The slots, keyed by partition. */
  slots: Map<number, Slot>;
}

/** The part of a session that goes with one request. */
export interface SentSession {
  readonly tokens: readonly Token[];
  readonly headers: Readonly<Record<string, string>>;
}

/** The session headers of an answer. */
export interface SessionAnswer {
  readonly session: string | null;
  /** Whether the token omits some of what the request carried or saw. */
  readonly isSessionDropped?: boolean;
  readonly servedBy: string | null;
}

/**
 * A client's session. It keeps the newest token per partition and sends each request those of its keys' partitions, so
 * neither concurrency nor many partitions lose information. Tokens that do not fit a header are reported by their age;
 * the replica then waits for all writes acknowledged by that time.
 */
export class SessionTokens {
  #tables: Table[] = [];
  /** Tokens that name no layout, or several, as joined ones do. They go with every request until a response has merged them. */
  readonly #loose = new Map<string, Token>();
  /** The last time that a replica could not put everything into a token. */
  #unlisted: Sighting | null = null;
  /** The token of a session that has seen nothing. */
  #empty: string | null = null;

  constructor(session: string | null) {
    const given = { atMs: performance.now(), replica: null };
    for (const text of (session ?? '').split(',').map((each) => each.trim())) {
      if (text === UNLISTED) this.#unlisted = given;
      else if (text !== '') this.#add({ ...given, text });
    }
  }

  /** The whole session for export to another client, at most one header long. Null if nothing was seen yet. */
  get header(): string | null {
    const { tokens, unlisted } = this.#select(undefined);
    const texts = [...tokens.map(({ text }) => text), ...(unlisted === null ? [] : [UNLISTED])];
    return texts.length === 0 ? this.#empty : texts.join(',');
  }

  /** The newest tokens that fit into a header, and the last sighting of all the rest. */
  #select(keys: readonly Bytes[] | undefined): {
    readonly tokens: readonly Token[];
    readonly unlisted: Sighting | null;
  } {
    const all = this.#tokensFor(keys).sort((one, other) => other.atMs - one.atMs);
    const tokens = all.slice(0, fittingCount(all));
    return { tokens, unlisted: all.slice(tokens.length).reduce<Sighting | null>(latest, this.#unlisted) };
  }

  /** Builds the session headers for a request on `keys`; undefined means any key. */
  forRequest(keys: readonly Bytes[] | undefined): SentSession {
    const { tokens, unlisted } = this.#select(keys);
    const preferences = this.#loose.size === 0 ? ['session-increment'] : [];
    if (unlisted !== null) {
      const at = unlisted.replica === null ? '' : `;at=${unlisted.replica}`;
      preferences.push(`session-unlisted=${Math.floor(performance.now() - unlisted.atMs)}${at}`);
    }
    const headers = {
      ...(tokens.length > 0 && { 'x-kvorum-session': tokens.map(({ text }) => text).join(',') }),
      ...(preferences.length > 0 && { prefer: preferences.join(', ') }),
    };
    return { tokens, headers };
  }

  #tokensFor(keys: readonly Bytes[] | undefined): Token[] {
    const tokens = new Map(this.#loose);
    for (const { label, slots } of this.#tables) {
      const isAll = keys === undefined || label.partitions === 1;
      const concerned = isAll ? slots.values() : keys.map((key) => slots.get(partitionOfKey(key, label)));
      for (const slot of concerned) for (const { token } of slot?.values() ?? []) tokens.set(token.text, token);
    }
    return [...tokens.values()];
  }

  /** Merges a response's token into the session. `problem` is the problem document of an error response. */
  received(sent: SentSession, answer: SessionAnswer, problem?: Readonly<Record<string, unknown>> | null): void {
    if (answer.session === null) return;
    const sighting = { atMs: performance.now(), replica: answer.servedBy };
    if (answer.isSessionDropped === true) this.#unlisted = latest(this.#unlisted, sighting);
    for (const { text } of sent.tokens) this.#loose.delete(text);
    if (problem?.['new_history'] !== undefined) this.#forgetHistory(sent, problem['keyspace'], problem['new_history']);
    this.#add({ ...sighting, text: answer.session });
  }

  /**
   * Drops the tokens of a keyspace's former history, which the caller learns of from its error. The session continues
   * in the new history and in other keyspaces.
   */
  #forgetHistory(sent: SentSession, keyspace: unknown, present: unknown): void {
    const texts = new Set(sent.tokens.map(({ text }) => text));
    const isLost = (table: Table): boolean =>
      table.keyspace === keyspace && historyText(table.label.history) !== present && holdsAny(table, texts);
    this.#tables = this.#tables.filter((table) => !isLost(table));
  }

  #add(token: Token): void {
    const entries = readEntries(Buffer.from(token.text, 'base64url').subarray(0, -TOKEN_MAC_BYTES));
    const placed = entries === null ? null : placeEntries(entries);
    if (placed === null) this.#loose.set(token.text, token);
    else if (placed.length === 0) this.#empty = token.text;
    for (const { entry, keyspace, label, partition } of placed ?? []) {
      const table = this.#tableFor(keyspace, label);
      // A late response from a parent partition applies to its children until they have responded themselves.
      const factor = table.label.partitions / label.partitions;
      for (let part = partition * factor; part < (partition + 1) * factor; part++) {
        const slot: Slot = table.slots.get(part) ?? new Map();
        table.slots.set(part, slot);
        for (const [name, value] of measuresOf(entry)) {
          if (value >= (slot.get(name)?.value ?? 0)) slot.set(name, { value, token });
        }
      }
    }
  }

  /** The table of the label's history, in at least the label's layout. */
  #tableFor(keyspace: string, label: Label): Table {
    const { cluster, created } = label.history;
    const isSame = ({ history }: Label): boolean =>
      history.created === created && (history.cluster ?? cluster) === (cluster ?? history.cluster);
    const table = this.#tables.find((each) => each.keyspace === keyspace && isSame(each.label));
    if (table === undefined) {
      const added = { keyspace, label, slots: new Map<number, Slot>() };
      this.#tables.push(added);
      return added;
    }
    const factor = label.partitions / table.label.partitions;
    if (factor > 1) table.slots = splitSlots(table.slots, factor);
    if (factor > 1 || (factor === 1 && cluster !== null)) table.label = label;
    return table;
  }

  forget(): void {
    this.#tables = [];
    this.#loose.clear();
    this.#unlisted = this.#empty = null;
  }
}

interface PlacedEntry {
  readonly keyspace: string;
  readonly label: Label;
  readonly partition: number;
  readonly entry: TokenEntry;
}

/** Assigns a token's entries to partitions. Returns null if an entry lacks a matching label. */
function placeEntries(entries: ReadonlyMap<string, TokenEntry>): readonly PlacedEntry[] | null {
  const labels = new Map<string, Label | null>();
  for (const name of entries.keys()) {
    // Two labels for one keyspace come from joined tokens, which only a replica can resolve.
    if (isLabel(name)) labels.set(keyspaceOfEntry(name), labels.has(keyspaceOfEntry(name)) ? null : parseLabel(name));
  }
  const placed: PlacedEntry[] = [];
  for (const [name, entry] of entries) {
    if (isLabel(name)) continue;
    const keyspace = keyspaceOfEntry(name);
    const label = labels.get(keyspace) ?? null;
    const { partition, partitions } = parseScope(name);
    if (label === null || (partitions === null ? label.isSplit : partitions !== label.partitions)) return null;
    placed.push({ keyspace, label, partition, entry });
  }
  return placed;
}

function measuresOf({ counter, dots = [], revision }: TokenEntry): readonly (readonly [string, number])[] {
  if (revision !== undefined) return [['revision', revision]];
  return [['counter', counter ?? 0], ...dots.map(({ origin, seq }) => [origin, seq] as const)];
}

/** Copies slots to child partitions, which start with their parent's revision and version vector. */
function splitSlots(slots: ReadonlyMap<number, Slot>, factor: number): Map<number, Slot> {
  const split = new Map<number, Slot>();
  for (const [partition, slot] of slots) {
    for (let part = 0; part < factor; part++) split.set(partition * factor + part, new Map(slot));
  }
  return split;
}

function holdsAny({ slots }: Table, texts: ReadonlySet<string>): boolean {
  return [...slots.values()].some((slot) => [...slot.values()].some(({ token }) => texts.has(token.text)));
}

function partitionOfKey(key: Bytes, { hashSeed, partitions }: Label): number {
  return partitionOf(Buffer.from(toBytes(key)).toString('latin1'), partitions, hashSeed);
}

/** The number of leading tokens that fit into one header. */
function fittingCount(tokens: readonly Token[]): number {
  let characters = 0;
  const beyond = tokens.findIndex(({ text }, at) => {
    characters += text.length + 1;
    return at >= TOKENS_MAX || (at >= 2 && characters > HEADER_CHARACTERS_MAX);
  });
  return beyond < 0 ? tokens.length : beyond;
}

/** Merges two sightings into one that covers both. */
function latest(one: Sighting | null, other: Sighting): Sighting {
  if (one === null) return other;
  return { atMs: Math.max(one.atMs, other.atMs), replica: one.replica === other.replica ? one.replica : null };
}
