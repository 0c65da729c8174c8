import type { KvorumError } from '../../base/errors/error.js';
import type { CommandResult, KeyString, KvReader } from '../../kv/types.js';
import type { Keyspace, Partitions, ReadWaiter, RequestOptions, Seen, WriteWaiter } from '../../replica/router.js';
import { mergeSeen, splitMarks } from '../../replica/routing/position/position.js';

/** The connection, as its session uses it. */
interface SessionConnection extends ReadWaiter, WriteWaiter {
  dismiss(): void;
}

/** The waiter and the options with which a request joins the session. */
export interface SessionRequest {
  readonly waiter: ReadWaiter & WriteWaiter;
  readonly options: RequestOptions | undefined;
}

/**
 * A connection's session in a leaderless keyspace with placed partitions. Forwarded requests go to any holder, which may
 * lack what the connection has written or read. So they carry its position, as a session token does over HTTP.
 */
export class PlacedSession {
  /** True once a request has left this replica. Until then the local state holds all that the connection has seen. */
  hasForwarded = false;
  readonly #keyspace: Keyspace;
  readonly #connection: SessionConnection;
  /** The position in each partition, in a layout of `#size` partitions. */
  #marks = new Map<number, Seen>();
  #size: number;

  constructor(connection: SessionConnection, keyspace: Keyspace) {
    this.#connection = connection;
    this.#keyspace = keyspace;
    this.#size = this.#partitions.groups.length;
  }

  get #partitions(): Partitions {
    return this.#keyspace.partitions as Partitions;
  }

  /** Joins a request for `keys`, or a listing of all partitions. */
  request(keys?: readonly KeyString[]): SessionRequest {
    const partitions = this.#follow();
    const marks = new Map(keys === undefined ? this.#marks : []);
    for (const key of keys ?? []) {
      const partition = partitions.of(key);
      const mark = this.#marks.get(partition);
      if (mark !== undefined) marks.set(partition, mark);
      this.hasForwarded ||= !partitions.isHere(partition);
    }
    // A partition that the connection wrote here may have moved away since.
    if (keys === undefined) this.hasForwarded ||= [...marks.keys()].some((partition) => !partitions.isHere(partition));
    const isNeeded = this.hasForwarded && marks.size > 0;
    const options = isNeeded ? { position: { history: null, partitions: this.#size, marks } } : undefined;
    return { waiter: this.#waiter(keys ?? []), options };
  }

  #waiter(keys: readonly KeyString[]): SessionRequest['waiter'] {
    const connection = this.#connection;
    return {
      author: connection.author,
      onPut: (token, created, revision, dot) => {
        if (dot !== undefined) this.observeWrite(keys, { revision, dot });
        connection.onPut(token, created, revision, dot);
      },
      onResult: (token, result) => {
        this.observeWrite(keys, result);
        connection.onResult(token, result);
      },
      onReadable: (token, reader, reply) => {
        this.observeRead(keys, reader);
        connection.onReadable(token, reader, reply);
      },
      onError: (token, error) => {
        connection.onError(token, error);
        // A Redis client cannot drop its position. It reconnects instead of failing until the lost holder is back.
        if (isBehind(error)) connection.dismiss();
      },
    };
  }

  /** Advances the session past the versions of `keys` that `reader` shows. */
  observeRead(keys: readonly KeyString[], reader: KvReader): void {
    const partitions = this.#follow();
    for (const key of keys) {
      const version = reader.version?.(key);
      if (version) this.#observe(partitions.of(key), { dots: version.dots, counter: version.counter });
    }
  }

  /** Advances the session past a write of `keys`. */
  observeWrite(keys: readonly KeyString[], result: Pick<CommandResult, 'dot' | 'parts' | 'revision'>): void {
    const first = this.#follow().of(keys[0] ?? '');
    for (const { dot, partition, revision } of result.parts ?? [{ ...result, partition: first }]) {
      if (dot !== undefined) this.#observe(partition, { dots: [dot], counter: revision });
    }
  }

  #observe(partition: number, mark: Seen): void {
    this.#marks.set(partition, mergeSeen(this.#marks.get(partition), mark));
  }

  /** Translates the marks after a split, and returns the current partitions. */
  #follow(): Partitions {
    const partitions = this.#partitions;
    const size = partitions.groups.length;
    if (size !== this.#size) this.#marks = new Map(splitMarks(this.#marks, size / this.#size));
    this.#size = size;
    return partitions;
  }
}

function isBehind({ code }: KvorumError): boolean {
  return code === 'dependencies_not_satisfied' || code === 'causal_history_lost';
}

/** The options of a request, with the position of its session. */
export function inSession<Options>(options: Options, joined: SessionRequest | undefined): Options {
  return joined?.options === undefined ? options : { ...options, ...joined.options };
}
