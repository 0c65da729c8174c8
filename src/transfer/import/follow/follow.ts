/** `kvorum import --follow`: replicates all masters of a Redis into the cluster. ../README.md has the design. */
import { fstatSync } from 'node:fs';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { assertDefined } from '../../../base/assert.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import type { RestoringClient } from '../../shared/cluster/frame-sender.js';
import { ItemSender } from '../../shared/cluster/senders.js';
import { barText, bytesText } from '../../shared/progress.js';
import type { Info, RedisAddress, SlotRange } from '../../shared/redis.js';
import { withRetries } from '../../shared/retries.js';
import { Applier } from '../applier/applier.js';
import { Checkpoint, checkpointMarker } from '../applier/checkpoint.js';
import { Databases } from '../applier/databases.js';
import { handOver } from '../applier/finish.js';
import { readJournal } from '../applier/journal.js';
import type { CommandStream } from '../applier/stream.js';
import { warnOfStored } from '../bound-tally.js';
import type { ImportSource } from '../import-source.js';
import { RedisFiles } from '../redis-files/file-source.js';
import { layoutOf, mastersOf } from '../redis/redis-source.js';
import { largestAccounts } from './accounts.js';
import {
  CHOICES,
  OtherHistory,
  otherHistory,
  RETRY_MS,
  StartOver,
  UNFINISHED,
  type FollowContext,
  type Position,
} from './context.js';
import { changeLibraries, functionRunner } from './libraries.js';
import { MasterLink } from './master-link.js';
import { MasterWatch } from './master-watch.js';
import { checkCluster, checkEmptyOnes, checkSnapshots, checkTarget, warnOfHabits } from './obstacles.js';
import { Relays } from './relay.js';
import { afterSync, hasWritten, snapshotPauseMs } from './source-rules.js';
import { ask, askOnce, checkPatience, checkSuspension, infoOf, isMigrating, settledSlots, slotsOf } from './source.js';
import { HttpTarget } from './target.js';

const IDLE_MS = 5;
const PAUSE_STEP_MS = 100;
const CHECK_MS = 5000;
/** The time for which the source must take no write at the end: at first, and after it has taken one. */
const QUIET_MS = [300, 3000] as const;

interface RunHistory {
  /** True once any attempt has reached the stream. */
  hasStreamed: boolean;
  /** The time at which the present attempt has reached it. */
  streamsSinceMs: number;
  readonly relays: Relays;
}

/** Follows until `finish` is signalled and the cluster has caught up. Returns the commands since the snapshot or restart. */
export async function follow(address: RedisAddress, context: FollowContext): Promise<number> {
  const { progress, targets } = context;
  await checkCluster(context);
  using cluster = new HttpTarget(context);
  let slots = await askOnce(address, context.silenceMs, slotsOf).catch(async (error: unknown) => {
    if ((await checkpointMarker(cluster).read()) !== null) context.findings.warn(UNFINISHED);
    throw error;
  });
  using checkpoint = await Checkpoint.claim(cluster, true);
  await checkpoint.recallSyncs();
  const { databases, excluded = [], layout, positions } = checkpoint.state;
  const excludesAlike = isDeepStrictEqual(excluded, targets.exclusions.patterns);
  let resumes = positions !== null && layout === layoutOf(slots) && excludesAlike;
  // Without an offset to continue from, nothing shows that the earlier run had this source.
  if (!resumes && Object.keys(databases).length > 0 && !context.overwrite)
    throw new KvorumError(
      'follow_stopped',
      `An earlier --follow cannot be continued${excludesAlike ? '' : ' with another --exclude'}. ${CHOICES}`,
    );
  if (!resumes && !checkpoint.isNew) progress.line('starting over: the last run left no offset for this source');
  const history: RunHistory = { hasStreamed: false, streamsSinceMs: Infinity, relays: new Relays() };
  for (let pauseMs = 0; ; resumes = false) {
    history.streamsSinceMs = Infinity;
    try {
      await pause(pauseMs, context);
      if (!resumes) slots = await settledSlots(address, context);
      using attempt = new Attempt(address, slots, checkpoint, cluster, context);
      return await attempt.run(resumes, history);
    } catch (error) {
      if (!(error instanceof StartOver)) {
        await recordFailure(checkpoint, error, context);
        throw error;
      }
      pauseMs = snapshotPauseMs(pauseMs, performance.now() - history.streamsSinceMs);
      progress.line(
        `starting over: ${error.message}; in ${pauseMs / 1000} s a new snapshot will replace the cluster's copy`,
      );
    }
  }
}

/** Ctrl-C ends one pause early, because the writers are then waiting. */
async function pause(pauseMs: number, context: FollowContext): Promise<void> {
  const [endMs, wasFinishing] = [performance.now() + pauseMs, context.finish.aborted];
  while (performance.now() < endMs && context.finish.aborted === wasFinishing) {
    checkSuspension(context);
    await sleep(PAUSE_STEP_MS);
  }
}

/** Removes the checkpoint of a run that wrote nothing, and prevents a resumption behind a command that failed. */
async function recordFailure(checkpoint: Checkpoint, error: unknown, { findings }: FollowContext): Promise<void> {
  const { databases, libraries } = checkpoint.state;
  const code = isKvorumError(error) ? error.code : 'internal';
  if (code === 'check_failed') return;
  if (Object.keys(databases).length + libraries.length === 0) return await checkpoint.remove();
  findings.warn(UNFINISHED);
  if (code === 'data_left_out' || code === 'bad_request') await checkpoint.save({ positions: null });
}

/** One pass from a snapshot or a checkpoint to the end, or to StartOver. */
class Attempt implements Disposable {
  readonly #address: RedisAddress;
  readonly #slots: readonly SlotRange[] | null;
  readonly #checkpoint: Checkpoint;
  readonly #context: FollowContext;
  readonly #cluster: HttpTarget;
  readonly #databases: Databases;
  #links: readonly MasterLink[] = [];
  #watches: readonly MasterWatch[] = [];
  /** The keyspaces whose bound has been reported as exceeded. */
  readonly #overfull = new Set<string>();

  constructor(
    address: RedisAddress,
    slots: readonly SlotRange[] | null,
    checkpoint: Checkpoint,
    cluster: HttpTarget,
    context: FollowContext,
  ) {
    this.#address = address;
    this.#slots = slots;
    this.#checkpoint = checkpoint;
    this.#context = context;
    this.#cluster = cluster;
    this.#databases = new Databases(cluster, checkpoint);
  }

  async run(resumes: boolean, history: RunHistory): Promise<number> {
    const [checkpoint, databases] = [this.#checkpoint, this.#databases];
    await databases.reopen();
    await (resumes
      ? this.#resume(history.relays)
      : this.#load(history.relays, this.#context.overwrite && !history.hasStreamed));
    const appliers = this.#links.map(({ stream }, master) =>
      this.#applierOf(assertDefined(stream, 'the link is synchronized'), master),
    );
    [history.hasStreamed, history.streamsSinceMs] = [true, performance.now()];
    try {
      await this.#stream(appliers);
      // The first confirmation may wait, and must not leave a gap behind the last check for writers.
      await this.#confirmMasters();
      await this.#awaitQuiet(appliers);
      await this.#confirmMasters();
      for (const watch of this.#watches) watch.checkInUse();
    } catch (error) {
      // The spool may hold the only copy of the last writes.
      if (error instanceof OtherHistory || (isKvorumError(error) && error.code.startsWith('external_'))) {
        for (const link of this.#links) link.disconnect();
        while (await this.#apply(appliers));
        await checkpoint.save();
      }
      throw error;
    }
    await this.#warnOfBounds(true);
    const change = await databases.foreignChange();
    await handOver(checkpoint, databases);
    if (change !== null)
      throw new KvorumError('check_failed', `${change}. The import has finished: run --verify before you switch`);
    return appliers.reduce((sum, { commands }) => sum + commands, 0);
  }

  async #connect(relays: Relays, positions: readonly Position[] | null): Promise<void> {
    const masters = this.#slots === null ? [this.#address] : mastersOf(this.#slots);
    const onSync = (master: Info, server: Info): void =>
      this.#checkpoint.note(afterSync(this.#checkpoint.state, master, server));
    this.#links = masters.map((master, at) => new MasterLink(master, positions?.[at], this.#context, relays, onSync));
    this.#watches = this.#links.map((link) => new MasterWatch(link, this.#checkpoint, this.#context));
    let [bytes, sinceMs] = [0, performance.now()];
    while (this.#links.some(({ stream }) => stream === null)) {
      this.#check();
      if (bytes !== this.#snapshotBytes) [bytes, sinceMs] = [this.#snapshotBytes, performance.now()];
      checkPatience(this.#context, sinceMs);
      this.#context.progress.show(() => `waiting for the source: ${bytesText(this.#snapshotBytes)} of its snapshot`);
      await sleep(IDLE_MS);
    }
  }

  /** Returns a change that the importer has not made, which only `--overwrite` may discard. */
  async #discardableChange(): Promise<string | null> {
    const change = await this.#databases.foreignChange();
    if (change !== null && !this.#context.overwrite) throw new KvorumError('follow_stopped', `${change}. ${CHOICES}`);
    return change;
  }

  async #resume(relays: Relays): Promise<void> {
    const change = await this.#discardableChange();
    if (change !== null) throw new StartOver(change);
    const journal = await readJournal(this.#cluster, this.#checkpoint);
    if (journal !== null) await this.#applierOf(journal, journal.master).redo();
    const { positions } = this.#checkpoint.state;
    await this.#connect(relays, positions);
    this.#context.progress.line(`continuing from offset ${(positions ?? []).map(({ offset }) => offset).join(', ')}`);
  }

  get #snapshotBytes(): number {
    return this.#links.reduce((sum, { snapshot }) => sum + (snapshot === null ? 0 : fstatSync(snapshot.fd).size), 0);
  }

  #check(): void {
    this.#checkpoint.check();
    checkSuspension(this.#context);
    // In a Redis Cluster, the slots lead to the new master.
    if (this.#slots === null) for (const watch of this.#watches) watch.check();
    for (const link of this.#links) link.check();
  }

  #applierOf(stream: CommandStream, master: number): Applier {
    const [checkpoint, { client, nowMs }] = [this.#checkpoint, this.#context];
    const parts = { checkpoint, cluster: this.#cluster, databases: this.#databases };
    return new Applier(stream, { ...parts, master, nowMs, runFunction: functionRunner(client, checkpoint) });
  }

  /** Empties the importer's databases, which keep the earlier copy until all snapshots have arrived. */
  async #discardCopy(acceptsOtherHistory: boolean): Promise<void> {
    const { layout, positions } = this.#checkpoint.state;
    for (const [at, { name, stream }] of this.#links.entries()) {
      const known = layout === layoutOf(this.#slots) ? positions?.[at]?.replicationId : undefined;
      if (known !== undefined && known !== stream?.start.replicationId && !acceptsOtherHistory)
        throw otherHistory(name, false);
    }
    await this.#discardableChange();
    await this.#databases.discard();
  }

  /** Records the revisions after a load. A load takes an unknown number of them, so only a count shows keys of others. */
  async #adopt(loadedKeys: number): Promise<void> {
    await this.#databases.adopt();
    let keys = 0;
    for (const { keyspace } of this.#databases.open.values())
      keys += await withRetries(RETRY_MS, () => this.#cluster.keyspace(keyspace.name).client.count());
    if (keys > loadedKeys) throw new KvorumError('follow_stopped', `Another client wrote during the load. ${CHOICES}`);
  }

  /** `--overwrite` does not accept a history that began during this run: Redis may have restarted empty. */
  async #load(relays: Relays, acceptsOtherHistory: boolean): Promise<void> {
    await this.#connect(relays, null);
    if (await isMigrating(this.#slots, this.#context)) throw new StartOver('slots of the Redis Cluster are moving');
    await this.#checkLayout();
    const { client, findings, overwrite, progress } = this.#context;
    const [checkpoint, databases] = [this.#checkpoint, this.#databases];
    // No key of the snapshot has expired: the stream may still renew it, or else deletes it.
    await using files = new RedisFiles({ ...this.#context, nowMs: () => 0 });
    const sources: ImportSource[] = [];
    for (const { snapshot } of this.#links) {
      const file = assertDefined(snapshot, 'a full synchronization has a snapshot');
      sources.push(await files.sourceOfSnapshot(file));
    }
    const used = sources.flatMap(({ targets }) => targets);
    for (const target of used) await checkTarget(target, this.#cluster, this.#context);
    await checkEmptyOnes(this.#address, used, this.#cluster, this.#context);
    await checkSnapshots(sources, this.#context);
    await ask(this.#address, this.#context, (redis) => warnOfHabits(redis, used, findings));
    this.#reportWarnings();
    await this.#discardCopy(acceptsOtherHistory);
    checkpoint.note({ excluded: this.#context.targets.exclusions.patterns });
    for (const { database } of sources.flatMap(({ targets }) => targets)) await databases.get(database ?? 0, overwrite);
    const restoreItems: RestoringClient['restoreItems'] = async (keyspace, items, options) => {
      await checkpoint.checkLease();
      return await client.restoreItems(keyspace, items, { ...options, importing: true });
    };
    const sender = new ItemSender({ restoreItems }, () => undefined);
    for (const [at, source] of sources.entries()) {
      for await (const page of source.pages()) {
        const { done, items, target } = page;
        // A failed link is noticed only after the load: no frame may be in flight when the import starts over.
        checkpoint.check();
        await sender.addDistinct(target.view.keyspace, items);
        progress.show(() => `${barText((at + done) / sources.length)} loading the snapshot`);
      }
    }
    const { keys } = await sender.finish();
    findings.check('--follow takes all keys or stops');
    await this.#adopt(keys);
    const codes = new Map(sources.flatMap(({ libraries }) => libraries.map(({ code, name }) => [name, code] as const)));
    await changeLibraries(client, checkpoint, { deleted: 'all', loaded: [...codes.values()] });
    for (const link of this.#links) link.dropSnapshot();
    const positions = this.#links.map(({ stream }) => assertDefined(stream, 'the link is synchronized').start);
    await checkpoint.save({ positions, layout: layoutOf(this.#slots) });
    progress.line(`${keys} keys loaded`);
  }

  async #checkLayout(): Promise<void> {
    if (this.#slots === null) return;
    const slots = await ask(this.#address, this.#context, slotsOf);
    if (layoutOf(slots) !== layoutOf(this.#slots)) throw new StartOver('the source has other masters or slots');
  }

  /** Applies one batch of each master. Returns false if none was waiting. */
  async #apply(appliers: readonly Applier[]): Promise<boolean> {
    let hasApplied = false;
    for (const applier of appliers) if (await applier.step()) hasApplied = true;
    return hasApplied;
  }

  /** Applies what is waiting, and returns the lag in milliseconds. */
  async #step(appliers: readonly Applier[]): Promise<number> {
    this.#check();
    const isIdle = !(await this.#apply(appliers));
    const lagMs = Math.max(...appliers.map(({ lag }) => lag.ms));
    this.#context.progress.show(() => {
      if (this.#links.some(({ isUp }) => !isUp)) return 'lag unknown: the link to the source is down';
      return `lag ${(lagMs / 1000).toFixed(1)} s, ${bytesText(appliers.reduce((sum, { lag }) => sum + lag.bytes, 0))}`;
    });
    await (isIdle ? sleep(IDLE_MS) : nextTurn());
    return lagMs;
  }

  async #stream(appliers: readonly Applier[]): Promise<void> {
    const { finish, nowMs, progress } = this.#context;
    let [isAnnounced, checkedMs] = [false, nowMs()];
    let change: string | null = null;
    while (!finish.aborted) {
      if ((await this.#step(appliers)) < 1000 && !isAnnounced) {
        isAnnounced = true;
        progress.line('in sync: stop the writers, then press Ctrl-C');
      }
      if (nowMs() - checkedMs < CHECK_MS) continue;
      await this.#checkLayout();
      await this.#warnOfBounds(false);
      checkedMs = nowMs();
      if (change !== null) continue;
      change = await this.#databases.foreignChange();
      if (change !== null) progress.line(`warning: ${change}, and may differ from the source`);
    }
  }

  #reportWarnings(): void {
    const { findings, progress } = this.#context;
    for (const line of findings.takeWarnings()) progress.line(line);
  }

  /** Reads the cluster's own account, since the data and the bounds may have changed after the snapshot. */
  async #warnOfBounds(isLast: boolean): Promise<void> {
    const views = isLast
      ? largestAccounts(this.#context)
      : withRetries(RETRY_MS, () => this.#context.client.keyspaces());
    for (const view of await views) {
      const { bound, database = -1, keyspace } = view;
      const isDue = isLast || (!this.#overfull.has(keyspace) && bound?.counting === false);
      if (isDue && database in this.#checkpoint.state.databases && warnOfStored(this.#context, view))
        this.#overfull.add(keyspace);
    }
    this.#reportWarnings();
  }

  async #confirmMasters(): Promise<void> {
    await this.#checkLayout();
    await Promise.all(this.#watches.map((watch) => watch.confirm()));
  }

  #infos(): Promise<Info[]> {
    return Promise.all(this.#links.map(({ address }) => ask(address, this.#context, infoOf)));
  }

  /** Catches up with a source that takes no more writes. Throws if it keeps taking some. */
  async #awaitQuiet(appliers: readonly Applier[]): Promise<void> {
    let infos = await this.#infos();
    for (const quietMs of QUIET_MS) {
      const [before, endMs] = [infos, performance.now() + quietMs];
      await this.#catchUp(appliers, before);
      while (performance.now() < endMs) await this.#step(appliers);
      infos = await this.#infos();
      if (!infos.some((info, at) => hasWritten(before[at] ?? info, info))) return;
    }
    await this.#checkpoint.save();
    throw new KvorumError(
      'follow_stopped',
      'The source takes writes after Ctrl-C: a writer still runs. Stop it, and continue with the same command',
    );
  }

  /** Applies everything up to the masters' offsets in `infos`. */
  async #catchUp(appliers: readonly Applier[], infos: readonly Info[]): Promise<void> {
    for (const [at, applier] of appliers.entries()) {
      if (infos[at]?.get('master_replid') !== applier.position.replicationId) throw otherHistory('The source', false);
      const offset = Number(infos[at].get('master_repl_offset'));
      for (let sinceMs = performance.now(); applier.position.offset < offset; checkPatience(this.#context, sinceMs)) {
        const before = applier.position.offset;
        await this.#step(appliers);
        if (applier.position.offset > before) sinceMs = performance.now();
      }
    }
  }

  [Symbol.dispose](): void {
    for (const watch of this.#watches) watch[Symbol.dispose]();
    for (const link of this.#links) link.close();
  }
}
