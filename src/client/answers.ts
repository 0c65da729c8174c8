import { Buffer } from 'node:buffer';
import { KvorumError } from '../base/errors/error.js';
import { messageOf } from '../base/errors/is-error.js';

/** A JSON object that a replica answered with. */
export type Body = Readonly<Record<string, unknown>>;

export type CollectionType = 'hash' | 'list' | 'set' | 'zset' | 'stream';

/** A key and its metadata. */
export interface ListedKey {
  /** The key as text; null if it is not UTF-8 (use `keyBytes`). */
  readonly key: string | null;
  readonly keyBytes: Uint8Array;
  /** The revision of the write that set this value; in a leaderless keyspace, its Lamport counter. */
  readonly revision: number;
  /** The revision that created the key; null in a leaderless keyspace. */
  readonly createRevision: number | null;
  /** Writes since the key was created, that one included; in a leaderless keyspace `counter@origin`. */
  readonly version: number | string;
  /** The expiry in Unix milliseconds; absent if the value does not expire. */
  readonly expiresAtMs?: number;
  /** The type of a collection, and the number of its elements; absent for a string. */
  readonly type?: CollectionType;
  readonly length?: number;
}

export interface GetResult extends ListedKey {
  /** The value as text; null if it is not UTF-8 (use `valueBytes`). A collection has null, and no bytes. */
  readonly value: string | null;
  readonly valueBytes: Uint8Array;
  /** All concurrent values, this one first, in a keyspace that keeps siblings. Absent without a conflict. */
  readonly siblings?: readonly { readonly value: string | null; readonly valueBytes: Uint8Array }[];
  /** The causal context. Pass it to a write to replace all siblings. */
  readonly context?: string;
  /** The value parsed as JSON: what `put` was given as an object or an array. Throws `not_json`. */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- what was put is known to the caller alone
  json<T = unknown>(): T;
}

/** Replication details of a write. The fields are present only if the write set `consistency`. */
export interface Acknowledgements {
  /** The requested consistency level. */
  readonly level?: string;
  /** How many replicas had to have the write on their disks. */
  readonly required?: number;
  /** The number of replicas known to have the write. */
  readonly acks?: number;
  /**
   * Acknowledgements per region ('' for no region). Absent if only the leader knows them and another replica responded.
   */
  readonly acksByRegion?: Readonly<Record<string, number>>;
}

export interface WriteResult extends Acknowledgements {
  readonly result: 'created' | 'replaced' | 'deleted';
  readonly revision: number;
  /** The version, `counter@origin`; leaderless keyspaces only. */
  readonly version?: string;
}

/** The result of a batch, whose keys change atomically at one revision. */
export interface BatchResult extends Acknowledgements {
  readonly revision: number;
  /** Present if an `mdelete` spanned partitions: each applied its part atomically, and `revision` is the sum of theirs. */
  readonly atomic?: false;
  /** The outcome per key, in request order. */
  readonly results: readonly ('created' | 'replaced' | 'deleted' | 'absent')[];
}

/** The `json` method of items. It is not enumerable, so that items compare, copy and print as plain data. */
const JSON_METHOD: PropertyDescriptor = {
  enumerable: false,
  value(this: Pick<GetResult, 'key' | 'type' | 'value'>): unknown {
    if (this.type !== undefined)
      throw new KvorumError('wrong_type', `${JSON.stringify(this.key)} holds a ${this.type}`);
    try {
      return JSON.parse(this.value ?? '');
    } catch (error) {
      const reason = this.value === null ? 'it is not UTF-8' : messageOf(error);
      throw new KvorumError('not_json', `The value of ${JSON.stringify(this.key)} is not JSON: ${reason}`, {
        cause: error,
      });
    }
  },
};

export function toItem(body: Body): GetResult {
  const key = memberBytes(body, 'key');
  const value = memberBytes(body, 'value');
  const { context, create_revision, expires_at_ms, length, siblings, type, version } = body;
  const item = {
    key: key.text,
    keyBytes: key.bytes,
    value: value.text,
    valueBytes: value.bytes,
    revision: Number(body['revision']),
    createRevision: create_revision === undefined ? null : Number(create_revision),
    version: typeof version === 'string' ? version : Number(version),
    ...(typeof expires_at_ms === 'number' ? { expiresAtMs: expires_at_ms } : {}),
    ...(typeof length === 'number' ? { type: type as CollectionType, length } : {}),
    ...(Array.isArray(siblings) ? { siblings: (siblings as readonly Body[]).map(toValue) } : {}),
    ...(typeof context === 'string' ? { context } : {}),
  };
  return Object.defineProperty(item, 'json', JSON_METHOD) as typeof item & Pick<GetResult, 'json'>;
}

export function toListedKey(body: Body): ListedKey {
  const { context: _context, siblings: _siblings, value: _value, valueBytes: _bytes, ...listed } = toItem(body);
  return listed;
}

export function toValue(body: Body): NonNullable<GetResult['siblings']>[number] {
  const { bytes, text } = memberBytes(body, 'value');
  return { value: text, valueBytes: bytes };
}

export function toWriteResult(body: Body): WriteResult {
  const { result, revision, version } = body;
  return {
    result: result as WriteResult['result'],
    revision: Number(revision),
    ...(typeof version === 'string' && { version }),
    ...acknowledgements(body),
  };
}

export function toBatchResult(body: Body): BatchResult {
  const { atomic, results, revision } = body;
  const each = Array.isArray(results) ? (results as readonly Body[]) : [];
  return {
    revision: Number(revision),
    ...(atomic === false && { atomic }),
    results: each.map(({ result }) => result as BatchResult['results'][number]),
    ...acknowledgements(body),
  };
}

function acknowledgements({ acks, acks_by_region: regions, level, required }: Body): Acknowledgements {
  if (typeof level !== 'string') return {};
  const counts = { level, required: Number(required), acks: Number(acks) };
  return typeof regions === 'object' && regions !== null
    ? { ...counts, acksByRegion: regions as Record<string, number> }
    : counts;
}

export function memberBytes(body: Body, name: string): { text: string | null; bytes: Buffer } {
  const text = body[name];
  if (typeof text === 'string') return { text, bytes: Buffer.from(text, 'utf8') };
  const base64 = body[`${name}_base64`];
  return { text: null, bytes: Buffer.from(typeof base64 === 'string' ? base64 : '', 'base64') };
}
