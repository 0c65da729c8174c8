import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { CallRequest, KeyString, KvReader } from '../../../kv/types.js';
import type { Reply } from '../../../lua/reply.js';
import {
  LEVELS,
  type Capabilities,
  type Consistency,
  type Keyspace,
  type Level,
  type ReadOptions,
  type ReadWaiter,
  type Router,
} from '../../../replica/router.js';
import { ENGINE_CAPABILITIES } from '../../../replica/capabilities.js';
import { orderedKeyspaces, whereOrdered } from '../../leaderless.js';
import type { Exchange } from '../exchange.js';
import { failOrForward, forwardedToLeader } from '../peers/forward.js';
import { printable } from '../format/query.js';
import { observeReading, requestOptions } from './session.js';

const BOUNDED = /^bounded:(\d{1,9})$/;
/** The name of bounded-staleness reads in error messages. */
const BOUNDED_NAME = 'bounded:<ms>';

/** The heap that a read takes in each partition for which it waits, and the number from which that is charged. */
const PARTITION_BYTES = 256;
const CHARGED_PARTITIONS_MIN = 8;

/** The consistency that a read asks for. */
export interface AskedConsistency {
  readonly consistency: Consistency;
  /** The staleness bound of `bounded:<ms>`. */
  readonly maxStalenessMs?: number;
}

/**
 * Resolves a consistency name for a keyspace. Throws unsupported_consistency, listing the names that its engine offers.
 */
export function consistencyNamed(router: Router, { can, engine, name: keyspace }: Keyspace, name: string): Consistency {
  const consistency = can.reads.get(name) ?? can.aliases.get(name);
  if (consistency !== undefined) return consistency;
  const offered = [...can.reads.keys(), BOUNDED_NAME];
  const what = `${printable(name)} is not offered: the engine ${engine} of keyspace ${keyspace} offers ${offered.join(', ')}`;
  const needsOrder =
    !can.order && (ENGINE_CAPABILITIES.raft.reads.has(name) || ENGINE_CAPABILITIES.raft.aliases.has(name));
  throw new KvorumError('unsupported_consistency', `${what}${hint(router, can, name, needsOrder)}`, {
    extra: { offered, ...(needsOrder && { ordered_keyspaces: orderedKeyspaces(router) }) },
  });
}

/**
 * Explains an unsupported consistency. R + W > N with last-writer-wins is not linearizable, so no leaderless level is
 * called strong.
 */
function hint(router: Router, can: Capabilities, name: string, needsOrder: boolean): string {
  if (needsOrder) {
    return `. It needs one order of all writes, which no number of replicas gives without a leader. ${whereOrdered(router)}`;
  }
  if (BOUNDED.test(name)) return '. It can be asked for by a request only';
  const nearest = can.nearest.get(name);
  return nearest === undefined ? '' : `; ${nearest} is the nearest`;
}

/** Resolves `?consistency=` of a read, which defaults to the keyspace's. */
export function askedFor(exchange: Exchange, keyspace: Keyspace): AskedConsistency {
  const asked = exchange.query.get('consistency');
  if (asked === undefined) return { consistency: keyspace.defaultConsistency };
  const bound = BOUNDED.exec(asked)?.[1];
  if (bound !== undefined) return { consistency: 'bounded', maxStalenessMs: Number(bound) };
  return { consistency: consistencyNamed(exchange.router, keyspace, asked) };
}

/** Consistencies that any member serves from its own state. */
const LOCAL: ReadonlySet<Consistency> = new Set(['stale', 'follower', 'bounded']);

/**
 * Returns the write level for `?consistency=`; undefined selects the keyspace's default. Read consistencies map to
 * `one`: a bounded read shows the write after its bound or is refused, and a keyspace with a leader orders every write
 * anyway.
 */
export function writeLevel(exchange: Exchange, keyspace: Keyspace): Level | undefined {
  const asked = exchange.query.get('consistency');
  if (asked === undefined) return undefined;
  const level = LEVELS.find((name) => name === asked);
  if (level !== undefined) return level;
  if (!BOUNDED.test(asked)) consistencyNamed(exchange.router, keyspace, asked);
  return 'one';
}

/** The part of a keyspace that a read covers. */
export type ReadScope = Pick<ReadOptions, 'keys' | 'range' | 'keysOnly' | 'call'>;

/**
 * Reads with the consistency of `?consistency=`, or the keyspace's default, and calls `use` once the state may be read.
 * `keys` lists the keys that it will read; it is null for a scan of the range in `scope`.
 */
export function read(
  exchange: Exchange,
  keyspace: Keyspace,
  keys: readonly KeyString[] | null,
  use: (reader: KvReader) => void,
  scope: ReadScope = {},
): void {
  const asked = askedFor(exchange, keyspace);
  if (wasSentToLeader(exchange, keyspace, asked)) return;
  readAt(exchange, keyspace, asked, keys === null ? scope : { keys }, new ReadResponder(exchange, keyspace, use));
}

/** A read-only call, with its keys and the function that runs it if they are at this replica. */
interface ReadingCall {
  readonly keys: readonly KeyString[];
  readonly call: CallRequest;
  readonly run: (reader: KvReader) => Reply;
}

/** Runs a read-only call like `read`, at a replica that holds its keys, and passes the reply to `use`. */
export function readByCall(
  exchange: Exchange,
  keyspace: Keyspace,
  { call, keys, run }: ReadingCall,
  use: (reply: Reply, revision: Revision) => void,
): void {
  const asked = askedFor(exchange, keyspace);
  if (wasSentToLeader(exchange, keyspace, asked)) return;
  const { share } = exchange.router;
  const kind = `${exchange.principal.user ?? ''} ${call.name}`;
  let attempts = 0;
  const start = (): void => {
    attempts++;
    readAt(exchange, keyspace, asked, { keys, call }, responder);
  };
  const responder = new ReadResponder(exchange, keyspace, (reader, remoteReply) => {
    const answer = (): void => {
      exchange.trace?.onExecuted(reader.executedMs);
      observeReading(exchange, keyspace, reader, keys);
      use(remoteReply === undefined ? run(reader) : remoteReply, reader.revision);
    };
    if (remoteReply !== undefined) answer();
    else if (share.admits(kind, attempts > 1)) share.run(kind, answer);
    else share.wait(kind, () => exchange.run(start));
  });
  start();
}

/** Forwards or redirects a read that only the leader can serve, and returns true if it did. */
export function wasSentToLeader(exchange: Exchange, keyspace: Keyspace, { consistency }: AskedConsistency): boolean {
  return !LOCAL.has(consistency) && forwardedToLeader(exchange, keyspace, 'read');
}

/** Reads at this replica, in the request's session. */
export function readAt(
  exchange: Exchange,
  keyspace: Keyspace,
  { consistency, maxStalenessMs }: AskedConsistency,
  scope: ReadScope,
  waiter: ReadWaiter,
): void {
  const partitions = Math.min(keyspace.partitions?.groups.length ?? 1, scope.keys?.length ?? Infinity);
  if (partitions >= CHARGED_PARTITIONS_MIN) exchange.holdHeap(partitions * PARTITION_BYTES);
  const session = requestOptions(exchange, keyspace);
  const options = session === undefined ? scope : { ...session, ...scope };
  keyspace.read(consistency, waiter, 0, maxStalenessMs === undefined ? options : { ...options, maxStalenessMs });
}

class ReadResponder implements ReadWaiter {
  readonly #exchange: Exchange;
  readonly #keyspace: Keyspace;
  readonly #use: (reader: KvReader, remoteReply?: Reply) => void;

  constructor(exchange: Exchange, keyspace: Keyspace, use: (reader: KvReader, remoteReply?: Reply) => void) {
    this.#exchange = exchange;
    this.#keyspace = keyspace;
    this.#use = use;
  }

  onReadable(_token: number, reader: KvReader, remoteReply?: Reply): void {
    this.#exchange.runRead(() => this.#use(reader, remoteReply));
  }

  onError(_token: number, error: KvorumError): void {
    this.#exchange.run(() => failOrForward(this.#exchange, this.#keyspace, 'read', error));
  }
}
