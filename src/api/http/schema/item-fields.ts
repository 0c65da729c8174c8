import { Buffer } from 'node:buffer';
import type { Dot } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Command, KeyString, Operation } from '../../../kv/types.js';
import { ENGINE_CAPABILITIES } from '../../../replica/capabilities.js';
import type { Keyspace } from '../../../replica/router.js';
import { bytesMember } from './body.js';
import { textOfBytes } from '../format/bytes.js';
import type { Exchange } from '../exchange.js';
import { given, inQueryToo, integer, type Field } from './fields.js';
import { member, type JsonObject } from '../format/json.js';
import * as part from './json-schema.js';
import { keySizeError } from '../../../commands/table.js';

export function checkedKey(keyspace: Keyspace, key: KeyString): KeyString {
  const error = keySizeError(key.length, keyspace.limits);
  if (error !== null) throw error;
  return key;
}

export function checkedValue(keyspace: Keyspace, value: Buffer): Buffer {
  const { valueBytes } = keyspace.limits;
  if (value.length <= valueBytes) return value;
  throw new KvorumError('value_too_large', `The value has ${value.length} bytes, the limit is ${valueBytes}`);
}

export const KEY_IN_PATH: Field<KeyString> = {
  path: { key: { ...part.TEXT, description: 'Percent-encoded; any bytes' } },
  read: (exchange, _body, keyspace) => checkedKey(keyspace, exchange.parameter('key') ?? ''),
};

export const KEY: Field<KeyString> = {
  body: {
    key: part.TEXT,
    key_base64: { ...part.TEXT, description: 'Instead of key, for a key that is not UTF-8' },
  },
  isNeeded: true,
  read: (_exchange, body, keyspace) => {
    const key = bytesMember(body, 'key');
    if (key === undefined) throw new KvorumError('bad_request', '"key" is missing');
    return checkedKey(keyspace, key.toString('latin1'));
  },
};

export const VALUE: Field<Buffer> = {
  body: {
    value: part.TEXT,
    value_base64: { ...part.TEXT, description: 'Instead of value, for bytes that are not UTF-8' },
  },
  isNeeded: true,
  read: (_exchange, body, keyspace) => {
    const value = bytesMember(body, 'value');
    if (value === undefined) throw new KvorumError('missing_value');
    return checkedValue(keyspace, value);
  },
};

/** The longest time to live: a hundred years, so that the expiry time stays an exact number. */
const TTL_MS_MAX = 100 * 366 * 86_400_000;
export const TTL = inQueryToo(
  integer('ttl_ms', {
    minimum: 1,
    maximum: TTL_MS_MAX,
    description: 'The value expires after this time',
  }),
);

/** The expiry members of a put operation; empty for a value that never expires. */
export type Expiry = Pick<Extract<Operation, { readonly op: 'put' }>, 'expiresAtMs' | 'ttlMs'>;

export const EXPIRY: Field<Expiry> = {
  ...TTL,
  read: (exchange, body, keyspace) => {
    const ttlMs = TTL.read(exchange, body, keyspace);
    if (ttlMs === undefined) return {};
    // In a keyspace with a leader, the leader's clock turns the time to live into an expiry time.
    const { leaderless } = keyspace;
    return leaderless === null || leaderless.awaitsClocks?.() === true
      ? { ttlMs }
      : { expiresAtMs: leaderless.expiryMs(ttlMs) };
  },
};

/** Returns a member that must be a non-empty string; undefined if it is absent. */
function textMember(object: JsonObject, name: string): string | undefined {
  const value = member(object, name);
  if (value === undefined || value === null) return undefined;
  if (typeof value === 'string' && value !== '') return value;
  throw new KvorumError('bad_request', `"${name}" must be a string that is not empty`);
}

const SEEN = {
  context: { ...part.TEXT, description: 'Keyspaces with siblings: context of the GET that this write follows' },
} as const;

/** The causal context of a write: the siblings that it has seen and replaces. Null if none is given. */
export const CONTEXT: Field<readonly Dot[] | null> = {
  query: SEEN,
  header: { 'X-Kvorum-Context': { ...part.TEXT, description: 'context, when it is not in the body' } },
  body: SEEN,
  read: (exchange, body, keyspace) => {
    const sent =
      (body === null ? undefined : textMember(body, 'context')) ??
      exchange.header('x-kvorum-context') ??
      exchange.query.get('context');
    if (sent === undefined || sent === '') return null;
    if (keyspace.leaderless?.conflicts !== 'siblings') {
      throw new KvorumError(
        'bad_request',
        `The keyspace ${keyspace.name} keeps no siblings: a context has no meaning there`,
      );
    }
    return exchange.router.sessions.decode(sent).get(keyspace.name)?.dots ?? [];
  },
};

/** Refuses `ttl_ms` and `context` on a write that cannot use them. */
export function refuseItemFields(
  exchange: Exchange,
  body: JsonObject | null,
  keyspace: Keyspace,
  expires: boolean,
): void {
  if (!expires && given(exchange, body, 'ttl_ms') !== undefined) {
    const detail = 'ttl_ms stands beside a value that is set: in PUT, create, cas, and each entry of mput';
    throw new KvorumError('bad_request', detail);
  }
  CONTEXT.read(exchange, body, keyspace);
}

type Session = NonNullable<Command['session']>;

const SESSION_FIELDS = {
  client_id: { ...part.TEXT, description: 'The client session; together with seq it makes a retried write apply once' },
  seq: {
    ...part.COUNT,
    description: 'The sequence number of the write in its client session; increases with every write',
  },
} as const;

/**
 * The client id and sequence number of a write, from the body, the headers or the query, in that order; null if absent.
 */
export const SESSION: Field<Session | null> = {
  query: SESSION_FIELDS,
  header: {
    'X-Kvorum-Client-Id': { ...part.TEXT, description: 'client_id, when it is not in the body' },
    'X-Kvorum-Seq': { ...part.COUNT, description: 'seq, when it is not in the body' },
  },
  body: SESSION_FIELDS,
  read: (exchange, body) => {
    const inBody = body === null ? null : sessionFrom(member(body, 'client_id'), member(body, 'seq'));
    if (inBody !== null) return inBody;
    const inHeaders = sessionFrom(headerText(exchange, 'x-kvorum-client-id'), exchange.header('x-kvorum-seq'));
    if (inHeaders !== null) return inHeaders;
    const id = exchange.query.get('client_id');
    return sessionFrom(id === undefined ? undefined : (textOfBytes(id) ?? ''), exchange.query.get('seq'));
  },
};

/** Refuses a client id on a write that cannot be deduplicated, since its client would think a retry safe. */
export const NO_SESSION: Field<void> = {
  read: (exchange, body, keyspace) => {
    if (SESSION.read(exchange, body, keyspace) === null) return;
    throw new KvorumError(
      'bad_request',
      'This request takes no client_id and seq: a repeated one is carried out again',
    );
  },
};

function sessionFrom(clientId: unknown, seq: unknown): Session | null {
  const noId = clientId === undefined || clientId === null;
  const noSeq = seq === undefined || seq === null;
  if (noId && noSeq) return null;
  if (noId || noSeq) throw new KvorumError('bad_request', 'client_id and seq are only valid together');
  if (typeof clientId !== 'string' || clientId === '' || Buffer.byteLength(clientId) > LIMITS.clientIdBytes) {
    throw new KvorumError('bad_request', `client_id must be a string of 1 to ${LIMITS.clientIdBytes} bytes`);
  }
  const digits = typeof seq === 'string' && /^\d{1,16}$/.test(seq) ? Number(seq) : seq;
  if (typeof digits !== 'number' || !Number.isSafeInteger(digits) || digits < 0) {
    throw new KvorumError('bad_request', 'seq must be an integer from 0 to 9007199254740991');
  }
  return { clientId, seq: digits };
}

/** Decodes a header as UTF-8, so that the same client id matches in a header and in a body. */
function headerText(exchange: Exchange, name: string): string | undefined {
  const bytes = exchange.header(name);
  return bytes === undefined ? undefined : (textOfBytes(bytes) ?? '');
}

/** The session headers of every keyspace request, which operations/session.ts parses. */
export const SESSION_HEADERS: part.Described = {
  header: {
    'X-Kvorum-Session': {
      ...part.TEXT,
      description:
        'The token of an earlier answer: read your writes, and never older than what was read, on any replica',
    },
    'X-Kvorum-Client-Name': {
      ...part.TEXT,
      description:
        "The application's name, which the archive records as the author of a write, and the load view shows",
    },
    Prefer: { ...part.TEXT, description: 'wait=<seconds>: how long to wait for what the session has seen' },
  },
};

/** Guards the writes to a lease. Another history can have another owner's lease with the same key and revision. */
export const HISTORY: Field<string | undefined> = {
  header: {
    'X-Kvorum-History': {
      ...part.TEXT,
      description:
        'The history of each lease, joined by commas: the request is refused if the keyspace or the cluster has been replaced since',
    },
  },
  read: (exchange) => exchange.header('x-kvorum-history'),
};

const FORWARD = {
  forward: {
    ...part.oneOf('true', 'false'),
    description: 'false: answer 307 to the leader instead of forwarding',
  },
} as const;

function consistenciesOf(...engines: readonly (keyof typeof ENGINE_CAPABILITIES)[]): readonly string[] {
  const tables = engines.flatMap((engine) => [ENGINE_CAPABILITIES[engine].reads, ENGINE_CAPABILITIES[engine].aliases]);
  return [...new Set(tables.flatMap((table) => [...table.keys()]))];
}

/** The schema of `?consistency=`, which operations/read.ts parses. */
const CONSISTENCY = {
  ...part.TEXT,
  anyOf: [{ enum: consistenciesOf('raft', 'semisync', 'lww') }, { pattern: '^bounded:[0-9]+$' }],
} as const;

/** The query parameters common to all reads. */
export const READ: part.Described = {
  query: {
    consistency: {
      ...CONSISTENCY,
      description:
        'The consistency level of the read; the default is set per keyspace. Every engine takes one, local_one, session, eventual, bounded:<ms>, ' +
        'local_quorum, quorum, each_quorum and all, those with a leader strong as well; the others are names of single engines',
    },
    ...FORWARD,
  },
};

/** The query parameters common to all writes. */
export const WRITE: part.Described = {
  query: {
    ...FORWARD,
    consistency: {
      ...CONSISTENCY,
      description:
        'The replicas that must fsync the write before it is answered, in addition to the quorum of the keyspace; ' +
        'the answer counts them',
    },
  },
};
