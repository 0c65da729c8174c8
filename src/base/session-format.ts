import { Buffer } from 'node:buffer';
import { readVarint } from '../../native-like/bytes/index.js';
import { originId, revision, term, type Revision, type Term } from './brand.js';
import type { Dot } from './dot.js';
import { isError } from './errors/is-error.js';
import type { Layout } from './layout.js';

/**
 * The contents of a session token, as replicas and the client read them. Only replicas write and verify tokens
 * (src/replica/routing/session/token.ts):
 *
 *   version | key id | entries: [name, flags, revision?, counter?, epoch?, dots: [replica, writer id, seq]] | mac
 *
 * Numbers are varints, texts carry their length. An entry's name is one of:
 *
 *   orders                     a keyspace of one group
 *   orders/3, orders/3x8       partition 3 of the first layout, and of the 8 partitions after a split
 *   orders@<cluster>.<created>.[x]<partitions>[.<hash seed>]
 *                              a label without contents: the history and layout of the other entries of `orders`.
 */
export const TOKEN_VERSION = 1;
/** Length of the truncated HMAC-SHA-256: 128 bits are unguessable, and already a third of a small token. */
export const TOKEN_MAC_BYTES = 16;
/** A marker among the joined tokens of an exported session: the session has seen more than the tokens list. */
export const UNLISTED = '~';
export const HAS_REVISION = 1;
export const HAS_COUNTER = 2;
export const HAS_EPOCH = 4;

export interface TokenEntry {
  readonly revision?: Revision;
  readonly epoch?: Term;
  readonly dots?: readonly Dot[];
  readonly counter?: number;
}

/** One creation of a keyspace in one cluster. Revisions of two histories cannot be compared. */
export interface History {
  /** The cluster's random identity; null if it is not known yet or the cluster has no system group. */
  readonly cluster: string | null;
  /** The system group revision that created the keyspace; 0 for keyspaces of the topology. */
  readonly created: number;
}

/** The history and the layout that the entries of a keyspace refer to. */
export interface Label extends Layout {
  readonly history: History;
  readonly isSplit: boolean;
}

/** The partition that a session token entry refers to. */
export interface Scope {
  readonly partition: number;
  /** The partition count; null for the keyspace's first layout, whose count only a label gives. */
  readonly partitions: number | null;
}

/** The keyspace that an entry or a label belongs to. */
export function keyspaceOfEntry(name: string): string {
  const end = name.search(/[/@]/);
  return end < 0 ? name : name.slice(0, end);
}

export function isLabel(name: string): boolean {
  return name.includes('@');
}

export function historyText({ cluster, created }: History): string {
  return `${cluster ?? ''}.${created}`;
}

/** Parses the result of `historyText`. Returns null for any other text. */
export function parseHistory(text: string): History | null {
  const [, cluster, created] = /^([0-9a-f]*)\.(\d{1,15})$/.exec(text) ?? [];
  return cluster === undefined ? null : { cluster: cluster === '' ? null : cluster, created: Number(created) };
}

export function labelName(keyspace: string, { hashSeed, history, isSplit, partitions }: Label): string {
  const layout = `${isSplit ? 'x' : ''}${partitions}${hashSeed === undefined ? '' : `.${hashSeed}`}`;
  return `${keyspace}@${historyText(history)}.${layout}`;
}

/** Parses the name of a label entry. Returns null for other entries. */
export function parseLabel(name: string): Label | null {
  const [, cluster, created, split, partitions, seed] = /@([0-9a-f]*)\.(\d+)\.(x?)(\d+)(?:\.(\d+))?$/.exec(name) ?? [];
  if (cluster === undefined) return null;
  return {
    history: { cluster: cluster === '' ? null : cluster, created: Number(created) },
    isSplit: split === 'x',
    partitions: Number(partitions),
    hashSeed: seed === undefined ? undefined : Number(seed),
  };
}

/** Parses the partition out of the name of an entry that is not a label. */
export function parseScope(name: string): Scope {
  const [, partition, partitions] = /\/(\d+)(?:x(\d+))?$/.exec(name) ?? [];
  if (partition === undefined) return { partition: 0, partitions: 1 };
  return { partition: Number(partition), partitions: partitions === undefined ? null : Number(partitions) };
}

/** Decodes the entries of a token whose MAC was stripped. Returns null for malformed bytes. */
export function readEntries(body: Uint8Array): Map<string, TokenEntry> | null {
  if (body[0] !== TOKEN_VERSION) return null;
  const reader = new TokenReader(body, 2);
  const entries = new Map<string, TokenEntry>();
  try {
    for (let left = reader.number(); left > 0; left--) {
      const name = reader.text();
      const flags = reader.number();
      const entry = {
        ...(flags & HAS_REVISION ? { revision: revision(reader.number()) } : {}),
        ...(flags & HAS_COUNTER ? { counter: reader.number() } : {}),
        ...(flags & HAS_EPOCH ? { epoch: term(reader.number()) } : {}),
      };
      const dots: Dot[] = [];
      for (let dotsLeft = reader.number(); dotsLeft > 0; dotsLeft--) dots.push(readDot(reader));
      entries.set(name, dots.length === 0 ? entry : { ...entry, dots });
    }
  } catch (error) {
    if (isError(error, RangeError)) return null;
    throw error;
  }
  return reader.done ? entries : null;
}

function readDot(reader: TokenReader): Dot {
  const replica = reader.text();
  const length = reader.number();
  const writerId =
    length === 0 ? Buffer.from(reader.bytes(8)).toString('hex') : Buffer.from(reader.bytes(length)).toString();
  if (replica === '' || writerId === '') throw new RangeError('token origin has an empty name');
  return { origin: originId(`${replica}~${writerId}`), seq: reader.number() };
}

/** A cursor over the bytes of a token. Throws RangeError past the end, which callers catch. */
class TokenReader {
  readonly #bytes: Uint8Array;
  readonly #cursor: { at: number };

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.#cursor = { at };
  }

  get done(): boolean {
    return this.#cursor.at === this.#bytes.length;
  }

  number(): number {
    return readVarint(this.#bytes, this.#cursor);
  }

  text(): string {
    return Buffer.from(this.bytes(this.number())).toString();
  }

  bytes(length: number): Uint8Array {
    const { at } = this.#cursor;
    if (at + length > this.#bytes.length) throw new RangeError('cut short');
    this.#cursor.at = at + length;
    return this.#bytes.subarray(at, at + length);
  }
}
