import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Words } from './inputs.js';

const [ARRAY, BULK, ERROR, LF] = Buffer.from('*$-\n');
const LOADING = { pollMs: 100, pollsMax: 300 } as const;

interface Waiter {
  resolve(last: string): void;
  reject(error: Error): void;
}

function encode(words: Words): string {
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
}

/**
 * Sends one pipeline at a time, and skips over replies of any shape. A client that builds the replies would take longer
 * than the server for a large one, and that time would count as a stall.
 */
export class Connection {
  readonly #socket: Socket;
  #waiter: Waiter | null = null;
  /** The replies, and the elements of their arrays, that are yet to begin. */
  #valuesLeft = 0;
  #bulkBytesLeft = 0;
  #partialLine: Buffer | null = null;
  #error: string | null = null;

  constructor(port: number) {
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true });
    this.#socket.on('data', (bytes: Buffer) => this.#read(bytes));
    this.#socket.on('error', (error) => this.#waiter?.reject(error));
    this.#socket.on('close', () => this.#waiter?.reject(new Error('the connection is closed')));
  }

  /** Resolves to the last line of the replies, without its type. Rejects after all replies if one is an error. */
  send(commands: readonly Words[]): Promise<string> {
    if (this.#socket.destroyed) return Promise.reject(new Error('the connection is closed'));
    return new Promise((resolve, reject) => {
      this.#waiter = { resolve, reject };
      this.#valuesLeft = commands.length;
      this.#error = null;
      this.#socket.write(commands.map(encode).join(''), 'latin1');
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #read(chunk: Buffer): void {
    const bytes = this.#partialLine === null ? chunk : Buffer.concat([this.#partialLine, chunk]);
    this.#partialLine = null;
    let line = '';
    for (let at = 0; at < bytes.length;) {
      if (this.#bulkBytesLeft > 0) {
        const skipped = Math.min(this.#bulkBytesLeft, bytes.length - at);
        this.#bulkBytesLeft -= skipped;
        at += skipped;
        continue;
      }
      const end = bytes.indexOf(LF ?? 0, at);
      if (end < 0) {
        this.#partialLine = bytes.subarray(at);
        return;
      }
      line = bytes.toString('latin1', at + 1, end - 1);
      this.#valuesLeft--;
      if (bytes[at] === ARRAY) this.#valuesLeft += Math.max(0, Number(line));
      else if (bytes[at] === BULK && line !== '-1') this.#bulkBytesLeft = Number(line) + 2;
      else if (bytes[at] === ERROR) this.#error ??= line;
      at = end + 1;
    }
    if (this.#valuesLeft > 0 || this.#bulkBytesLeft > 0) return;
    if (this.#error === null) this.#waiter?.resolve(line);
    else this.#waiter?.reject(new Error(this.#error));
  }
}

/** Sends one command on a connection of its own, and repeats it while the server loads its data. */
export async function askWhenReady(port: number, command: Words): Promise<string> {
  const connection = new Connection(port);
  try {
    for (let poll = 1; ; poll++) {
      const reply = await connection.send([command]).catch((error: unknown) => error as Error);
      if (typeof reply === 'string') return reply;
      if (!reply.message.startsWith('LOADING') || poll === LOADING.pollsMax) throw reply;
      await sleep(LOADING.pollMs);
    }
  } finally {
    connection.close();
  }
}
