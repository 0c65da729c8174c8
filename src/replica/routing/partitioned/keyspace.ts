import { assert, assertDefined } from '../../../base/assert.js';
import { KvorumError } from '../../../base/errors/error.js';
import { partitionOf, partitionOfBytes } from '../../../base/hash-slot.js';
import type { KeyspaceConfig } from '../../../config/topology.js';
import { byPartition } from '../../../cluster/placement.js';
import { PROGRESS_ARGUMENTS } from '../../../kv/command-fields.js';
import { FORMAT_LEVEL } from '../../../kv/feature-level.js';
import type { CallWords, Command, KeyString, ValueRef } from '../../../kv/types.js';
import { runsCalls } from '../../capabilities.js';
import { closedGroup } from '../../groups/common/reads.js';
import type {
  Capabilities,
  Consistency,
  Keyspace,
  LeaderlessWrites,
  Level,
  Partitions,
  ReadOptions,
  ReadWaiter,
  RequestOptions,
  WriteOptions,
  WriteWaiter,
} from '../../router.js';
import {
  callAboutAllKeys,
  hasPuts,
  maySplit,
  partsOfTransaction,
  splitCommand,
  type CommandPart,
} from './command-parts.js';
import { GatheredRead, type ReadablePartition } from './gathered-read.js';
import { GatheredWrite } from './gathered-write.js';
import { shareOf } from './merged-reader.js';

export type PartitionKeyspace = Keyspace & ReadablePartition;

/**
 * A keyspace whose keys are spread over partitions, each a group of its own. A request for one partition is passed on
 * unchanged; others are scattered, and their results gathered.
 */
export class PartitionedKeyspace implements Keyspace {
  readonly name: string;
  readonly partitions: Partitions;
  readonly leaderless: LeaderlessWrites | null;
  readonly admin = null;
  defaultConsistency: Consistency;
  readonly #groups: readonly PartitionKeyspace[];
  readonly #level: () => number;
  readonly #partitionOf: (key: KeyString) => number;

  /**
   * `groups` is indexed by partition; its owner replaces the elements when a placed keyspace is split.
   * `level` gives the cluster's feature level.
   */
  constructor(
    { hashSeed, name }: Pick<KeyspaceConfig, 'name' | 'hashSeed'>,
    groups: readonly PartitionKeyspace[],
    {
      arePlaced = false,
      level = () => FORMAT_LEVEL,
    }: { readonly arePlaced?: boolean; readonly level?: () => number } = {},
  ) {
    this.#level = level;
    this.name = name;
    this.#groups = groups;
    this.#partitionOf = (key) => partitionOf(key, groups.length, hashSeed);
    this.partitions = {
      arePlaced,
      groups,
      hashSeed,
      of: this.#partitionOf,
      isHere: (partition) => this.#group(partition).reader !== null,
      epochOf: (partition) => this.#group(partition).epoch,
    };
    // All partitions have the same settings and clock, but the first one may move.
    const first = (): NonNullable<Keyspace['leaderless']> =>
      assertDefined(this.#first.leaderless, 'the engine of a keyspace never changes');
    this.leaderless = this.#first.leaderless && {
      get conflicts() {
        return first().conflicts;
      },
      expiryMs: (ttlMs) => first().expiryMs(ttlMs),
      awaitsClocks: () => first().awaitsClocks?.() === true,
    };
    this.defaultConsistency = this.#first.defaultConsistency;
  }

  get #first(): PartitionKeyspace {
    return this.#group(0);
  }

  get engine(): Keyspace['engine'] {
    return this.#first.engine;
  }

  get can(): Capabilities {
    return this.#first.can;
  }

  get limits(): Keyspace['limits'] {
    return this.#first.limits;
  }

  #group(partition: number): PartitionKeyspace {
    return assertDefined(this.#groups[partition], () => `partition ${partition} exists`);
  }

  put(key: ValueRef, value: ValueRef, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    const partition = partitionOfBytes(key, this.#groups.length, this.partitions.hashSeed);
    this.#group(partition).put(key, value, waiter, token, seenOf(partition, options));
  }

  call(name: string, words: CallWords, waiter: WriteWaiter, token: number): boolean {
    const key = { source: words.buffer, start: words.start(1), end: words.end(1) };
    const partition = partitionOfBytes(key, this.#groups.length, this.partitions.hashSeed);
    return this.#group(partition).call?.(name, words, waiter, token) === true;
  }

  submit(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    const aboutAll = command.calls !== undefined && this.#groups.length > 1 ? callAboutAllKeys(command) : null;
    if (aboutAll !== null) return waiter.onError(token, this.#aboutAllKeys(aboutAll));
    const parts = this.#partsOf(command, options);
    const [first] = parts;
    const level = options?.level;
    assert(first !== undefined, 'a command has operations');
    // A plain leaderless keyspace scatters only deletes; other commands go to one partition, which gives the refusal.
    const whole = !runsCalls(this) && command.operations.some(({ op }) => op !== 'delete');
    if (parts.length === 1 || whole) {
      this.#submitTo(first.partition, command.calls === undefined ? command : first.command, waiter, token, options);
    } else if (!maySplit(command, options?.onProgress) || hasPuts(command)) {
      waiter.onError(token, new KvorumError('crosses_partitions', this.#crossing(parts.length)));
    } else if (this.can.order && namesReplicas(level) && this.#leadersOf(parts) > 1) {
      const detail = `The keys are in partitions with different leaders, and only the leader knows when level ${level} is reached`;
      waiter.onError(token, new KvorumError('crosses_partitions', detail));
    } else {
      const layout = this.#groups.length;
      const again = ({ command: there, partition }: CommandPart, at: number): void =>
        this.#groups.length === layout
          ? this.#submitTo(partition, there, gathered, at, options)
          : gathered.onError(at, closedGroup());
      const gathered = new GatheredWrite(
        parts,
        waiter,
        token,
        (partition) => this.partitions.epochOf(partition),
        again,
      );
      for (const [at, { command: there, partition }] of parts.entries()) {
        this.#submitTo(partition, there, gathered, at, options);
      }
    }
  }

  #partsOf(command: Command, options?: RequestOptions): readonly CommandPart[] {
    if (command.operations.length > 0 && command.guards === undefined) return splitCommand(command, this.#partitionOf);
    const { onProgress, partitions: only } = options ?? {};
    const layout = { partitions: this.#groups.length, partitionOf: this.#reporting(onProgress), level: this.#level() };
    const parts = partsOfTransaction(command, layout, onProgress);
    return only === undefined ? parts : parts.filter(({ partition }) => only.includes(partition));
  }

  /** `#partitionOf` for a loop over many keys. */
  #reporting(onProgress: (() => void) | undefined): (key: KeyString) => number {
    if (onProgress === undefined) return this.#partitionOf;
    let count = 0;
    return (key) => {
      if (++count % PROGRESS_ARGUMENTS === 0) onProgress();
      return this.#partitionOf(key);
    };
  }

  #submitTo(partition: number, command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    this.#group(partition).submit(command, waiter, token, seenOf(partition, options));
  }

  #leadersOf(parts: readonly CommandPart[]): number {
    return new Set(parts.map(({ partition }) => this.#group(partition).leader()?.id)).size;
  }

  #aboutAllKeys(name: string): KvorumError {
    const detail = `${name.toUpperCase()} is about all ${this.#groups.length} partitions of keyspace ${this.name}, but a transaction runs in one`;
    return new KvorumError('crosses_partitions', `${detail}. Send it outside the transaction`);
  }

  #crossing(partitions: number): string {
    return (
      `The keys are in ${partitions} partitions of keyspace ${this.name}, but this command is atomic only within one. ` +
      'Keys with the same {tag} in their names are in the same partition'
    );
  }

  read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const key = options?.keys?.length === 1 ? options.keys[0] : undefined;
    if (key !== undefined) {
      // The hot path of GET.
      const partition = this.#partitionOf(key);
      return this.#group(partition).read(consistency, waiter, token, seenOf(partition, options));
    }
    const asked = this.#asked(options?.keys, options);
    const [first] = asked.keys();
    if (asked.size === 1 && first !== undefined)
      return this.#group(first).read(consistency, waiter, token, seenOf(first, options));
    const groups = new Map([...asked.keys()].map((partition) => [partition, this.#group(partition)]));
    const gathered = new GatheredRead(groups, this.#partitionOf, waiter, token);
    // No replica need hold all of these partitions, so a call runs here, on the gathered keys.
    const { call: _call, ...shared } = options ?? {};
    const range = shared.range === undefined ? undefined : shareOf(shared.range, asked.size);
    for (const [partition, keys] of asked) {
      const seen = seenOf(partition, options && shared);
      const there = keys === null ? seen : { ...seen, keys };
      const whole = range === undefined ? there : { ...there, range };
      this.#group(partition).read(consistency, gathered, partition, whole);
    }
  }

  /** The partitions that a read covers, each with its keys, or with null for all its keys. */
  #asked(
    keys: readonly KeyString[] | undefined,
    options?: RequestOptions,
  ): ReadonlyMap<number, readonly KeyString[] | null> {
    const only = options?.partitions;
    if (keys === undefined) return new Map([...(only ?? this.#groups.keys())].map((partition) => [partition, null]));
    return byPartition(keys, this.#reporting(options?.onProgress));
  }

  /** Orders a single-partition read among that partition's writes; writes of other partitions cannot affect it. */
  readInOrder(consistency: Consistency, waiter: ReadWaiter, token: number, keys?: readonly KeyString[]): boolean {
    const [first, ...others] = keys?.length === 1 ? keys.map(this.#partitionOf) : this.#asked(keys).keys();
    if (first === undefined || others.length > 0) return false;
    return this.#group(first).readInOrder(consistency, waiter, token);
  }

  /** The replica that leads all partitions; null if there is no common leader. */
  leader(): ReturnType<Keyspace['leader']> {
    const leader = this.#first.leader();
    return leader !== null && this.#groups.every((group) => group.leader()?.id === leader.id) ? leader : null;
  }
}

/** Whether a level requires specific replicas, which a committed write need not have reached. */
function namesReplicas(level: Level | undefined): level is Level {
  return level !== undefined && level !== 'one' && level !== 'session' && level !== 'quorum';
}

/** Narrows a request's session position to one partition. */
function seenOf<Options extends RequestOptions>(partition: number, options: Options | undefined): Options | undefined {
  if (options?.seen === undefined) return options;
  const { seen, ...rest } = options;
  const there = seen.partitions?.get(partition);
  return (there === undefined ? rest : { ...rest, seen: there }) as Options;
}
