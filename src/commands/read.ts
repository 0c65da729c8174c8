import { InvariantViolation } from '../base/assert.js';
import { createPrng, type Prng } from '../base/prng.js';
import { countSeed } from '../base/seed-counter.js';
import type { Collection } from '../kv/collections/collection.js';
import type { ElementReader } from '../kv/collections/elements.js';
import type { ElementAccess } from '../kv/collections/open-collection.js';
import { CommandAborted, CommandFailure, contained } from '../kv/containment.js';
import { withoutUses } from '../kv/eviction/no-touch.js';
import type { CallRequest, CollectionType, Item, KeyString, KvReader, ScanOptions, ScanPage } from '../kv/types.js';
import { Budget, type BudgetLimits, DEFAULT_LIMITS, limitsOf, type RequestPolicy, UNLIMITED, WORK } from './budget.js';
import { MeteredElements } from './metered-elements.js';
import type { RangeReply } from './range-reply.js';
import { REPLY_TOO_LARGE, ReplyRoom } from './reply-limit.js';
import { callNamed, runCall, runForm } from './table.js';
import { MeteredReads, type Transaction } from './transaction.js';
import type { CallSpec, Reply } from './types.js';

/** The element map of a partition whose keys were fetched from another replica. Only packed collections are complete. */
const NOT_LOCAL: ElementReader = { get: refuseRemote, scan: refuseRemote };

function refuseRemote(): never {
  throw new CommandAborted("CROSSSLOT Keys in request don't hash to the same slot");
}

let readLimits = DEFAULT_LIMITS;

/** Sets the policy for all reads of this thread, whose heap and event loop they share. */
export function limitReads(policy: RequestPolicy): void {
  readLimits = limitsOf(policy);
}

export function limitsOfReads(): BudgetLimits {
  return readLimits;
}

/** The transaction of read-only commands, which run outside the log. */
export class ReadTransaction extends MeteredReads implements Transaction {
  isPartition = false;
  readonly keyBytes = 0;
  readonly valueBytes = 0;
  /** A read is not logged, so no older rules apply to it. */
  readonly level = Number.POSITIVE_INFINITY;
  readonly #reader: KvReader;
  #random: Prng | null = null;
  /** The element map of the last collection that was opened, with the records that it has read ahead. */
  #opened: { readonly key: KeyString; readonly elements: ElementAccess } | null = null;

  constructor(reader: KvReader, limits = readLimits) {
    super(new Budget(limits, reader.onProgress));
    this.#reader = reader;
  }

  get nowMs(): number {
    return this.#reader.nowMs ?? 0;
  }

  get random(): Prng {
    return (this.#random ??= createPrng(this.nowMs + countSeed()));
  }

  get size(): number {
    return this.#reader.size;
  }

  protected find(key: KeyString): Item | null {
    return this.#reader.get(key, true) ?? null;
  }

  protected elementsOf(key: KeyString): ElementAccess {
    if (this.#opened?.key === key) return this.#opened.elements;
    const nowMs = (): number => this.#reader.expiryTimeOf?.(key) ?? this.nowMs;
    this.#opened = { key, elements: new MeteredElements(this.#reader.elementsOf?.(key) ?? NOT_LOCAL, this, nowMs) };
    return this.#opened.elements;
  }

  get(key: KeyString): Item | null {
    this.budget.charge(WORK.lookup);
    return this.read(key);
  }

  has(key: KeyString): boolean {
    this.budget.charge(WORK.lookup);
    return this.#reader.has(key);
  }

  scan(options: ScanOptions): ScanPage {
    return this.meteredScan(options, (metered) => this.#reader.scan(metered));
  }

  notify(): void {
    // Reads cause no keyspace events.
  }

  idleSeconds(key: KeyString): number {
    return this.#reader.idleSeconds?.(key) ?? 0;
  }

  put(): never {
    return refuseWrite();
  }

  edit(): never {
    return refuseWrite();
  }

  create(): never {
    return refuseWrite();
  }

  store(): never {
    return refuseWrite();
  }

  setExpiry(): never {
    return refuseWrite();
  }

  rename(): never {
    return refuseWrite();
  }

  copy(): never {
    return refuseWrite();
  }

  delete(): never {
    return refuseWrite();
  }

  clear(): never {
    return refuseWrite();
  }
}

function refuseWrite(): never {
  throw new InvariantViolation('a call that reads changes nothing');
}

/** Opens the collection of a key outside of commands and without a budget; null if the key is absent or a string. */
export function readCollection(reader: KvReader, key: KeyString): Collection | null {
  const type: CollectionType | undefined = reader.get(key, true)?.type;
  return type === undefined ? null : new ReadTransaction(reader, UNLIMITED).collection(key, type);
}

/** Runs a call that does not write, without an entry in the log. */
export function readCall(reader: KvReader, spec: CallSpec, args: readonly Uint8Array[], isPartition = false): Reply {
  const tx = new ReadTransaction(reader);
  tx.isPartition = isPartition;
  return readContained(() => runCall(tx, spec, args), reader.onProgress);
}

/** Runs several calls that do not write on one state. If they exceed their common budget, the only reply is that error. */
export function readCalls(reader: KvReader, calls: readonly CallRequest[]): readonly Reply[] {
  const [tx, room] = [new ReadTransaction(reader), new ReplyRoom()];
  const replies: Reply[] = [];
  for (const { args, name } of calls) {
    const spec = callNamed(name);
    const run = (): Reply => {
      tx.budget.chargeCall(args.length, 0);
      return runCall(tx, spec, args);
    };
    const reply = readContained(spec.lookup === undefined ? run : () => withoutUses(run), reader.onProgress, room);
    if (tx.budget.exceeded !== null) return [{ error: tx.budget.exceeded.message }];
    replies.push(reply);
  }
  return replies;
}

/** Like `readCall`, for a caller that only encodes the reply. */
export function readForEncoding(reader: KvReader, spec: CallSpec, args: readonly Uint8Array[]): Reply | RangeReply {
  const { readRange } = spec;
  if (readRange === undefined) return readCall(reader, spec, args);
  const reply = contained(() => runForm(new ReadTransaction(reader), spec, args, readRange));
  return reply instanceof CommandFailure ? { error: reply.error } : reply;
}

/** Runs a read with the same failure containment as a logged call, and bounds its reply. */
export function readContained(read: () => Reply, onProgress?: () => void, room = new ReplyRoom()): Reply {
  const reply = contained(read);
  if (reply instanceof CommandFailure) return { error: reply.error };
  return room.take(reply, onProgress) ? reply : REPLY_TOO_LARGE;
}
