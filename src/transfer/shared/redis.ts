import type { Buffer } from 'node:buffer';
import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import type { ChainableCommander, Redis } from 'ioredis';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { hasSplitPassword, malformedAddress } from './address.js';

/** Keys that one SCAN looks at: Redis answers within a millisecond or two. */
export const SCAN_KEYS = 1000;
/** Transient error replies: a restart, a failover, a slot migration, a full disk or full memory. */
const TRANSIENT_REPLY =
  /^(?:LOADING|BUSY|CLUSTERDOWN|TRYAGAIN|MASTERDOWN|MOVED|ASK|OOM|MISCONF|NOREPLICAS|READONLY|ERR max number of clients)\b/;
/** Codes of Node.js for a certificate that is not trusted, and for a port that does not speak TLS. */
const TLS_REFUSAL = /CERT|^UNABLE_TO_|^ERR_SSL_/;

/** The fields of INFO. */
export type Info = ReadonlyMap<string, string>;

/** The files that the `--redis-*` options name. */
export interface RedisLoginFiles {
  readonly redisPasswordFile?: string;
  readonly redisCa?: string;
  readonly redisCert?: string;
  readonly redisKey?: string;
}

export interface RedisAddress {
  readonly url: URL;
  /** The database number; null if the address names none. */
  readonly database: number | null;
  readonly tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key'>;
  /** The origin of the password and of `tls`, for advised commands. */
  readonly files?: RedisLoginFiles;
}

export function endpointOf(url: URL): { readonly host: string; readonly port: number } {
  return { host: url.hostname.replaceAll(/^\[|\]$/g, ''), port: Number(url.port || 6379) };
}

/** Returns null for an address without TLS. */
export function tlsOptionsOf({ tls, url }: RedisAddress): ConnectionOptions | null {
  const { host } = endpointOf(url);
  return url.protocol === 'rediss:' ? { ...tls, ...(isIP(host) === 0 && { servername: host }) } : null;
}

/** Another server with the same login. */
export function atHost(address: RedisAddress, host: string): RedisAddress {
  return { ...address, url: Object.assign(new URL(address.url), { host }) };
}

export function parseInfo(text: string): Info {
  return new Map([...text.matchAll(/^(\w+):(.*)$/gm)].map(([, name = '', value = '']) => [name, value]));
}

/** Parses a redis:// or rediss:// URL. Throws `usage`. */
export function redisAddress(text: string): RedisAddress {
  const url = URL.canParse(text) && !hasSplitPassword(text) ? new URL(text) : null;
  if (url === null || !isPercentEncoded(`${url.username}:${url.password}`)) {
    throw malformedAddress('redis://user:password@host:port/database');
  }
  const database = url.pathname.replace(/^\/|\/$/g, '') || url.searchParams.get('db');
  if (database === null) return { url, database };
  if (/^\d{1,9}$/.test(database)) return { url, database: Number(database) };
  throw new KvorumError('usage', `A Redis database is a number from 0 on, and the address names "${database}"`);
}

function isPercentEncoded(text: string): boolean {
  try {
    decodeURIComponent(text);
    return true;
  } catch {
    return false;
  }
}

/** Hash slots `first` to `last` of a Redis Cluster, and their master. */
export interface SlotRange {
  readonly first: number;
  readonly last: number;
  readonly master: RedisAddress;
}

/**
 * One connection to one Redis server. It never reconnects or repeats a command: the caller decides that. Every call ends, at the latest
 * when the server has been silent for the time limit, and throws only `external_unavailable` or `external_refused`.
 */
export class RedisConnection {
  /** The server's name in messages, without the password. */
  readonly name: string;
  readonly #address: RedisAddress;
  readonly #redis: Redis;
  readonly #silenceMs: number;
  /** The reason why the connection broke. ioredis emits it as an event, and rejects commands with a generic error. */
  #cause: Error | null = null;

  private constructor(address: RedisAddress, redis: Redis, silenceMs: number) {
    this.name = `Redis at ${redis.options.host}:${redis.options.port}`;
    this.#address = address;
    this.#redis = redis;
    this.#silenceMs = silenceMs;
    redis.on('error', (error: Error) => (this.#cause ??= error));
  }

  /** Connects and selects the database. `signal` closes the connection. */
  static async open(address: RedisAddress, silenceMs: number, signal?: AbortSignal): Promise<RedisConnection> {
    const { Redis } = await import('ioredis').catch((cause: unknown) => {
      throw new KvorumError('usage', 'Redis is reached with the package ioredis: npm install ioredis', { cause });
    });
    signal?.throwIfAborted();
    const tls = tlsOptionsOf(address);
    const redis = new Redis(address.url.href, {
      ...(tls !== null && { tls }),
      lazyConnect: true,
      enableReadyCheck: false,
      enableOfflineQueue: false,
      retryStrategy: () => null,
      connectTimeout: silenceMs,
      socketTimeout: silenceMs,
      disconnectTimeout: 0,
    });
    const connection = new RedisConnection(address, redis, silenceMs);
    const close = (): void => connection.close();
    signal?.addEventListener('abort', close, { once: true });
    redis.once('end', () => signal?.removeEventListener('abort', close));
    try {
      await connection.ask(() => redis.connect());
      // ioredis selects the database too, but stays in database 0 when Redis refuses that.
      const { database } = address;
      if (database !== null && database !== 0)
        await connection.ask(() => redis.select(database), `database ${database}`);
      return connection;
    } catch (error) {
      close();
      throw error;
    }
  }

  /** Runs a command and translates its errors. `subject` names the command in a refusal. */
  async ask<Reply>(command: (redis: Redis) => Promise<Reply>, subject = 'a command'): Promise<Reply> {
    try {
      return await command(this.#redis);
    } catch (error) {
      throw this.#failureOf(error as Error, subject);
    }
  }

  /** Sends the commands that `fill` adds at once. Their replies are in order; an error reply that matches `expected` is null. */
  async pipeline(fill: (commands: ChainableCommander) => void, expected?: RegExp): Promise<readonly unknown[]> {
    return (await this.#run((redis) => redis.pipeline(), fill, expected)) ?? [];
  }

  /** Runs the commands that `fill` adds in one MULTI. Returns false, with no effect, if a watched key changed. */
  async transaction(fill: (commands: ChainableCommander) => void): Promise<boolean> {
    return (await this.#run((redis) => redis.multi(), fill)) !== null;
  }

  #run(
    begin: (redis: Redis) => ChainableCommander,
    fill: (commands: ChainableCommander) => void,
    expected?: RegExp,
  ): Promise<readonly unknown[] | null> {
    const commands = begin(this.#redis);
    fill(commands);
    return this.ask(async () => {
      const results = await commands.exec();
      const failure = results?.find(([error]) => error !== null && expected?.test(error.message) !== true)?.[0];
      if (failure) throw failure;
      return results?.map(([error, reply]) => (error === null ? reply : null)) ?? null;
    });
  }

  /** Runs an optional command that an ACL or proxy may deny. Returns null if it is refused. */
  async ifAllowed<Reply>(command: (redis: Redis) => Promise<Reply>): Promise<Reply | null> {
    return await this.ask(command).catch((error: unknown) => {
      if (isKvorumError(error) && error.code === 'external_refused') return null;
      throw error;
    });
  }

  /** Runs a command that older servers lack, and tells that from a refusal by an ACL. */
  async ifKnown<Reply>(command: (redis: Redis) => Promise<Reply>): Promise<Reply | 'denied' | 'unknown'> {
    return await this.ask(command).catch((error: unknown) => {
      if (!isKvorumError(error) || error.code !== 'external_refused') throw error;
      return error.message.includes(': NOPERM') ? 'denied' : 'unknown';
    });
  }

  /** The fields of INFO; none where it is denied. */
  async info(...section: [string] | []): Promise<Info> {
    return parseInfo((await this.ifAllowed((redis) => redis.info(...section))) ?? '');
  }

  async requiredInfo(...section: [string] | []): Promise<Info> {
    return parseInfo(await this.ask((redis) => redis.info(...section), 'INFO'));
  }

  /** The slots that have a master; null: the server is no node of a Redis Cluster. */
  async slots(): Promise<readonly SlotRange[] | null> {
    const mode = (await this.info()).get('cluster_enabled');
    if (mode === '0') return null;
    const command = (redis: Redis): ReturnType<Redis['call']> => redis.call('CLUSTER', 'SLOTS');
    const reply = await (mode === '1' ? this.ask(command) : this.ifAllowed(command));
    if (reply === null) return null;
    // Keep the address by which this node was reached: unlike the announced one, it works behind NAT.
    const self = await this.ifAllowed((redis) => redis.call('CLUSTER', 'MYID'));
    const ranges = (reply as [number, number, [string | null, number, string]][]).map(([first, last, node]) => {
      const [host, port, id] = node;
      if (id === self) return { first, last, master: this.#address };
      const url = new URL(this.#address.url);
      // A node that does not know its own address announces none.
      if (host && host !== '?') url.hostname = host.includes(':') ? `[${host}]` : host;
      url.port = String(port);
      return { first, last, master: { ...this.#address, url } };
    });
    return ranges.sort((one, other) => one.first - other.first);
  }

  /** Pages of the keys of this server; `filter`: further arguments of SCAN. */
  async *scan(filter: readonly string[], count = (): number => SCAN_KEYS): AsyncGenerator<Buffer[], void, undefined> {
    let cursor = '0';
    do {
      const reply = await this.ask((redis) => redis.callBuffer('SCAN', cursor, 'COUNT', count(), ...filter));
      const [next, keys] = reply as [Buffer, Buffer[]];
      if (keys.length > 0) yield keys;
      cursor = next.toString();
    } while (cursor !== '0');
  }

  close(): void {
    this.#redis.disconnect();
  }

  #adviceFor(cause: string): string {
    const { tls, url } = this.#address;
    if (cause.startsWith('NOAUTH')) return ' Set REDISCLI_AUTH, or add --redis-password-file';
    if (/SELF_SIGNED|^UNABLE_TO_/.test(cause)) return '. For a private CA, add --redis-ca, or set NODE_EXTRA_CA_CERTS';
    const isRejected = /ALERT|ECONNRESET|EPIPE|^Connection is closed/.test(cause);
    if (!isRejected || url.protocol !== 'rediss:' || tls?.cert !== undefined) return '';
    return '. If it demands a client certificate, add --redis-cert and --redis-key';
  }

  #failureOf(thrown: Error & { readonly previousErrors?: readonly Error[] }, subject: string): KvorumError {
    const isBroken = thrown.name !== 'ReplyError';
    // EXECABORT only says that an earlier command of the transaction was refused.
    const cause: NodeJS.ErrnoException = (isBroken ? this.#cause : thrown.previousErrors?.[0]) ?? thrown;
    const { code = '', message, name } = cause;
    if (name === 'ReplyError') {
      const detail = `${this.name} refuses ${isBroken ? 'the connection' : subject}: ${message}${this.#adviceFor(message)}`;
      return new KvorumError(TRANSIENT_REPLY.test(message) ? 'external_unavailable' : 'external_refused', detail);
    }
    if (message.startsWith('Unknown RESP type'))
      return new KvorumError('external_refused', `${this.name} does not speak the Redis protocol`);
    const reason = message.startsWith('Socket timeout') ? `no answer within ${this.#silenceMs} ms` : message || code;
    const detail = `${this.name} cannot be reached: ${reason.trim()}${this.#adviceFor(code || message)}`;
    return new KvorumError(TLS_REFUSAL.test(code) ? 'external_refused' : 'external_unavailable', detail, { cause });
  }
}
