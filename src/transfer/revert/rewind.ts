/** Makes keyspaces exactly what they were, while they are closed to clients (DESIGN.md). */
import { hasLeader } from '../../base/engines.js';
import { KvorumError } from '../../base/errors/error.js';
import { utcText } from '../../base/time-text.js';
import type { KeyString } from '../../kv/types.js';
import type { CopiedKey } from '../../replica/group-admin.js';
import type { Rewind } from '../../replica/system-control.js';
import { checkCluster } from '../archive/catalog.js';
import type { Chain } from '../archive/contents.js';
import type { Choice } from '../archive/coverage.js';
import { settleMoves } from '../archive/moves.js';
import { replayChains } from '../archive/replay.js';
import type { Catalog } from '../archive/source.js';
import { keyspaceIn } from '../backup/format/settings.js';
import { Difference, type Differing } from './difference.js';
import { LogFollower } from './log-follower.js';
import { finishes, unfinishedText, type Unfinished } from './rewind-text.js';
import { ScratchMap } from './scratch-map.js';
import type { Outcome } from './target.js';
import type { RevertOptions } from './undo.js';
import { UnitSender, unitOf } from './unit-sender.js';
import { itemsOf } from './values.js';

export interface RewindRequest {
  readonly atMs: number;
  /** All keyspaces of that time and of the present if empty. */
  readonly keyspaces: readonly string[];
  readonly prefix: KeyString;
  /** The archive's sources for that time. */
  readonly choices: readonly Choice[];
}

export interface RewindOptions extends RevertOptions {
  /** Creates the keyspaces that were dropped since. */
  readonly create: (names: readonly string[]) => Promise<void>;
  /** Gets the rewind that keeps keyspaces closed if this command ends now, whenever that changes; null once they are open. */
  readonly onClosed?: (unfinished: Unfinished | null) => void;
}

export interface RewoundKeyspace {
  readonly keyspace: string;
  readonly isCreated: boolean;
  restored: number;
  deleted: number;
}

export interface Rewound {
  readonly keyspaces: readonly RewoundKeyspace[];
  /** A time at which the archive has the abandoned state, and for how long the keyspaces were closed. Null in a dry run. */
  readonly abandonedMs: number | null;
  readonly pauseMs: number | null;
}

/**
 * The pause lasts at least as long as the round that catches up with the clients just before it. A round of `shortMs` is short
 * enough. One of up to `longMs` is too if rounds no longer shrink, as over a slow link. Rounds that stay longer end the command.
 */
const ROUND = { shortMs: 1000, longMs: 10_000, shrinking: 0.75, futileMax: 3 } as const;
/** The wait for the leaders to close their partitions. */
const CLOSING_MS_MAX = 30_000;

export async function rewind(request: RewindRequest, options: RewindOptions): Promise<Rewound> {
  const { cluster, isDryRun, scratch, tail } = options;
  const { atMs, choices, prefix } = request;
  const catalog = await cluster.catalog();
  checkCluster(tail.target.address, tail.contents.summary, catalog);
  const existing = Object.keys(catalog.settings.keyspaces);
  const named =
    request.keyspaces.length > 0 ? request.keyspaces : [...choices.map(({ keyspace }) => keyspace), ...existing];
  const keyspaces = [...new Set(named)].sort();
  const unfinished = catalog.rewind?.endedMs === null ? catalog.rewind : null;
  if (unfinished !== null && unfinished.abandonedMs !== null && !finishes({ keyspaces, prefix }, unfinished))
    throw new KvorumError('rewind_superseded', unfinishedText(unfinished));
  options.onClosed?.(unfinished);
  const chains = choices.flatMap((choice) => chainsOf(choice, catalog));
  const dropped = keyspaces.filter((name) => !existing.includes(name));
  const followed = keyspaces.filter((name) => !isDryRun || !dropped.includes(name));
  await tail.reach(catalog.completeMs, keyspaces, cluster, options);
  await tail.checkOwner(keyspaces, cluster, options);
  options.progress?.line(`replaying the archive, and comparing ${keyspaces.join(', ')} with ${utcText(atMs)}`);
  const past = await replayChains(chains, atMs, {
    ...options,
    target: tail.target,
    contents: tail.contents,
    newStore: () => scratch.newStore(),
  });
  const moved = settleMoves(past);
  if (dropped.length > 0 && !isDryRun) await options.create(dropped);
  const { completeMs: fromMs } = await cluster.catalog();
  await tail.reach(fromMs, keyspaces, cluster, options);
  const follower = new LogFollower({ ...options, keyspaces: followed, fromMs, toMs: Infinity });
  const map = new ScratchMap(scratch.newStore());
  let compared = 0;
  const onCompared = (keys: number): void => {
    compared += keys;
    options.progress?.show(() => `compared ${compared} keys`);
  };
  const differences = keyspaces.map(
    (keyspace) =>
      new Difference({
        keyspace,
        prefix,
        past: past.filter(({ chain }) => chain.place.keyspace === keyspace),
        moved: moved.get(keyspace) ?? new Map(),
        present: () => follower.partitionsOf(keyspace),
        map,
        onCompared,
      }),
  );
  const run = new RewindRun({ ...options, follower, map, differences, atMs, prefix, dropped });
  return isDryRun ? await run.plan() : await run.carryOut(catalog.rewind ?? null);
}

/** Throws unless the keyspace can take back all that it held. */
function chainsOf(choice: Choice, { settings }: Catalog): readonly Chain[] {
  const { keyspace } = choice;
  const others = 'Choose other keyspaces with --keyspace, and restore this one without --rewind';
  if ('copy' in choice)
    throw new KvorumError('time_not_archived', `The archive has only a copy of ${keyspace} for that time. ${others}`);
  const { conflicts, engine } = keyspaceIn(settings.keyspaces, keyspace)?.options ?? {};
  const { place } = choice.chains[0] as Chain;
  const holdsAll = hasLeader({ engine: engine as string })
    ? place.conflicts !== 'siblings'
    : !hasLeader(place) && [conflicts, 'lww'].includes(place.conflicts);
  if (engine === undefined || holdsAll) return choice.chains;
  throw new KvorumError(
    'unsupported_by_engine',
    `${keyspace} has another engine or other conflicts now, which may not hold its keys of that time. ${others}`,
  );
}

interface RunOptions extends RewindOptions, Pick<RewindRequest, 'atMs' | 'prefix'> {
  readonly follower: LogFollower;
  readonly map: ScratchMap;
  readonly differences: readonly Difference[];
  readonly dropped: readonly string[];
}

class RewindRun {
  readonly #options: RunOptions;
  readonly #keyspaces: readonly string[];
  readonly #load: number;
  /** The time of the last batch that was replayed. */
  #lastMs = 0;
  #written = 0;

  constructor(options: RunOptions) {
    this.#options = options;
    this.#keyspaces = options.differences.map(({ keyspace }) => keyspace);
    this.#load = options.random();
  }

  /** Brings the present states and their differences up to `atMs`. */
  async #catchUp(atMs: number): Promise<void> {
    const { cluster, differences, follower, map, tail } = this.#options;
    await tail.reach(atMs, this.#keyspaces, cluster, this.#options);
    for await (const {
      payload,
      timeMs,
      track: { partition },
    } of follower.batches()) {
      differences[this.#keyspaces.indexOf(partition.chain.place.keyspace)]?.apply(partition, payload);
      this.#lastMs = Math.max(this.#lastMs, timeMs);
      if (map.isFull) await map.flush();
    }
    for (const difference of differences) await difference.compare();
  }

  async #nowMs(): Promise<number> {
    return (await this.#options.cluster.catalog()).completeMs;
  }

  /** Lets `onKey` do its part for each key that differs. */
  async #visit(
    difference: Difference,
    nowMs: number,
    onKey: (differing: Differing) => Promise<void> | undefined,
  ): Promise<RewoundKeyspace> {
    const { keyspace } = difference;
    const counts = { keyspace, isCreated: this.#options.dropped.includes(keyspace), restored: 0, deleted: 0 };
    for (const differing of difference.keys(nowMs)) {
      counts[differing.wanted === null ? 'deleted' : 'restored']++;
      await onKey(differing);
    }
    return counts;
  }

  async plan(): Promise<Rewound> {
    const { differences, map, onKey } = this.#options;
    await this.#catchUp(0);
    await map.flush();
    const [nowMs, keyspaces] = [await this.#nowMs(), [] as RewoundKeyspace[]];
    for (const difference of differences) {
      const { keyspace } = difference;
      keyspaces.push(
        await this.#visit(difference, nowMs, ({ key, wanted }) =>
          onKey({ keyspace, key, action: wanted === null ? 'delete' : 'restore' }),
        ),
      );
    }
    return { keyspaces, abandonedMs: null, pauseMs: null };
  }

  async carryOut(last: Rewind | null): Promise<Rewound> {
    const { atMs, clock, cluster, differences, map, onClosed, prefix, progress, random, tail } = this.#options;
    const isTakeover = last?.endedMs === null;
    await this.#catchUp(0);
    this.#refuseImports();
    await this.#prepare(isTakeover);
    const [owner, startMs] = [random().toString(36), clock.monotonicMs()];
    const chosen = { target: tail.target.address, atMs, keyspaces: this.#keyspaces, prefix };
    progress?.line(`closing ${this.#keyspaces.join(', ')}. If this command is killed, kvorum doctor says how to go on`);
    onClosed?.({ ...chosen, abandonedMs: isTakeover ? last.abandonedMs : null });
    const begin = async (): ReturnType<typeof cluster.rewind> => {
      const { nowMs, rewind: begun } = await cluster.rewind({ step: 'close', after: last?.id ?? 0, owner, ...chosen });
      const abandonedMs = await this.#awaitClosed(begun.id, nowMs);
      return await cluster.rewind({ step: 'write', id: begun.id, abandonedMs });
    };
    const { nowMs, rewind: closed } = await begin().catch(async (error: unknown) => {
      await this.#reopenUnchanged(owner).catch(() => undefined);
      throw error;
    });
    onClosed?.(closed);
    await map.flush();
    const writes = differences.map((difference) => this.#write(difference, closed.id, nowMs));
    await Promise.allSettled(writes); // The temporary stores must outlive every reader.
    const keyspaces = await Promise.all(writes);
    await cluster.rewind({ step: 'open', id: closed.id });
    onClosed?.(null);
    return { keyspaces, abandonedMs: closed.abandonedMs, pauseMs: clock.monotonicMs() - startMs };
  }

  /** Catches up with the clients, until little is left for the pause. */
  async #prepare(isClosed: boolean): Promise<void> {
    const { clock, map, progress } = this.#options;
    for (let [shortestMs, futile] = [Infinity, 0]; futile < ROUND.futileMax;) {
      const startMs = clock.monotonicMs();
      if (!isClosed) await this.#stageLarge();
      await map.flush();
      await this.#catchUp(await this.#nowMs());
      const roundMs = clock.monotonicMs() - startMs;
      const isSteady = roundMs > ROUND.shrinking * shortestMs;
      if (isClosed || roundMs <= (isSteady ? ROUND.longMs : ROUND.shortMs)) return;
      progress?.show(() => `catching up with the clients, ${(roundMs / 1000).toFixed(1)} s behind`);
      [shortestMs, futile] = roundMs < shortestMs ? [roundMs, 0] : [shortestMs, futile + 1];
    }
    const detail = `This command stays over ${ROUND.longMs / 1000} s behind the writes to ${this.#keyspaces.join(', ')}, and has closed nothing. Run it nearer to the archive or on a faster machine, or stop the busiest clients`;
    throw new KvorumError('archive_behind', detail);
  }

  #refuseImports(): void {
    const importing = this.#keyspaces.find((name) =>
      this.#options.follower.partitionsOf(name).some(({ reader }) => reader?.isImporting),
    );
    if (importing !== undefined)
      throw new KvorumError(
        'usage',
        `An import --follow into ${importing} is unfinished: end it with kvorum import --finish first`,
      );
  }

  /** Stages large collections while clients still go on, so that a change of one element does not pause them for the whole key. */
  async #stageLarge(): Promise<void> {
    const { cluster, differences, follower } = this.#options;
    for (const difference of differences) {
      const { keyspace, large } = difference;
      if (!follower.partitionsOf(keyspace).some(({ chain }) => hasLeader(chain.place))) continue;
      const sender = new UnitSender(cluster, keyspace, { rewindId: 0, load: this.#load });
      for (const key of large.splice(0)) {
        const wanted = difference.past(key);
        const last = wanted && (await sender.stage(itemsOf(wanted, 0)));
        if (last !== null) difference.onStaged(last);
      }
    }
  }

  /** Waits until the archive has the entry that closes each partition. Resolves to a time at which it has them all. */
  async #awaitClosed(id: number, closedMs: number): Promise<number> {
    const { clock, follower, tail } = this.#options;
    const isClosed = (name: string): boolean => {
      const partitions = follower.partitionsOf(name);
      const isWhole = partitions.length === partitions[0]?.chain.place.partitions;
      return isWhole && partitions.every(({ reader }) => reader === null || reader.rewindId === id);
    };
    await this.#catchUp(closedMs);
    for (const untilMs = clock.monotonicMs() + CLOSING_MS_MAX; !this.#keyspaces.every(isClosed);) {
      if (clock.monotonicMs() > untilMs)
        throw new KvorumError(
          'no_leader',
          `Some partitions have not closed: ${this.#keyspaces.filter((name) => !isClosed(name)).join(', ')}`,
        );
      await this.#catchUp(tail.reachOf(this.#keyspaces) + 1);
    }
    const abandonedMs = Math.max(closedMs, this.#lastMs);
    await this.#catchUp(abandonedMs);
    return abandonedMs;
  }

  /** Ends a rewind that has failed before it could change a key. */
  async #reopenUnchanged(owner: string): Promise<void> {
    const { cluster, onClosed, progress } = this.#options;
    const { rewind: record = null } = await cluster.catalog();
    if (record?.owner !== owner || record.abandonedMs !== null)
      return onClosed?.(record?.endedMs === null ? record : null);
    await cluster.rewind({ step: 'open', id: record.id });
    onClosed?.(null);
    progress?.line(`reopened ${this.#keyspaces.join(', ')}: no key has changed`);
  }

  async #write(difference: Difference, rewindId: number, nowMs: number): Promise<RewoundKeyspace> {
    const { cluster, progress, random } = this.#options;
    const { keyspace } = difference;
    const senderOf = (load: number): UnitSender => new UnitSender(cluster, keyspace, { rewindId, load });
    // A collection is sent again under another load id, since a part of the staged one may be left.
    const [ofStaged, sender] = [senderOf(this.#load), senderOf(random())];
    const check = (outcome: Outcome): void => {
      if (outcome !== 'done') throw refusalOf(keyspace, outcome);
      if (++this.#written % 500 === 0) progress?.show(() => `wrote ${this.#written} keys`);
    };
    const send = async (key: KeyString, wanted: CopiedKey | null): Promise<void> => {
      if (wanted === null) return await sender.add(unitOf({ deleted: [{ key, revision: 0 }] }), check);
      const last = 'values' in wanted ? wanted : await sender.stage(itemsOf(wanted, 0));
      if (last === null) check('lost');
      else await sender.add(unitOf({ items: [last] }), check);
    };
    const lost: (readonly [KeyString, CopiedKey])[] = [];
    for (const record of difference.moves()) await sender.add(unitOf({ moves: [record] }), check);
    const counts = await this.#visit(difference, nowMs, ({ key, staged, wanted }) => {
      if (staged === undefined || wanted === null) return send(key, wanted);
      const onOutcome = (outcome: Outcome): unknown => (outcome === 'done' ? check(outcome) : lost.push([key, wanted]));
      return ofStaged.add(unitOf({ items: [staged] }), onOutcome);
    });
    await ofStaged.finish();
    for (const [key, wanted] of lost) await send(key, wanted);
    await sender.finish();
    return counts;
  }
}

function refusalOf(keyspace: string, outcome: Outcome): KvorumError {
  const cause =
    outcome === 'too_large'
      ? 'a single value exceeds the budget of its leader, which needs a larger heap or limits.commandTimeMs'
      : 'its leader has not kept the first chunks of a collection';
  return new KvorumError('command_failed', `${keyspace} has refused a write of the rewind: ${cause}`);
}
