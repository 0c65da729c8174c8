/** The replica's side of Redis replication: the handshake, the snapshot, and the stream, across broken connections. */
import { Buffer } from 'node:buffer';
import { closeSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { KvorumError } from '../../../base/errors/error.js';
import { visible } from '../../output/visible.js';
import type { OpenFile } from '../redis-files/file-reader.js';
import { endpointOf, parseInfo, tlsOptionsOf, type Info, type RedisAddress } from '../redis.js';
import { otherHistory, StartOver, type FollowContext, type Position } from './context.js';
import { checkBacklog, WITHOUT_PSYNC } from './obstacles.js';
import { ACKNOWLEDGEMENT, continuationOf } from './source-rules.js';
import { openUnlinked, Spool } from './spool.js';

/** After a diskless snapshot, the master sends nothing until an acknowledgement follows the end of its child. */
const ACK_MS = 100;
const RECONNECT_MS = { min: 50, max: 2000 } as const;
/** The default `repl-timeout` of Redis. An idle master pings every 10 s. */
const SILENCE_MS_MIN = 60_000;
const LINE_BYTES_MAX = 64 * 1024;
const TRANSIENT_REPLY = /^-(?:LOADING|BUSY|NOMASTERLINK|MASTERDOWN|ERR max number of clients)/;
const NEEDS_NO_PASSWORD = /^-ERR .*(?:without any password configured|no password is set)/;

class LinkBroken extends Error {}

class Connection {
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<Buffer, undefined>;
  readonly #silence: NodeJS.Timeout;
  #rest: Buffer = Buffer.alloc(0);

  constructor(address: RedisAddress, silenceMs: number) {
    const [endpoint, tls] = [endpointOf(address.url), tlsOptionsOf(address)];
    this.#socket = tls === null ? connect(endpoint) : connectTls({ ...endpoint, ...tls });
    // The iterator reports errors.
    this.#socket.on('error', () => undefined);
    this.#chunks = this.#socket[Symbol.asyncIterator]();
    this.#silence = setTimeout(() => this.#socket.destroy(new Error(`no data within ${silenceMs} ms`)), silenceMs);
  }

  send(...words: readonly string[]): void {
    this.#socket.write(
      `*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`).join('')}`,
    );
  }

  async #receive(): Promise<void> {
    const { value } = await this.#chunks.next().catch((error: unknown) => {
      throw new LinkBroken((error as Error).message);
    });
    if (value === undefined) throw new LinkBroken('the connection was closed');
    this.#silence.refresh();
    this.#rest = this.#rest.length === 0 ? value : Buffer.concat([this.#rest, value]);
  }

  #take(count: number): Buffer {
    const bytes = this.#rest.subarray(0, count);
    this.#rest = this.#rest.subarray(count);
    return bytes;
  }

  async bytes(countMax = Infinity): Promise<Buffer> {
    if (this.#rest.length === 0) await this.#receive();
    return this.#take(countMax);
  }

  /** Skips the empty lines that a master sends while it prepares a snapshot. */
  async line(): Promise<string> {
    for (;;) {
      const end = this.#rest.indexOf('\n');
      const line = this.#take(end + 1)
        .toString()
        .trim();
      if (line !== '') return line;
      if (end === -1 && this.#rest.length > LINE_BYTES_MAX) throw new LinkBroken('a reply does not end');
      if (end === -1) await this.#receive();
    }
  }

  async info(): Promise<Info> {
    this.send('INFO');
    const head = await this.line();
    if (!/^\$\d{1,7}$/.test(head)) throw new LinkBroken(head);
    const length = Number(head.slice(1));
    while (this.#rest.length < length) await this.#receive();
    return parseInfo(this.#take(length).toString());
  }

  /** Copies a snapshot, which has either a length before it or, if diskless, a random mark on both sides. */
  async copySnapshot(fd: number): Promise<void> {
    const head = await this.line();
    const [, length, mark] = /^\$(?:(\d+)|EOF:(.{40}))$/.exec(head) ?? [];
    if (mark !== undefined) {
      while (!this.#rest.includes(mark)) {
        writeFileSync(fd, this.#take(Math.max(0, this.#rest.length - mark.length)));
        await this.#receive();
      }
      writeFileSync(fd, this.#take(this.#rest.indexOf(mark)));
      this.#take(mark.length);
    } else if (length === undefined) throw new LinkBroken(head);
    for (let left = Number(length ?? 0); left > 0;) {
      const bytes = await this.bytes(left);
      writeFileSync(fd, bytes);
      left -= bytes.length;
    }
  }

  close(): void {
    clearTimeout(this.#silence);
    this.#socket.destroy();
  }
}

/** The beginning of a stream, and its buffer. */
export interface Stream {
  /** Its replication id changes when a promoted replica continues the stream. */
  start: Position;
  readonly spool: Spool;
}

export class MasterLink {
  readonly address: RedisAddress;
  readonly name: string;
  /** Set once the master has continued, or has sent its snapshot. */
  stream: Stream | null = null;
  snapshot: OpenFile | null = null;
  isUp = false;
  readonly #context: FollowContext;
  readonly #from: Position | undefined;
  readonly #onSync: (info: Info) => void;
  #connection: Connection | null = null;
  #failure: unknown = null;
  #isClosed = false;

  /** Starts to replicate at `from`, or else with a snapshot. `onSync` gets the INFO that has preceded each accepted PSYNC. */
  constructor(address: RedisAddress, from: Position | undefined, context: FollowContext, onSync: (info: Info) => void) {
    this.address = address;
    this.name = `Redis at ${address.url.host}`;
    this.#from = from;
    this.#onSync = onSync;
    this.#context = context;
    this.#run().catch((error: unknown) => (this.#failure = error));
  }

  /** Throws the error that has ended the link, if any. */
  check(): void {
    if (this.#failure !== null) throw this.#failure;
  }

  async #run(): Promise<void> {
    for (let pauseMs: number = RECONNECT_MS.min; !this.#isClosed; pauseMs = Math.min(2 * pauseMs, RECONNECT_MS.max)) {
      const connection = new Connection(this.address, Math.max(SILENCE_MS_MIN, this.#context.silenceMs));
      this.#connection = connection;
      try {
        this.stream = await this.#synchronize(connection);
        pauseMs = RECONNECT_MS.min;
        await this.#receive(connection, this.stream.spool);
      } catch (error) {
        if (this.#isClosed || !(error instanceof LinkBroken)) throw error;
        // Starting over backs off, as reconnecting would not.
        if (this.stream === null && this.snapshot !== null)
          throw new StartOver(`${this.snapshot.name} broke off: ${visible(error.message)}`);
        this.#context.progress.line(`${this.name}: ${visible(error.message)}; reconnecting`);
      } finally {
        connection.close();
      }
      await sleep(pauseMs);
    }
  }

  async #ask(connection: Connection, name: string, ...args: readonly string[]): Promise<string> {
    connection.send(name, ...args);
    const reply = await connection.line();
    if (reply.startsWith('+') || NEEDS_NO_PASSWORD.test(reply)) return reply;
    if (TRANSIENT_REPLY.test(reply)) throw new LinkBroken(reply.slice(1));
    const detail = name === 'AUTH' ? 'the password' : `${name}: ${reply.slice(1)}. ${WITHOUT_PSYNC}`;
    throw new KvorumError('external_refused', `${this.name} refuses ${detail}`);
  }

  async #synchronize(connection: Connection): Promise<Stream> {
    const { password, username } = this.address.url;
    const login = (username === '' ? [password] : [username, password]).map(decodeURIComponent);
    if (login[0] !== '') await this.#ask(connection, 'AUTH', ...login);
    await this.#ask(connection, 'REPLCONF', 'capa', 'eof', 'capa', 'psync2');
    // Valkey withholds expiring hash fields from a replica of unknown version. Redis refuses the option.
    connection.send('REPLCONF', 'version', '9.0.0');
    await connection.line();
    const info = await connection.info();
    if (info.has('shutdown_in_milliseconds')) throw new LinkBroken('it is shutting down');
    if (info.get('role') !== 'master')
      throw info.get('cluster_enabled') === '1'
        ? new StartOver(`${this.name} has become a replica`)
        : new LinkBroken('it is a replica');
    const from = this.stream?.start ?? this.#from;
    if (from !== undefined) return await this.#continue(connection, info, from);
    checkBacklog(this.address, info, this.#context.findings);
    this.snapshot = { fd: openUnlinked(), name: `the snapshot of ${this.name}` };
    const [, replicationId = '', offset] = (await this.#ask(connection, 'PSYNC', '?', '-1')).split(' ');
    this.#onSync(info);
    await connection.copySnapshot(this.snapshot.fd);
    return { start: { replicationId, offset: Number(offset), database: 0 }, spool: new Spool(Number(offset)) };
  }

  /** No partition is beyond the requested offset, so a master that continues has every write of the cluster's copy. */
  async #continue(connection: Connection, info: Info, from: Position): Promise<Stream> {
    const offset = this.stream?.spool.received ?? from.offset;
    let continuation = continuationOf(info, { ...from, offset });
    if (continuation === 'continues') {
      const reply = await this.#ask(connection, 'PSYNC', from.replicationId, String(offset + 1));
      this.#onSync(info);
      const [status, replicationId = from.replicationId] = reply.split(' ');
      if (status === '+CONTINUE')
        return Object.assign(this.stream ?? { spool: new Spool(offset) }, { start: { ...from, replicationId } });
      if (replicationId !== from.replicationId) continuation = 'other history';
    }
    if (continuation === 'other history')
      throw otherHistory(this.name, this.#context.overwrite && this.stream === null);
    throw new StartOver(`the backlog of ${this.name} no longer has the offset`);
  }

  /** Leaves a master that is shutting down once `offset` has arrived. It would wait for an acknowledgement otherwise. */
  leaveAt(offset: number): void {
    if (this.isUp && (this.stream?.spool.received ?? -1) >= offset) this.#connection?.close();
  }

  async #receive(connection: Connection, spool: Spool): Promise<void> {
    const timer = setInterval(() => connection.send(...ACKNOWLEDGEMENT), ACK_MS);
    this.isUp = true;
    try {
      for (;;) spool.append(await connection.bytes(), this.#context.nowMs());
    } finally {
      this.isUp = false;
      clearInterval(timer);
    }
  }

  dropSnapshot(): void {
    if (this.snapshot !== null) closeSync(this.snapshot.fd);
    this.snapshot = null;
  }

  /** Stops receiving, and keeps the spool. */
  disconnect(): void {
    this.#isClosed = true;
    this.#connection?.close();
  }

  close(): void {
    this.disconnect();
    this.stream?.spool.close();
    this.dropSnapshot();
  }
}
