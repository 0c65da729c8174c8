import { KvorumError } from '../base/errors/error.js';
import { suggest } from '../config/suggest.js';
import { nameOf } from './bytes.js';

/** Options common to all calls. */
export interface CallOptions {
  /** The timeout of the call, including retries. Defaults to that of `connect`. */
  readonly timeoutMs?: number;
  /** A signal that cancels the call, which rejects with its reason. A write in flight may still take effect. */
  readonly signal?: AbortSignal;
}

interface Kind {
  readonly wanted: string;
  fits(value: unknown): boolean;
}

const TEXT: Kind = { wanted: 'a string', fits: (value) => typeof value === 'string' };
const FLAG: Kind = { wanted: 'true or false', fits: (value) => typeof value === 'boolean' };
const COUNT: Kind = {
  wanted: 'a whole number from 0',
  fits: (value) => Number.isSafeInteger(value) && Number(value) >= 0,
};
const POSITIVE: Kind = {
  wanted: 'a whole number from 1',
  fits: (value) => Number.isSafeInteger(value) && Number(value) >= 1,
};
const DURATION: Kind = {
  wanted: 'a number of milliseconds above 0, and below 2^31',
  fits: (value) => typeof value === 'number' && value > 0 && value < 2 ** 31,
};
const WAIT: Kind = {
  wanted: 'a number of milliseconds from 0, and below 2^31',
  fits: (value) => value === 0 || DURATION.fits(value),
};
const KEY: Kind = {
  wanted: 'a string or a Uint8Array',
  fits: (value) => typeof value === 'string' || ArrayBuffer.isView(value),
};
const ADDRESSES: Kind = {
  wanted: 'a list of addresses that is not empty',
  fits: (value) => Array.isArray(value) && value.length > 0 && value.every((node) => typeof node === 'string'),
};
const SIGNAL: Kind = {
  wanted: 'an AbortSignal',
  fits: (value) => typeof value === 'object' && value !== null && 'aborted' in value && 'addEventListener' in value,
};
const SESSION: Kind = {
  wanted: '{ clientId, seq }',
  fits: (value) => typeof value === 'object' && value !== null && 'clientId' in value && 'seq' in value,
};
const TOKEN: Kind = {
  wanted: 'a token, true or false',
  fits: (value) => typeof value === 'string' || typeof value === 'boolean',
};
const IDS: Kind = {
  wanted: 'a list of ids of replicas',
  fits: (value) => Array.isArray(value) && value.every((id) => typeof id === 'string'),
};
const TLS: Kind = {
  wanted: '{ ca, cert, key }, each a string or a Uint8Array with PEM',
  fits: (value) =>
    typeof value === 'object' &&
    value !== null &&
    Object.entries(value).every(
      ([name, pem]) => ['ca', 'cert', 'key'].includes(name) && (pem === undefined || KEY.fits(pem)),
    ),
};
const NAME: Kind = {
  wanted: 'a name of printable ASCII characters without spaces',
  fits: (value) => typeof value === 'string' && /^[!-~]+$/.test(value),
};
const CALLBACK: Kind = { wanted: 'a function', fits: (value) => typeof value === 'function' };
const ANY: Kind = { wanted: 'anything', fits: () => true };

/** Every call option and its expected type. */
const KINDS = {
  after: TEXT,
  all: FLAG,
  by: TEXT,
  moving: FLAG,
  importing: FLAG,
  missing: FLAG,
  queued: FLAG,
  consistency: TEXT,
  context: TEXT,
  cursor: TEXT,
  dataDir: TEXT,
  detach: FLAG,
  drain: IDS,
  lost: IDS,
  dryRun: FLAG,
  end: KEY,
  force: FLAG,
  from: POSITIVE,
  history: TEXT,
  ids: IDS,
  ifAbsent: FLAG,
  ifRevision: COUNT,
  key: KEY,
  keyPrefix: KEY,
  keyspace: TEXT,
  label: TEXT,
  limit: POSITIVE,
  load: POSITIVE,
  logger: ANY,
  name: NAME,
  node: TEXT,
  nodes: ADDRESSES,
  onProgress: CALLBACK,
  partition: COUNT,
  partitions: POSITIVE,
  password: TEXT,
  prefix: KEY,
  promote: FLAG,
  readOnly: FLAG,
  replicas: POSITIVE,
  retryWrites: FLAG,
  reverse: FLAG,
  seconds: POSITIVE,
  session: SESSION,
  signal: SIGNAL,
  since: COUNT,
  start: KEY,
  state: FLAG,
  timeoutMs: DURATION,
  tls: TLS,
  token: TOKEN,
  topology: ANY,
  ttlMs: POSITIVE,
  undrain: IDS,
  user: TEXT,
  value: TEXT,
  wait: FLAG,
  waitMs: WAIT,
  writeQuorum: COUNT,
} as const satisfies Record<string, Kind>;

export type OptionName = keyof typeof KINDS;

/**
 * Option names of other clients and stores, mapped to ours for hints. The first one that the call accepts is suggested.
 */
const OTHER_NAMES: Readonly<Record<string, readonly OptionName[]>> = {
  address: ['node'],
  addresses: ['nodes'],
  count: ['limit', 'replicas'],
  dir: ['dataDir'],
  endpoint: ['node'],
  endpoints: ['nodes'],
  ex: ['ttlMs'],
  expires: ['ttlMs'],
  expiry: ['ttlMs'],
  host: ['node'],
  hosts: ['nodes'],
  members: ['replicas', 'nodes'],
  namespace: ['keyPrefix'],
  node: ['nodes', 'replicas'],
  nodes: ['replicas', 'node'],
  nx: ['ifAbsent'],
  path: ['dataDir'],
  prefix: ['keyPrefix'],
  px: ['ttlMs'],
  replicas: ['nodes'],
  revision: ['ifRevision', 'from'],
  seed: ['nodes'],
  servers: ['nodes'],
  size: ['replicas', 'limit'],
  ssl: ['tls'],
  ttl: ['ttlMs'],
  ttl_ms: ['ttlMs'],
  ttlms: ['ttlMs'],
  url: ['node'],
  urls: ['nodes'],
  username: ['user'],
};

/**
 * Throws `usage` for unknown options, which would otherwise be silently ignored, and for values of the wrong type.
 * `takes` overrides the type of options whose meaning differs in this call.
 */
export function checkOptions(
  call: string,
  options: unknown,
  names: readonly OptionName[],
  takes: Partial<Record<OptionName, OptionName>> = {},
): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    throw new KvorumError('usage', `${call} takes its options as an object, not ${nameOf(options)}`);
  }
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined) continue;
    const known = names.find((candidate) => candidate === name);
    if (known === undefined) throw new KvorumError('usage', `${call} has no option ${name}: ${meant(name, names)}`);
    const kind: Kind = KINDS[takes[known] ?? known];
    if (!kind.fits(value)) {
      throw new KvorumError('usage', `The option ${name} of ${call} takes ${kind.wanted}, not ${nameOf(value)}`);
    }
  }
}

/**
 * The time to live of an entry of a batch. Other members are ignored, so that an item that was read can be written back; only one that
 * evidently means a time to live is refused, because the key would never expire.
 */
export function ttlOf(call: string, entry: { readonly ttlMs?: number }): number | undefined {
  const named = Object.entries(entry).filter(([name]) => OTHER_NAMES[name.toLowerCase()]?.includes('ttlMs'));
  checkOptions(call, Object.fromEntries(named), ['ttlMs']);
  return entry.ttlMs;
}

function meant(name: string, names: readonly OptionName[]): string {
  const elsewhere = OTHER_NAMES[name.toLowerCase()]?.find((candidate) => names.includes(candidate));
  const found = elsewhere ?? suggest(name, names);
  return found === null ? `there are ${names.join(', ')}` : `did you mean ${found}?`;
}
