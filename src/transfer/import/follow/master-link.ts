/** The replica's side of Redis replication: the handshake, the snapshot, and the stream, across broken connections. */
import { closeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { visible } from '../../../base/visible.js';
import type { Info, RedisAddress } from '../../shared/redis.js';
import { FileReader, type OpenFile } from '../redis-files/file-reader.js';
import { streamDatabaseOf } from '../redis-files/rdb-file.js';
import { numberIn } from '../redis/source-memory.js';
import { otherHistory, StartOver, type FollowContext, type Position } from './context.js';
import { Connection, LinkBroken } from './link-connection.js';
import { checkBacklog } from './obstacles.js';
import { relayNotice, waitWarning, type Relays } from './relay.js';
import {
  ACKNOWLEDGEMENT,
  canRelay,
  continuationOf,
  usesWait,
  VERSION_ANNOUNCEMENT,
  VERSION_WITHDRAWAL,
} from './source-rules.js';
import { PROBE_MS, WITHOUT_PSYNC } from './source.js';
import { openUnlinked, Spool } from './spool.js';

/** After a diskless snapshot, the master sends nothing until an acknowledgement follows the end of its child. */
const ACK_MS = 100;
const RECONNECT_MS = { min: 50, max: 2000 } as const;
/** The default `repl-timeout` of Redis. An idle master pings every 10 s. */
const SILENCE_MS_MIN = 60_000;
/** The pause between two searches for a relay. */
const SEARCH_MS = 5000;
const TRANSIENT_REPLY = /^-(?:LOADING|BUSY|NOMASTERLINK|MASTERDOWN|ERR max number of clients)/;
const NEEDS_NO_PASSWORD = /^-ERR .*(?:without any password configured|no password is set)/;

/** The beginning of a stream, and its buffer. */
export interface Stream {
  /** Its replication id changes when a promoted replica continues the stream. */
  start: Position;
  readonly spool: Spool;
}

/** Gets the INFO that has preceded an accepted PSYNC: the master's, and that of the server which has taken it. */
type SyncListener = (master: Info, server: Info) => void;
/** Sends PSYNC, and returns the words of the reply. */
type Psync = (replicationId: string, offset: number) => Promise<string[]>;

export class MasterLink {
  readonly address: RedisAddress;
  readonly name: string;
  /** Set once the master has continued, or has sent its snapshot. */
  stream: Stream | null = null;
  snapshot: OpenFile | null = null;
  isUp = false;
  readonly #context: FollowContext;
  readonly #from: Position | undefined;
  readonly #relays: Relays;
  readonly #onSync: SyncListener;
  /** Null while the stream comes from the master itself. */
  #relay: RedisAddress | null = null;
  #serverName = '';
  #lastNotice = '';
  #nextReviewMs = 0;
  #receivedAtReview = -1;
  #connection: Connection | null = null;
  #failure: unknown = null;
  #isClosed = false;

  /** Starts to replicate at `from`, or else with a snapshot. */
  constructor(
    address: RedisAddress,
    from: Position | undefined,
    context: FollowContext,
    relays: Relays,
    onSync: SyncListener,
  ) {
    this.address = address;
    this.name = `Redis at ${address.url.host}`;
    this.#from = from;
    this.#relays = relays;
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
      try {
        const [connection, stream] = await this.#synchronize();
        this.stream = stream;
        pauseMs = RECONNECT_MS.min;
        await this.#receive(connection, stream.spool);
      } catch (error) {
        if (this.#isClosed || !(error instanceof LinkBroken)) throw error;
        // Starting over backs off, as reconnecting would not.
        if (this.stream === null && this.snapshot !== null)
          throw new StartOver(`${this.snapshot.name} broke off: ${visible(error.message)}`);
        this.#context.progress.line(`${this.#serverName}: ${visible(error.message)}; reconnecting`);
      } finally {
        this.#connection?.close();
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
    throw new KvorumError('external_refused', `${this.#serverName} refuses ${detail}`);
  }

  /** The position behind the last received byte; undefined before the first snapshot. */
  get #position(): Position | undefined {
    return this.stream === null ? this.#from : { ...this.stream.start, offset: this.stream.spool.received };
  }

  async #open(address: RedisAddress): Promise<Connection> {
    if (this.#isClosed) throw new LinkBroken('the link was closed');
    this.#connection?.close();
    const connection = new Connection(address, Math.max(SILENCE_MS_MIN, this.#context.silenceMs));
    [this.#connection, this.#serverName] = [connection, `Redis at ${address.url.host}`];
    const { password, username } = address.url;
    const login = (username === '' ? [password] : [username, password]).map(decodeURIComponent);
    if (login[0] !== '') await this.#ask(connection, 'AUTH', ...login);
    await this.#ask(connection, 'REPLCONF', 'capa', 'eof', 'capa', 'psync2');
    return connection;
  }

  async #synchronize(): Promise<[Connection, Stream]> {
    const connection = await this.#open(this.address);
    const info = await connection.info();
    if (info.has('shutdown_in_milliseconds')) throw new LinkBroken('it is shutting down');
    if (info.get('role') !== 'master')
      throw info.get('cluster_enabled') === '1'
        ? new StartOver(`${this.name} has become a replica`)
        : new LinkBroken('it is a replica');
    if (this.#position === undefined) checkBacklog(this.address, info, this.#context.findings);
    // A direct link reconnects without a search, during which its offset could leave the backlog.
    if (this.#relay !== null || (this.stream === null && usesWait(info)))
      this.#choose(await this.#relays.find(this.address, info, this.#position));
    if (this.#relay !== null) return await this.#synchronizeWithRelay(this.#relay, info);
    return [connection, await this.#request(connection, info, info)];
  }

  async #synchronizeWithRelay(relay: RedisAddress, master: Info): Promise<[Connection, Stream]> {
    try {
      const connection = await this.#open(relay);
      for (const endMs = performance.now() + PROBE_MS; performance.now() < endMs; await sleep(RECONNECT_MS.min)) {
        const info = await connection.info();
        if (!canRelay(master, info, this.#position)) break;
        // A replica that is behind the importer would answer PSYNC with a snapshot.
        if (numberIn(info, 'master_repl_offset') >= (this.#position?.offset ?? 0))
          return [connection, await this.#request(connection, master, info)];
      }
      throw new LinkBroken('it does not keep up with its master');
    } catch (error) {
      if (!this.#isClosed) this.#relays.exclude(relay);
      // The master may still serve what a relay refuses.
      throw isKvorumError(error) || error instanceof StartOver ? new LinkBroken(error.message) : error;
    }
  }

  /** Requests the stream from `server`, which is the master or its relay. */
  async #request(connection: Connection, master: Info, server: Info): Promise<Stream> {
    const psync = async (replicationId: string, offset: number): Promise<string[]> => {
      const reply = (await this.#ask(connection, 'PSYNC', replicationId, String(offset))).split(' ');
      this.#onSync(master, server);
      if (server !== master && reply[1] !== master.get('master_replid')) throw new LinkBroken('it has left its master');
      return reply;
    };
    const from = this.#position;
    return await (from === undefined ? this.#receiveSnapshot(connection, psync) : this.#continue(psync, server, from));
  }

  async #receiveSnapshot(connection: Connection, psync: Psync): Promise<Stream> {
    connection.send(...VERSION_ANNOUNCEMENT);
    const hasVersion = (await connection.line()) === '+OK';
    const snapshot = (this.snapshot = { fd: openUnlinked(), name: `the snapshot of ${this.#serverName}` });
    const [, replicationId = '', offset] = await psync('?', -1);
    if (hasVersion) connection.send(...VERSION_WITHDRAWAL);
    await connection.copySnapshot(snapshot.fd);
    // A master begins its stream with SELECT, which a relay cannot insert.
    const database = this.#relay === null ? 0 : streamDatabaseOf(new FileReader(snapshot));
    if (database === null) throw new LinkBroken('it does not name the database of the stream');
    return { start: { replicationId, offset: Number(offset), database }, spool: new Spool(Number(offset)) };
  }

  /** No partition is beyond the requested offset, so a server that continues has every write of the cluster's copy. */
  async #continue(psync: Psync, info: Info, from: Position): Promise<Stream> {
    let continuation = continuationOf(info, from);
    if (continuation === 'continues') {
      const [status, replicationId = from.replicationId] = await psync(from.replicationId, from.offset + 1);
      const start = { ...(this.stream?.start ?? from), replicationId };
      if (status === '+CONTINUE') return Object.assign(this.stream ?? { spool: new Spool(from.offset) }, { start });
      if (replicationId !== from.replicationId) continuation = 'other history';
    }
    if (continuation === 'other history')
      throw otherHistory(this.name, this.#context.overwrite && this.stream === null);
    throw new StartOver(`the backlog of ${this.#serverName} no longer has the offset`);
  }

  #choose(relay: RedisAddress | null): void {
    const notice =
      relay === null
        ? `warning: ${waitWarning(this.name, this.#relays.reasonsAt(this.address))}`
        : relayNotice(this.name, relay);
    if (notice !== this.#lastNotice && !this.#isClosed) this.#context.progress.line(notice);
    [this.#relay, this.#lastNotice] = [relay, notice];
  }

  /** Moves the link to a relay, or away from a failing one, in the background. `master` is null if the master is unreachable. */
  review(master: Info | null, needsRelay: boolean): void {
    if (!this.isUp || performance.now() < this.#nextReviewMs || (this.#relay === null && !needsRelay)) return;
    this.#nextReviewMs = Infinity;
    this.#review(master).then(
      () => (this.#nextReviewMs = this.#relay === null ? performance.now() + SEARCH_MS : 0),
      (error: unknown) => (this.#failure ??= error),
    );
  }

  async #review(master: Info | null): Promise<void> {
    const [connection, before] = [this.#connection, this.#receivedAtReview];
    this.#receivedAtReview = this.#position?.offset ?? -1;
    if (master === null) {
      // The relay may still be sending the master's last writes.
      if (this.#receivedAtReview === before) connection?.close('its master does not answer');
    } else if (this.#relay === null) {
      const relay = await this.#relays.find(this.address, master, this.#position);
      if (connection !== this.#connection) return;
      this.#choose(relay);
      if (relay !== null) connection?.close('leaving for its replica');
    } else if (!(await this.#relays.isHealthy(this.#relay, master)))
      connection?.close('it no longer relays its master');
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
