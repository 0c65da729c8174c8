import type { Dot } from '../../../base/dot.js';
import { keysOfCommand } from '../../../commands/command-keys.js';
import { footprintIn, keysReadBy, type Footprint } from '../../../commands/footprint.js';
import { ALL_CALLS } from '../../../commands/table.js';
import { PROGRESS_ARGUMENTS } from '../../../kv/command-fields.js';
import type { Command, CommandResult, KeyString, KvReader } from '../../../kv/types.js';
import type { Keyspace } from '../../../replica/router.js';
import { MergedReader } from '../../../replica/routing/partitioned/merged-reader.js';
import type { WriteStamp } from '../../../replica/streams/invalidation/invalidations.js';
import { shareName, type Client } from '../client.js';
import type { RespCommand } from '../commands/command.js';
import type { ReplyObserver } from '../reply-queue.js';
import type { Request } from '../request.js';
import { accessRequestOf, calledBy } from '../rights.js';
import type { Tracker } from './tracker.js';
import type { Tracking } from './tracking.js';
import { WrittenKeys } from './written-keys.js';

/** Returns the observer that tracking needs for a request, or null. */
export function observerOf(client: Client, command: RespCommand, request: Request): ReplyObserver | null {
  const { keyspace, server, transaction } = client;
  const configures = command.name === 'exec' && transaction?.configuresTracking === true;
  const tracking = configures ? server.startTracking() : server.tracking;
  if (tracking === null) return null;
  if (command.name === 'flushdb' || command.name === 'flushall') {
    const { now } = tracking.recent;
    return { onWritten: (_slot, isError) => void (isError || tracking.onFlushAnswered(keyspace.name, now)) };
  }
  const tracker = configures ? tracking.open(client, shareName(client)) : tracking.trackerOf(client);
  if (tracker === undefined || (tracker.options === null && !configures)) return null;
  const tracked = new TrackedRequest(client, tracking, tracker, configures);
  return tracked.begin(command, request) ? tracked : null;
}

/**
 * A request of a tracking client. Its keys enter the table only when its reply is written, so no invalidation overtakes
 * that reply. A key that may have changed since the request began is invalidated right behind the reply.
 */
class TrackedRequest implements ReplyObserver {
  /** True for a transaction with CLIENT TRACKING or CLIENT CACHING, which take effect only with its reply. */
  readonly holdsCommands: boolean;
  /** True for a write under NOLOOP. */
  needsFootprint = false;
  readonly #client: Client;
  readonly #tracking: Tracking;
  readonly #tracker: Tracker;
  readonly #keyspace: Keyspace;
  readonly #caches: boolean;
  readonly #startedAt: number;
  #read: Footprint['read'] = [];
  #overwritten: Footprint['overwritten'] = [];
  /** The key of each operation, or the first key of the calls. */
  #written: readonly KeyString[] = [];
  #callCount = 0;
  /** The revision as of which the reply shows the keys in `#read`, if known. */
  #revision: number | undefined;
  /** The same by partition, for a read of several. */
  #revisions: ReadonlyMap<number, number> | undefined;
  /** Null for a read, and under NOLOOP. */
  #changed: WrittenKeys | null = null;
  readonly #stamps: WriteStamp[] = [];

  constructor(client: Client, tracking: Tracking, tracker: Tracker, configures: boolean) {
    this.holdsCommands = configures;
    this.#client = client;
    this.#tracking = tracking;
    this.#tracker = tracker;
    this.#keyspace = client.keyspace;
    this.#caches = configures || tracker.caches;
    this.#startedAt = tracking.recent.now;
  }

  /** Returns false if the request needs no observer. */
  begin(command: RespCommand, request: Request): boolean {
    const writes = command.kind === 'write' || command.name === 'move';
    if (writes && this.#tracker.options?.noLoop !== true)
      this.#changed = new WrittenKeys(this.#client, this.#tracking, command, request);
    if (command.kind === 'write') {
      this.needsFootprint = this.#tracker.options?.noLoop === true && command.blocks === undefined;
      if (this.needsFootprint && command.keys[0] === 1) this.#written = [request.byteString(1)];
      return true;
    }
    if (writes || !this.#caches) return writes;
    if (command.kind === 'read' && command.queuedKeys !== undefined) {
      this.#read = command.queuedKeys;
      return true;
    }
    const { flags } = calledBy(command, request);
    const asked = accessRequestOf(command, request);
    const keys = asked.takesKeys ? asked.keys : null;
    this.#read = command.group === 'scripting' ? null : keys;
    return keys !== null && flags.includes('readonly');
  }

  onStarted(): void {
    this.#tracker.requests++;
    if (this.needsFootprint) this.#tracker.own.onStarted();
  }

  /** Asks for a footprint if the calls alone do not give it. Until it arrives, the worst is assumed. */
  beforeSubmit(command: Command): Command {
    const { calls, operations } = command;
    const { keepAlive } = this.#tracking;
    this.#changed?.beforeSubmit(command);
    if (this.needsFootprint)
      this.#written = calls ? keysOfCommand(command, keepAlive).slice(0, 1) : operations.map(({ key }) => key);
    const [first] = calls?.list ?? [];
    if (calls === undefined || first === undefined) return command;
    const hasScript = calls.list.some(({ script }) => script !== undefined);
    const writes = hasScript || calls.list.some(({ name }) => ALL_CALLS.get(name)?.writes === true);
    const named = (this.#caches ? calls.list : []).flatMap(({ args, name }, at) => {
      if (at % PROGRESS_ARGUMENTS === 0) keepAlive();
      const spec = ALL_CALLS.get(name);
      return spec === undefined ? [] : keysReadBy(spec, args);
    });
    if (writes) this.#overwritten = named;
    else this.#read = named;
    if (hasScript && this.#caches) this.#read = null;
    this.#callCount = calls.list.length;
    const needsChanges = this.needsFootprint || this.#changed?.wantsFootprint === true;
    if (!writes || !(needsChanges || this.#read === null || named.length > 0)) return command;
    return { ...command, calls: { ...calls, list: calls.list.with(0, { ...first, wantsFootprint: true }) } };
  }

  onPut(revision: number, dot: Dot | undefined): void {
    this.#changed?.onPut(revision);
    this.#addStamp(this.#written[0], revision, dot);
  }

  onResult(result: CommandResult): void {
    const { dot, held, operations, parts, replies, revision } = result;
    this.#revision = revision;
    if (held === false) this.#read = this.#overwritten = [];
    const footprint = footprintIn(replies?.[this.#callCount]);
    if (footprint !== null) this.#adopt(footprint);
    this.#changed?.onResult(result, footprint);
    if (!this.needsFootprint) return;
    if (footprint?.hasWritten === true && parts === undefined) this.#addStamp(this.#written[0], revision, dot);
    for (const [at, operation] of operations.entries()) {
      const key = this.#written[at];
      const part = parts?.find(({ partition }) => partition === this.#partitionOf(key));
      if (operation.revision > 0) this.#addStamp(key, operation.revision, part?.dot ?? dot);
    }
  }

  onFound(found: unknown, reader: KvReader): unknown {
    this.#revision = reader.revision;
    if (reader instanceof MergedReader)
      this.#revisions = new Map(Array.from(reader.parts, ([partition, { revision }]) => [partition, revision]));
    const footprint = this.#read === null && Array.isArray(found) ? footprintIn(found[1]) : null;
    if (footprint === null) return found;
    this.#adopt(footprint);
    return (found as readonly unknown[])[0];
  }

  #adopt({ overwritten, read }: Footprint): void {
    if (!this.#caches) return;
    this.#read = read;
    this.#overwritten = overwritten;
  }

  #partitionOf(key: KeyString | undefined): number {
    const { partitions } = this.#keyspace;
    return partitions === undefined ? 0 : key === undefined ? -1 : partitions.of(key);
  }

  #addStamp(key: KeyString | undefined, revision: number, dot: Dot | undefined): void {
    const [keyspace, origin] = [this.#keyspace.name, dot?.origin ?? ''];
    if (this.needsFootprint) this.#stamps.push({ keyspace, partition: this.#partitionOf(key), revision, origin });
  }

  onWritten(slot: number, isError: boolean): void {
    const [tracker, { recent }] = [this.#tracker, this.#tracking];
    const { can, feed, name, unwritten } = this.#keyspace;
    if (!recent.hasGap(name, this.#startedAt)) for (const stamp of this.#stamps) tracker.own.add(stamp, slot);
    // These reads precede the request's own writes, whose report then invalidates them.
    this.#enter(this.#overwritten, slot - 1, false, 0);
    if (this.needsFootprint) tracker.own.onAnswered();
    feed?.keys?.report();
    this.#changed?.invalidate(tracker, isError);
    const isCurrent = can.order && feed !== undefined && feed.last === this.#revision;
    if (this.#read !== null) this.#enter(this.#read, slot, isCurrent, this.#revision ?? feed?.last ?? Infinity);
    else if (!isError) tracker.invalidateUnknown();
    if (unwritten !== undefined) tracker.onReadUnwritten();
    if (this.holdsCommands) tracker.isException = false;
    tracker.requests--;
  }

  /** A leaderless read has no revision to compare, and may have come from another holder than the one that took the write. */
  #compareWithOwnWrites(key: KeyString, revision: number): void {
    const { can, isRemote, name, partitions } = this.#keyspace;
    if (!can.order && isRemote !== true && partitions?.arePlaced !== true) return;
    this.#tracker.own.onRead({ keyspace: name, partition: this.#partitionOf(key), revision: can.order ? revision : 0 });
  }

  /** `isCurrent` means that the reply shows the applied state, so that all reported changes precede it. */
  #enter(keys: readonly KeyString[], slot: number, isCurrent: boolean, shown: number): void {
    const [{ keepAlive, recent, ticks: tick }, keyspace] = [this.#tracking, this.#keyspace.name];
    const hasGap = recent.hasGap(keyspace, this.#startedAt);
    const mayLackOwnWrite = this.#tracker.options?.noLoop === true && !this.needsFootprint;
    let count = 0;
    for (const key of keys) {
      const revision = this.#revisions?.get(this.#partitionOf(key)) ?? shown;
      if (mayLackOwnWrite) this.#compareWithOwnWrites(key, revision);
      const isOutdated = hasGap || (!isCurrent && recent.hasChanged(keyspace, key, this.#startedAt));
      this.#tracker.onRead(key, { keyspace, slot, revision, tick }, isOutdated);
      if (++count % PROGRESS_ARGUMENTS === 0) keepAlive();
    }
  }
}
