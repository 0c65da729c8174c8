/** Opens the snapshots of many partitions together, and reads them one after the other (README.md#backup). */
import { IncomingMessage } from 'node:http';
import { crc32 } from 'node:zlib';
import type { PartSummary } from '../../backup/format/checker.js';
import { readDocument, type PartHead } from '../../backup/format/documents.js';
import { FRAME, type Frame } from '../../backup/format/frames.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { BackupOptions } from '../../../client/admin.js';
import type { KvorumClient } from '../../../client/client.js';
import { readPart, REQUESTS_MAX, StoppedSendingError } from './parts.js';
import type { Chunks } from './spool.js';

/** The connections that wait for their turn. The usual limit of open files is 1,024. */
const CONNECTIONS_MAX = 256;
/** The bytes that are received at once, of one part and of all. A part that ends within them frees its connection. */
const RECEIVED_BYTES = { part: 128 * 1024, all: 64 * 1024 * 1024 } as const;
/** More than the socket buffers hold, so a connection that has died while it waited fails before its first frame is used. */
const WITHHELD_BYTES = 16 * 1024 * 1024;
/** The silence after which a replica is given up during its turn. */
const SILENCE_MS = 60_000;
/** The snapshots of one part that may break off. */
const ATTEMPTS_MAX = 5;

export type PartFrames = AsyncGenerator<Frame, PartSummary, undefined>;

export interface PartRequest {
  readonly name: string;
  /** The partition count of the keyspace, without which a split would give the name another meaning. */
  readonly partitions: number;
  readonly options: BackupOptions;
}

/** A replica has stopped in the middle of a part, and no other replica can continue it. */
export class PartLostError extends KvorumError {
  constructor(name: string) {
    const detail = `The replica stopped sending ${name}, and no other has the same snapshot: repeat the command`;
    super('busy', detail);
  }
}

function keyOf({ name, partitions }: PartRequest): string {
  return `${name} of ${partitions}`;
}

export class QueuedParts implements Disposable {
  /** The parts whose snapshots were taken only at their turn. */
  readonly late = new Set<string>();
  readonly #client: KvorumClient;
  readonly #opened = new Map<string, Chunks>();
  readonly #connections = new Set<IncomingMessage>();
  #bytes = 0;

  constructor(client: KvorumClient) {
    this.#client = client;
  }

  /** Opens as many parts as the bounds and the replicas allow. `read` opens the others, and reports their errors. */
  async open(parts: readonly PartRequest[]): Promise<void> {
    for (let at = 0; at < parts.length; at += REQUESTS_MAX) {
      if (this.#connections.size >= CONNECTIONS_MAX || this.#bytes >= RECEIVED_BYTES.all) return;
      const results = await Promise.allSettled(parts.slice(at, at + REQUESTS_MAX).map((part) => this.#open(part)));
      if (results.every(({ status }) => status === 'rejected')) return;
    }
  }

  async #open(part: PartRequest): Promise<void> {
    const response = await this.#client.openBackup(part.name, { ...part.options, queued: true });
    const connection = response instanceof IncomingMessage ? response : null;
    const rest = response[Symbol.asyncIterator]();
    const received: Uint8Array[] = [];
    let isComplete = false;
    for (let bytes = 0; bytes < RECEIVED_BYTES.part && !isComplete;) {
      const next = await rest.next();
      isComplete = next.done === true;
      if (next.done === true) continue;
      received.push(next.value);
      bytes += next.value.length;
      this.#bytes += next.value.length;
    }
    const waiting = isComplete ? null : connection;
    if (waiting !== null) this.#connections.add(waiting.setTimeout(0));
    this.#opened.set(keyOf(part), resumed(received, rest, waiting));
  }

  /**
   * Yields the frames of a part. If its replica stops, another one takes over: with a new snapshot while no frame was
   * yielded, and later only with a snapshot that has the same revision and frames. Throws PartLostError otherwise.
   */
  async *read(part: PartRequest): PartFrames {
    const { name, options } = part;
    let opened = this.#opened.get(keyOf(part));
    this.#opened.delete(keyOf(part));
    const yielded = new Trace();
    for (let attempt = 1; ; attempt++, opened = undefined) {
      if (opened === undefined && yielded.frames === 0) this.late.add(name);
      const frames: PartFrames = readPart(this.#client, name, options, opened);
      try {
        if (!(await yielded.isRepeatedBy(frames))) throw new PartLostError(name);
        return { ...(yield* withheld(frames, yielded)), ...yielded.origin };
      } catch (error) {
        if (!(error instanceof StoppedSendingError) || attempt === ATTEMPTS_MAX) throw error;
      } finally {
        await frames.return(undefined as never);
      }
    }
  }

  [Symbol.dispose](): void {
    for (const connection of this.#connections) connection.destroy();
  }
}

async function* resumed(
  received: readonly Uint8Array[],
  rest: AsyncIterator<Uint8Array>,
  connection: IncomingMessage | null,
): Chunks {
  try {
    yield* received;
    for (;;) {
      // Only the wait for the replica is limited: the output may stall for longer.
      if (connection?.complete === false) connection.setTimeout(SILENCE_MS);
      const next = await rest.next();
      if (next.done === true) return;
      if (connection?.complete === false) connection.setTimeout(0);
      yield next.value;
    }
  } finally {
    await rest.return?.();
  }
}

/** Passes frames on, and records them in `yielded`. The first ones of a part are passed on only together. */
async function* withheld(frames: PartFrames, yielded: Trace): PartFrames {
  const first: Frame[] = [];
  for (let bytes = yielded.frames === 0 ? 0 : WITHHELD_BYTES; ;) {
    const next = await frames.next();
    if (next.done !== true) {
      first.push(next.value);
      bytes += next.value.bytes.length;
      if (bytes < WITHHELD_BYTES) continue;
    }
    for (const frame of first.splice(0)) {
      yielded.add(frame);
      yield frame;
    }
    if (next.done === true) return next.value;
  }
}

/** The number and the checksum of a part's first frames, apart from what tells the replicas apart. */
class Trace {
  frames = 0;
  /** The replica and the time in the header that was added. */
  origin: Pick<PartHead, 'replica' | 'taken_at_ms'> | undefined;
  #checksum = 0;

  add(frame: Frame): void {
    const head = frame.kind === FRAME.part ? readDocument<PartHead>(frame, ['revision']) : null;
    const content = head === null ? frame.body : [head.partitions, head.history, head.revision, head.since].join();
    if (head !== null) this.origin = { replica: head.replica, taken_at_ms: head.taken_at_ms };
    this.#checksum = crc32(content, this.#checksum);
    this.frames++;
  }

  /** Reads as many frames as were added, and tells whether they are the same. */
  async isRepeatedBy(frames: PartFrames): Promise<boolean> {
    const other = new Trace();
    while (other.frames < this.frames) {
      const next = await frames.next();
      if (next.done === true) return false;
      other.add(next.value);
    }
    return other.#checksum === this.#checksum;
  }
}
