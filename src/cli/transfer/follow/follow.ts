/** `kvorum import --follow`: replicates all masters of a Redis into the cluster. ../README.md has the design. */
import { fstatSync } from 'node:fs';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { assertDefined } from '../../../base/assert.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { HASH_SLOTS, hashSlot } from '../../../base/hash-slot.js';
import { CollectionSupport } from '../collection-support.js';
import type { ImportSource } from '../import-source.js';
import { barText, bytesText } from '../progress.js';
import { RedisFiles } from '../redis-files/file-source.js';
import { layoutOf, mastersOf } from '../redis-source.js';
import { RedisConnection, type RedisAddress, type SlotRange } from '../redis.js';
import { withRetries } from '../retries.js';
import { ItemSender } from '../senders.js';
import { Applier } from './applier.js';
import { Checkpoint } from './checkpoint.js';
import { otherHistory, RETRY_MS, StartOver, type FollowContext } from './context.js';
import { Databases } from './databases.js';
import { heldRecords, holdUntil, release } from './held-expiries.js';
import { changeLibraries } from './libraries.js';
import { MasterLink } from './master-link.js';

/** The feature level from which every replica checks the conditions of `POST /commands`. */
const FOLLOW_LEVEL = 4;
const IDLE_MS = 5;
const LAYOUT_CHECK_MS = 5000;
/** The horizon of held expiries must outlast a load or a scan, so it grows by a second per MB of snapshot. */
const HORIZON = { minMs: 15 * 60_000, bytesPerMs: 1000 } as const;
/** Covers the error of the importer's estimate of the cluster time. */
const CLOCK_MARGIN_MS = 10_000;

async function asking<Result>(
  address: RedisAddress,
  { silenceMs }: FollowContext,
  ask: (redis: RedisConnection) => Promise<Result>,
): Promise<Result> {
  const redis = await RedisConnection.open(address, silenceMs);
  return await ask(redis).finally(() => redis.close());
}

/** Returns the slots of a Redis Cluster, or null for a single master. */
async function slotsOf(redis: RedisConnection): Promise<readonly SlotRange[] | null> {
  const [info, slots] = [await redis.info(), await redis.slots()];
  if (!info.has('master_repl_offset'))
    throw new KvorumError(
      'external_refused',
      `${redis.name} does not tell its offset: allow INFO, or stop the writers and import without --follow`,
    );
  if (slots === null && info.get('role') !== 'master')
    throw new KvorumError('usage', `${redis.name} is a replica, whose offset may lag: follow its master`);
  if (slots !== null && slots.reduce((sum, { first, last }) => sum + last - first + 1, 0) < HASH_SLOTS)
    throw new KvorumError(
      'external_unavailable',
      `${redis.name} is a Redis Cluster in which some slots have no master`,
    );
  return slots;
}

/** Follows until `finish` is signalled and the cluster has caught up. Returns the commands since the snapshot or restart. */
export async function follow(address: RedisAddress, context: FollowContext): Promise<number> {
  const { client, progress, targets } = context;
  if (!targets.chosen(0).hasLeader || (await CollectionSupport.of(client)).level < FOLLOW_LEVEL)
    throw new KvorumError(
      'usage',
      '--follow needs a raft or semisync default keyspace, and 0.5 or later on every replica',
    );
  let slots = await asking(address, context, slotsOf);
  using checkpoint = await Checkpoint.claim(client);
  const { layout, partitions, positions } = checkpoint.state;
  // Without an offset to continue from, nothing shows that the earlier run had this source.
  if ((positions === null || layout !== layoutOf(slots)) && Object.keys(partitions).length > 0 && !context.overwrite)
    throw new KvorumError(
      'usage',
      'An earlier --follow cannot be continued: add --overwrite to empty its databases and start over',
    );
  if (!checkpoint.isNew && positions === null) progress.line('starting over: the last run left no offset');
  for (;;) {
    try {
      using attempt = new Attempt(address, slots, checkpoint, context);
      return await attempt.run();
    } catch (error) {
      if (!(error instanceof StartOver)) {
        await recordFailure(checkpoint, error);
        throw error;
      }
      progress.line(`starting over: ${error.message}`);
      await checkpoint.save({ positions: null });
      slots = await withRetries(RETRY_MS, () => asking(address, context, slotsOf));
    }
  }
}

/** Removes the checkpoint of a run that wrote nothing, and prevents a resumption behind a command that failed. */
async function recordFailure(checkpoint: Checkpoint, error: unknown): Promise<void> {
  const { libraries, partitions } = checkpoint.state;
  if (Object.keys(partitions).length + libraries.length === 0) await checkpoint.remove();
  else if (isKvorumError(error) && ['data_left_out', 'bad_request'].includes(error.code))
    await checkpoint.save({ positions: null });
}

/** One pass from a snapshot or a checkpoint to the end, or to StartOver. */
class Attempt implements Disposable {
  readonly #address: RedisAddress;
  readonly #slots: readonly SlotRange[] | null;
  readonly #checkpoint: Checkpoint;
  readonly #context: FollowContext;
  readonly #databases: Databases;
  readonly #links: readonly MasterLink[];

  constructor(
    address: RedisAddress,
    slots: readonly SlotRange[] | null,
    checkpoint: Checkpoint,
    context: FollowContext,
  ) {
    const { layout, positions } = checkpoint.state;
    if (positions !== null && layout !== layoutOf(slots)) throw new StartOver('the source has other masters or slots');
    this.#address = address;
    this.#slots = slots;
    this.#checkpoint = checkpoint;
    this.#context = context;
    this.#databases = new Databases(context, checkpoint);
    this.#links = (slots === null ? [address] : mastersOf(slots)).map(
      (master, at) => new MasterLink(master, positions?.[at], context),
    );
  }

  async run(): Promise<number> {
    const { findings, progress } = this.#context;
    while (this.#links.some(({ stream }) => stream === null)) {
      this.#check();
      progress.show(() => `waiting for the source: ${bytesText(this.#snapshotBytes)} of its snapshot`);
      await sleep(IDLE_MS);
    }
    const { positions } = this.#checkpoint.state;
    if (positions === null) await this.#load();
    else {
      await this.#databases.reopen();
      await this.#extendHold();
      progress.line(`continuing from offset ${positions.map(({ offset }) => offset).join(', ')}`);
    }
    const appliers = this.#links.map((link, master) => this.#applierOf(link, master));
    await this.#stream(appliers);
    await this.#catchUp(appliers);
    // Once keys expire by the cluster's clock, the stream no longer applies to them.
    await this.#checkpoint.save({ positions: null });
    const databases = [...this.#databases.open.values()];
    await Promise.all(databases.map(release));
    if (positions !== null || databases.some(({ lanes }) => lanes.some((lane) => lane.hasLostReplies)))
      findings.warn(
        'the replies to a batch may have been lost in an interruption: only --verify would reveal a command that failed in it',
      );
    await Promise.all(databases.flatMap(({ lanes }) => lanes.map((lane) => lane.removeMarker())));
    await this.#checkpoint.remove();
    return appliers.reduce((sum, { commands }) => sum + commands, 0);
  }

  get #snapshotBytes(): number {
    return this.#links.reduce((sum, { snapshot }) => sum + (snapshot === null ? 0 : fstatSync(snapshot.fd).size), 0);
  }

  #check(): void {
    this.#checkpoint.check();
    for (const link of this.#links) link.check();
  }

  #applierOf({ address, stream }: MasterLink, master: number): Applier {
    const own = this.#slots?.filter((range) => range.master.url.host === address.url.host);
    const serves = (key: string): boolean => {
      const slot = hashSlot(key);
      return own?.some(({ first, last }) => first <= slot && slot <= last) ?? true;
    };
    const context = { ...this.#context, checkpoint: this.#checkpoint, databases: this.#databases, master, serves };
    return new Applier(assertDefined(stream, 'the link is synchronized'), context);
  }

  async #load(): Promise<void> {
    const { client, findings, nowMs, progress } = this.#context;
    const [checkpoint, databases] = [this.#checkpoint, this.#databases];
    const horizonMs = Math.max(checkpoint.state.horizonMs, HORIZON.minMs + this.#snapshotBytes / HORIZON.bytesPerMs);
    const heldUntilMs = nowMs() + horizonMs;
    await using files = new RedisFiles(this.#context);
    const sources: ImportSource[] = [];
    for (const { snapshot } of this.#links) {
      const file = assertDefined(snapshot, 'a full synchronization has a snapshot');
      sources.push(await files.sourceOfSnapshot(file, (records) => heldRecords(records, databases.open, heldUntilMs)));
    }
    await databases.reopen();
    for (const { database } of sources.flatMap(({ targets }) => targets)) await databases.get(database ?? 0);
    const sender = new ItemSender(client, () => undefined);
    for (const [at, source] of sources.entries()) {
      for await (const { done, items, target } of source.pages()) {
        // A failed link is noticed only after the load: no frame may be in flight when the import starts over.
        checkpoint.check();
        await sender.addDistinct(target.view.keyspace, items);
        progress.show(() => `${barText((at + done) / sources.length)} loading the snapshot`);
      }
    }
    const { keys } = await sender.finish();
    findings.check('--follow takes all keys or stops');
    const codes = new Map(sources.flatMap(({ libraries }) => libraries.map(({ code, name }) => [name, code] as const)));
    await changeLibraries(client, checkpoint, { deleted: 'all', loaded: [...codes.values()] });
    for (const link of this.#links) link.dropSnapshot();
    const positions = this.#links.map(({ stream }) => assertDefined(stream, 'the link is synchronized').start);
    await checkpoint.save({ positions, layout: layoutOf(this.#slots), heldUntilMs, horizonMs });
    progress.line(`${keys} keys loaded`);
  }

  #checkHold(): void {
    const { heldUntilMs, horizonMs } = this.#checkpoint.state;
    if (this.#context.nowMs() + CLOCK_MARGIN_MS < heldUntilMs) return;
    this.#checkpoint.note({ horizonMs: 2 * horizonMs });
    throw new StartOver('keys may have expired in the cluster while the import was interrupted');
  }

  async #extendHold(): Promise<void> {
    const heldUntilMs = this.#context.nowMs() + this.#checkpoint.state.horizonMs;
    this.#context.progress.line('scanning the cluster for keys that expire soon');
    for (const database of this.#databases.open.values()) await holdUntil(database, heldUntilMs);
    this.#checkHold();
    await this.#checkpoint.save({ heldUntilMs });
  }

  async #checkLayout(): Promise<void> {
    if (this.#slots === null) return;
    const slots = await withRetries(RETRY_MS, () => asking(this.#address, this.#context, slotsOf));
    if (layoutOf(slots) !== layoutOf(this.#slots)) throw new StartOver('the source has other masters or slots');
  }

  /** Applies one batch of each master, and returns the lag in milliseconds. */
  async #step(appliers: readonly Applier[]): Promise<number> {
    this.#check();
    const { heldUntilMs, horizonMs } = this.#checkpoint.state;
    if (this.#context.nowMs() > heldUntilMs - horizonMs / 2) await this.#extendHold();
    let isIdle = true;
    for (const applier of appliers) if (await applier.step()) isIdle = false;
    this.#checkHold();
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
    while (!finish.aborted) {
      if ((await this.#step(appliers)) < 1000 && !isAnnounced) {
        isAnnounced = true;
        progress.line('in sync: stop the writers, then press Ctrl-C');
      }
      if (nowMs() - checkedMs < LAYOUT_CHECK_MS) continue;
      await this.#checkLayout();
      checkedMs = nowMs();
    }
  }

  /** Applies everything up to the masters' present offsets. */
  async #catchUp(appliers: readonly Applier[]): Promise<void> {
    const infos = await Promise.all(
      this.#links.map(({ address }) =>
        withRetries(RETRY_MS, () =>
          asking(address, this.#context, (redis) => redis.ask((each) => each.info('replication'))),
        ),
      ),
    );
    for (const [at, applier] of appliers.entries()) {
      const info = infos[at] ?? '';
      if (!info.includes(`master_replid:${applier.position.replicationId}`)) throw otherHistory('The source', false);
      const offset = Number(/^master_repl_offset:(\d+)/m.exec(info)?.[1]);
      while (applier.position.offset < offset) await this.#step(appliers);
    }
    await this.#checkLayout();
  }

  [Symbol.dispose](): void {
    for (const link of this.#links) link.close();
    this.#databases[Symbol.dispose]();
  }
}
