/** The socket of a replication link, which carries replies, then a snapshot, then the stream. */
import { Buffer } from 'node:buffer';
import { writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { endpointOf, parseInfo, tlsOptionsOf, type Info, type RedisAddress } from '../../shared/redis.js';

const LINE_BYTES_MAX = 64 * 1024;

export class LinkBroken extends Error {}

export class Connection {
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

  /** Reads all sections, since the default ones lack the statistics of commands. */
  async info(): Promise<Info> {
    this.send('INFO', 'all');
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

  /** A pending read fails with `reason`. */
  close(reason?: string): void {
    clearTimeout(this.#silence);
    this.#socket.destroy(reason === undefined ? undefined : new Error(reason));
  }
}
