import { Buffer } from 'node:buffer';
import { randomBytes } from 'node:crypto';
import { crc32c } from '@node-rs/crc32';
import type { ChainableCommander } from 'ioredis';
import { assertDefined } from '../../base/assert.js';
import { KvorumError } from '../../base/errors/error.js';
import { hashSlot, hashTag } from '../../base/hash-slot.js';
import { shownKey } from '../shared/key-limits.js';
import { RedisConnection, type RedisAddress } from '../shared/redis.js';
import { lastOfEach, targetChanged, type MirroredKey, type MirrorTarget, type TargetOptions } from './mirror-target.js';

/** The name, after the prefix, of the hash that holds the mirror's state. */
const STATE_KEY = 'kvorum:mirror';
/**
 * The prefix of the state hash's fields that list mirrored keys, as `<copy>:<crc32c of the value>:<expiry>`. Only
 * listed keys are ever deleted, and `check` compares them.
 */
const LISTED = 'key:';
/** Listed keys in one HSCAN: their values, of up to 1 MiB by default, are read at once. */
const PAGE_KEYS = 100;
/** The time budget of one `check`; the next one continues where it stopped. */
const CHECK_MS = 20;
/** The heartbeat interval of an idle mirror. */
const BEAT_MS = 10_000;
/** The time without a heartbeat from its successor after which a replaced mirror takes over again. */
const TAKEOVER_MS = 30_000;

interface State {
  readonly source: string | null;
  /** The mirror's position; null during a full copy, or after an interrupted one. */
  readonly position: string | null;
  /** The id of the writing process. Null in a hash of version 0.2.0, which lists no keys. */
  readonly writer: string | null;
  /** The transaction counter, which serves as heartbeat. */
  readonly beat: string | null;
}

interface Session {
  readonly redis: RedisConnection;
  /** The state hash as this mirror last wrote or read it. */
  state: State;
  committedAtMs: number;
  /** The HSCAN cursor at which `check` resumes; null if Redis evicts keys, which makes missing ones meaningless. */
  cursor: string | null;
}

/**
 * A mirror into Redis: the keys under a prefix, plus a state hash. Each write is a MULTI guarded by WATCH on the hash.
 */
export class RedisTarget implements MirrorTarget {
  readonly name: string;
  readonly #options: TargetOptions;
  readonly #address: RedisAddress;
  readonly #prefix: string;
  readonly #stateKey: string;
  readonly #writer = randomBytes(8).toString('hex');
  #session: Session | null = null;
  /** Whether this process has written to the target, so that existing keys are no reason to refuse it. */
  #hasClaimed = false;
  #successor: { readonly beat: string | null; readonly seenAtMs: number } | null = null;
  /** The queue that serializes `apply` and `check`, which share one connection. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(address: RedisAddress, options: TargetOptions & { readonly prefix: string }) {
    this.#options = options;
    this.#address = address;
    this.#prefix = options.prefix;
    this.#stateKey = `${options.prefix}${STATE_KEY}`;
    this.name = `Redis, keys ${options.prefix}*`;
  }

  async open(): Promise<string | null> {
    this.close();
    const { isCluster, redis } = await this.#connect();
    try {
      const info = await redis.info();
      if (info.get('role') === 'slave' && !this.#hasClaimed && !isCluster) {
        throw new KvorumError('external_refused', `${redis.name} is a replica: name its master`);
      }
      const evicts = Number(info.get('maxmemory')) > 0 && info.get('maxmemory_policy') !== 'noeviction';
      if (evicts && !this.#hasClaimed) {
        this.#options.onNotice(
          `${redis.name} evicts keys when its memory is full: they stay missing until they change`,
        );
      }
      const session: Session = {
        redis,
        state: await this.#readState(redis),
        committedAtMs: 0,
        cursor: evicts ? null : '0',
      };
      await this.#claim(session, isCluster);
      this.#session = session;
      return session.state.position;
    } catch (error) {
      redis.close();
      throw error;
    }
  }

  /**
   * Copies all keys in place, so readers see old and new keys meanwhile. The position is stored last, so an interrupted
   * copy restarts.
   */
  async replace(pages: AsyncIterable<readonly MirroredKey[]>, position: () => string): Promise<number> {
    const session = this.#open;
    const copy = randomBytes(4).toString('base64url');
    await this.#commit(session, null);
    for await (const page of pages) await this.#commit(session, null, (commands) => this.#write(commands, page, copy));
    let cursor = '0';
    do {
      const page = await this.#listed(session, cursor);
      const stale = page.keys.filter((listed) => listed.copy !== copy);
      const deletes = stale.map(({ key }) => ({ key, revision: 0, value: null, expiresAtMs: null }));
      if (deletes.length > 0) await this.#commit(session, null, (commands) => this.#write(commands, deletes, copy));
      ({ cursor } = page);
    } while (cursor !== '0');
    await this.#commit(session, position());
    return (await session.redis.ask((redis) => redis.hlen(this.#stateKey))) - Object.keys(session.state).length;
  }

  apply(changes: readonly MirroredKey[], position: string): Promise<void> {
    const session = this.#open;
    return this.#inTurn(() => this.#commit(session, position, (commands) => this.#write(commands, changes, '')));
  }

  check(): Promise<void> {
    const session = this.#open;
    return this.#inTurn(async () => {
      const startMs = performance.now();
      if (startMs - session.committedAtMs > BEAT_MS) await this.#commit(session, session.state.position);
      else this.#expect(session, await this.#readState(session.redis));
      while (session.cursor !== null) {
        session.cursor = await this.#compare(session, session.cursor);
        if (session.cursor === '0' || performance.now() - startMs > CHECK_MS) break;
      }
    });
  }

  close(): void {
    this.#session?.redis.close();
    this.#session = null;
  }

  get #open(): Session {
    return assertDefined(this.#session ?? undefined, 'the target is open');
  }

  #inTurn(task: () => Promise<void>): Promise<void> {
    const done = this.#turn.then(task);
    this.#turn = done.catch(() => undefined);
    return done;
  }

  /**
   * Connects to the target. In a Redis Cluster a MULTI is limited to one slot, so the prefix needs a hash tag, and that
   * slot's master is the target.
   */
  async #connect(): Promise<{ readonly redis: RedisConnection; readonly isCluster: boolean }> {
    const { signal, silenceMs } = this.#options;
    const entry = await RedisConnection.open(this.#address, silenceMs, signal);
    const slots = await entry.slots().catch((error: unknown) => {
      entry.close();
      throw error;
    });
    if (slots === null) return { redis: entry, isCluster: false };
    entry.close();
    if (!hasHashTag(this.#prefix)) {
      const detail = `${entry.name} is a node of a Redis Cluster, where keys and position change together only within one slot: put a hash tag into the prefix, as in --prefix '{cache}:', or mirror to a single server`;
      throw new KvorumError('external_refused', detail);
    }
    const slot = hashSlot(Buffer.from(this.#prefix).toString('latin1'));
    const range = slots.find(({ first, last }) => first <= slot && slot <= last);
    if (range === undefined)
      throw new KvorumError('external_unavailable', `Slot ${slot} of the Redis Cluster has no master`);
    return { redis: await RedisConnection.open(range.master, silenceMs, signal), isCluster: true };
  }

  async #claim(session: Session, isCluster: boolean): Promise<void> {
    const { redis, state } = session;
    if (state.source !== null && state.source !== this.#options.source) {
      throw this.#refusal(`The keys ${this.#prefix}* are the mirror of ${state.source}`);
    }
    if (state.source === null) {
      await this.#refuseOverlap(redis, isCluster);
      await this.#refuseForeignKeys(redis);
    } else if (state.writer === null) await this.#adoptKeys(redis);
    else if (state.writer !== this.#writer && this.#hasClaimed) this.#yieldTo(state);
    await this.#commit(session, state.position);
    // Check for overlap again: of two mirrors that start together, at least one now sees the other.
    if (state.source === null) {
      await this.#refuseOverlap(redis, isCluster).catch(async (error: unknown) => {
        await redis.ask((connection) => connection.del(this.#stateKey));
        throw error;
      });
    }
    this.#hasClaimed = true;
  }

  /** Throws `busy` while the mirror that replaced this one still sends heartbeats. */
  #yieldTo({ beat }: State): void {
    const nowMs = performance.now();
    if (this.#successor?.beat !== beat) this.#successor = { beat, seenAtMs: nowMs };
    if (nowMs - this.#successor.seenAtMs < TAKEOVER_MS) throw this.#replaced();
  }

  async #refuseOverlap(redis: RedisConnection, isCluster: boolean): Promise<void> {
    const [inner] = await this.#innerPrefixes(redis);
    const shorter = Array.from({ length: this.#prefix.length }, (_, end) => this.#prefix.slice(0, end));
    const possible = shorter.filter((prefix) => !isCluster || hasHashTag(prefix));
    // An ACL may hide keys outside the prefix.
    const types = await redis.pipeline((commands) => {
      for (const prefix of possible) commands.type(`${prefix}${STATE_KEY}`);
    }, /^NOPERM/);
    const other = inner?.toString() ?? possible[types.indexOf('hash')];
    if (other !== undefined)
      throw this.#refusal(`The keys ${this.#prefix}* overlap with ${other}*, which another mirror keeps`);
  }

  /** The prefixes of mirrors within this one's prefix. */
  async #innerPrefixes(redis: RedisConnection): Promise<readonly Buffer[]> {
    const prefixes: Buffer[] = [];
    for await (const keys of redis.scan(['MATCH', `${literal(this.#prefix)}?*${STATE_KEY}`, 'TYPE', 'hash'])) {
      prefixes.push(...keys.map((key) => key.subarray(0, -STATE_KEY.length)));
    }
    return prefixes;
  }

  /** Refuses a prefix with foreign keys, which would be overwritten or mistaken for mirrored ones. */
  async #refuseForeignKeys(redis: RedisConnection): Promise<void> {
    const { done } = await redis.scan(['MATCH', `${literal(this.#prefix)}*`]).next();
    if (done === true) return;
    if (!this.#hasClaimed) throw this.#refusal(`Redis has keys ${this.#prefix}* that are not from a mirror`);
    this.#options.onNotice(
      `Redis has lost ${this.#stateKey}, but not all keys ${this.#prefix}*: those that the keyspace lacks stay`,
    );
  }

  /**
   * Lists the strings under the prefix as this mirror's, except those of nested mirrors. Version 0.2.0 kept no list.
   */
  async #adoptKeys(redis: RedisConnection): Promise<void> {
    const inner = await this.#innerPrefixes(redis);
    const prefixBytes = Buffer.byteLength(this.#prefix);
    for await (const keys of redis.scan(['MATCH', `${literal(this.#prefix)}*`, 'TYPE', 'string'])) {
      const own = keys.filter((key) => !inner.some((prefix) => prefix.equals(key.subarray(0, prefix.length))));
      await redis.pipeline((commands) => {
        for (const key of own) commands.hset(this.#stateKey, joined(LISTED, key.toString('latin1', prefixBytes)), '::');
      });
    }
  }

  async #readState(redis: RedisConnection, isWatched = false): Promise<State> {
    const replies = await redis.pipeline((commands) => {
      if (isWatched) commands.watch(this.#stateKey);
      commands.hmget(this.#stateKey, 'source', 'position', 'writer', 'beat');
    }, /^WRONGTYPE/);
    const fields = replies.at(-1) as readonly (string | null)[] | null;
    if (fields === null)
      throw this.#refusal(`The key ${this.#stateKey} is not the hash of a mirror, but something else`);
    const [source = null, position = null, writer = null, beat = null] = fields;
    return { source, position, writer, beat };
  }

  #expect({ state }: Session, found: State): void {
    if (found.writer !== null && found.writer !== state.writer) throw this.#replaced();
    if (found.beat === state.beat && found.position === state.position && found.source === state.source) return;
    throw targetChanged(`Redis has lost or changed ${this.#stateKey}, the position of the mirror`);
  }

  /** Runs the commands of `fill` and stores the position, if the hash is still as this mirror left it. */
  async #commit(
    session: Session,
    position: string | null,
    fill?: (commands: ChainableCommander) => void,
  ): Promise<void> {
    const { redis } = session;
    const next = { source: this.#options.source, writer: this.#writer, beat: String(Number(session.state.beat) + 1) };
    for (let isDone = false; !isDone;) {
      this.#expect(session, await this.#readState(redis, true));
      isDone = await redis.transaction((commands) => {
        fill?.(commands);
        commands.hset(this.#stateKey, next);
        if (position === null) commands.hdel(this.#stateKey, 'position');
        else commands.hset(this.#stateKey, { position });
      });
    }
    session.state = { ...next, position };
    session.committedAtMs = performance.now();
  }

  #write(commands: ChainableCommander, changes: readonly MirroredKey[], copy: string): void {
    for (const { expiresAtMs, key: name, value } of lastOfEach(changes)) {
      const [key, field] = [joined(this.#prefix, name), joined(LISTED, name)];
      if (name === STATE_KEY) {
        if (value !== null) this.#options.onLeftOut(name, 'the mirror keeps its position under that name');
      } else if (value === null) commands.del(key).hdel(this.#stateKey, field);
      else {
        if (expiresAtMs === null) commands.set(key, Buffer.from(value));
        else commands.set(key, Buffer.from(value), 'PXAT', expiresAtMs);
        commands.hset(this.#stateKey, field, `${copy}:${checksumOf(value)}:${expiresAtMs ?? ''}`);
      }
    }
  }

  async #listed({ redis }: Session, from: string): Promise<{ readonly cursor: string; readonly keys: ListedKey[] }> {
    const [cursor, pairs] = await redis.ask((connection) =>
      connection.hscanBuffer(this.#stateKey, from, 'MATCH', `${LISTED}*`, 'COUNT', PAGE_KEYS),
    );
    const keys = pairs.flatMap((field, at) => {
      if (at % 2 === 1) return [];
      const [copy = '', checksum = '', expiry = ''] = String(pairs[at + 1]).split(':');
      const expiresAtMs = expiry === '' ? Infinity : Number(expiry);
      return [{ key: field.toString('latin1', LISTED.length), copy, checksum, expiresAtMs }];
    });
    return { cursor: cursor.toString(), keys };
  }

  /** Compares a page of listed keys with their values, and returns the next cursor. */
  async #compare(session: Session, from: string): Promise<string> {
    const { cursor, keys } = await this.#listed(session, from);
    const known = keys.filter(({ checksum }) => checksum !== '');
    if (known.length === 0) return cursor;
    const { redis } = session;
    const values = await redis.ask((connection) =>
      connection.mgetBuffer(known.map(({ key }) => joined(this.#prefix, key))),
    );
    const differing = known.filter(({ checksum }, at) => checksumOf(values[at] ?? null) !== checksum);
    if (differing.length === 0) return cursor;
    // Keys expire by the clock of Redis.
    const time = await redis.ifAllowed((connection) => connection.call('TIME'));
    const [seconds = Number.MAX_SAFE_INTEGER] = (time as readonly string[] | null) ?? [];
    const changed = differing.find(({ expiresAtMs }) => expiresAtMs > (Number(seconds) + 1) * 1000);
    if (changed === undefined) return cursor;
    throw targetChanged(
      `The key ${this.#prefix}${shownKey(changed.key)} in Redis was changed or deleted by somebody else`,
    );
  }

  #refusal(problem: string): KvorumError {
    return new KvorumError('usage', `${problem}: choose an empty database, or other keys with --prefix`);
  }

  #replaced(): KvorumError {
    return new KvorumError('busy', `Another mirror is writing to ${this.name}`);
  }
}

interface ListedKey {
  readonly key: string;
  /** The id of the full copy that last wrote the key; empty if a change did. */
  readonly copy: string;
  /** The value's checksum; empty for an adopted key, whose value is unknown. */
  readonly checksum: string;
  readonly expiresAtMs: number;
}

function checksumOf(value: Uint8Array | null): string | null {
  return value === null ? null : crc32c(value).toString(36);
}

/** Concatenates a UTF-8 `prefix` and a latin1 `key`. */
function joined(prefix: string, key: string): Buffer {
  return Buffer.concat([Buffer.from(prefix), Buffer.from(key, 'latin1')]);
}

function hasHashTag(prefix: string): boolean {
  return hashTag(prefix) !== prefix;
}

/** A pattern of SCAN that matches only `text`. */
function literal(text: string): string {
  return text.replace(/[*?[\]\\]/g, '\\$&');
}
