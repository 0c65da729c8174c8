/**
 * The disasters of a mixed world (../../DESIGN.md). Each takes place after the run, in a world of its own that begins with the
 * disks of one moment, so that the run's own clients and checks need no exception for lost writes.
 */
import type { ReplicaId } from '../../../../base/brand.js';
import { isKvorumError, KvorumError } from '../../../../base/errors/error.js';
import { createPrng, type Prng } from '../../../../base/prng.js';
import { revisionFloor } from '../../../../base/revision-floor.js';
import type { KvReader } from '../../../../kv/types.js';
import { StoppedDirectory } from '../../../../replica/control/offline/directory.js';
import { missingPartitions, planRecovery, recoverAlone } from '../../../../replica/control/offline/recover.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import { holdersOf } from '../../../../replica/routing/keyspace-admin.js';
import { raiseForRestore } from '../../../../replica/routing/restored-revision.js';
import type { Keyspace } from '../../../../replica/router.js';
import { TAGS } from '../../clients/mixed/client.js';
import type { MixedStatistics } from '../../clients/mixed/statistics.js';
import { knowsAddress } from '../../plan/nemesis/readdress.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import type { DisasterPlan } from '../../plan/plan.js';
import { chance, pick } from '../../plan/random.js';
import { MIXED_KEYSPACE } from '../../world/options.js';
import type { Served } from '../../world/served.js';
import { Violation, type SimProcess, type World } from '../../world/types.js';
import { Aftermath, keyspaceAt, systemAt, written } from './aftermath.js';
import { intentsFor, tenureIn, type HeldKeys, type Moment, type Moments } from './moments.js';

/** The time from the end of one world to the next, by the clock that is furthest ahead. */
const GAP_MS = 5000;
/** A keyspace that only disasters create, so that each of them has missed its tokens in the earlier ones. */
const LATER_KEYSPACE = 'later';
/** A semisync leader counts a lost follower as available for some seconds. */
const NOTICE_POLLS = 50;
const POLL_MS = 200;

export interface DisastersOptions {
  /** The world whose run has ended. */
  readonly world: World;
  readonly moments: Moments;
  readonly statistics: MixedStatistics;
  /** Creates a world with the same topology, and without faults. */
  createWorld(prng: Prng): World;
}

/** Runs the disasters one after the other. Throws Violation. */
export async function surviveDisasters(options: DisastersOptions): Promise<void> {
  const { moments, world } = options;
  const latestMs = ({ processes }: World): number => Math.max(...[...processes.values()].map((each) => each.wallMs));
  let wallMs = latestMs(world);
  for (const [plan, moment] of moments.drawn) {
    const prng = createPrng(plan.seed).fork('disaster');
    const next = options.createWorld(prng.fork('world'));
    try {
      await new Disaster({ ...options, world: next, wallMs: wallMs + GAP_MS, moment, prng })[plan.kind]();
    } catch (error) {
      throw error instanceof Violation ? within(plan, moment, error) : error;
    } finally {
      world.time.fold(next.time.hash);
      next.close();
    }
    wallMs = Math.max(wallMs, latestMs(next));
  }
}

function within({ kind }: DisasterPlan, { survivor }: Moment, { invariant, message }: Violation): Violation {
  return new Violation(invariant, `in the disaster "${kind}" of ${survivor}, ${message.slice(invariant.length + 2)}`);
}

function partitionOf(keyspace: Keyspace, tag: string): Keyspace {
  return keyspace.partitions?.groups[keyspace.partitions.of(tag)] ?? keyspace;
}

/** Whether the system group has a majority without `lost`. A removal of the moment goes on, and takes a voter away. */
function keepsMajority(world: World, lost: readonly SimProcess[]): boolean {
  const all = [...world.processes.values()];
  const removed = all.flatMap(({ member }) => member?.memberships.latest.membership.removed ?? []);
  const isLeaving = (each: SimProcess): boolean => intentsFor(world, each).some(({ state }) => state === 'leaving');
  const staying = all.filter((each) => !lost.includes(each) && !removed.includes(each.id) && !isLeaving(each));
  return staying.length > lost.length;
}

interface DisasterOptions extends DisastersOptions {
  readonly wallMs: number;
  readonly moment: Moment;
  readonly prng: Prng;
}

/** One method per kind of disaster. */
class Disaster {
  readonly #options: DisasterOptions;
  /** The last token of each lock in this world, by keyspace and tag. */
  readonly #tokens = new Map<string, number>();

  constructor(options: DisasterOptions) {
    this.#options = options;
  }

  /** A follower misses some tokens, and is promoted by force when all other members are down. */
  async promotion(): Promise<void> {
    const { moment, prng, wallMs, world } = this.#options;
    const cluster = new Aftermath(world, wallMs, moment.machines);
    const tag = pick(prng, TAGS);
    const at = (served: Served): Keyspace => partitionOf(keyspaceAt(served, MIXED_KEYSPACE), tag);
    await cluster.ensure(MIXED_KEYSPACE);
    await this.#take(cluster, MIXED_KEYSPACE, tag);
    const holders = await this.#holders(cluster, MIXED_KEYSPACE, tag);
    await this.#awaitRecord(cluster, holders);
    const [forced, ...others] = shuffled(prng, holders);
    if (forced === undefined || others.length === 0 || forced.served === null || !at(forced.served).can.writeQuorum)
      return;
    const racksOf = (some: readonly SimProcess[]): number => new Set(some.map(({ id }) => forced.rackOf(id))).size;
    // Where racks are shared, the others may acknowledge nothing without the rack of the forced member.
    const isNeeded = racksOf(holders) < holders.length && racksOf(others) < racksOf(holders);
    if (others.length > 1 && !isNeeded) await this.#takeWithout(cluster, forced, MIXED_KEYSPACE, tag);
    for (const other of others) other.crash('nothing');
    world.network.healAll();
    const promote = async (served: Served): Promise<number> => {
      const semisync = at(served).admin?.semisync;
      if (!semisync) throw new KvorumError('not_member');
      return (await semisync.promote(true)).epoch;
    };
    const epoch = await cluster.ask('the forced promotion', promote, forced);
    const group = forced.served === null ? undefined : at(forced.served).admin?.status().group;
    const isBeyond = ({ served }: SimProcess): boolean => {
      const member = group === undefined ? undefined : served?.members.get(group);
      return member !== undefined && !isLeaderless(member) && (member.term ?? 0) > epoch;
    };
    // Writes resume once half of the members follow. More of them could go on without the forced one.
    // A write needs other racks, so the operator first starts one member of each.
    const isFirstOfRack = (process: SimProcess): boolean =>
      [forced, ...others].find(({ id }) => forced.rackOf(id) === forced.rackOf(process.id)) === process;
    const inOrder = [...others.filter(isFirstOfRack), ...others.filter((each) => !isFirstOfRack(each))];
    const followers = inOrder.slice(0, Math.max(1, Math.ceil(holders.length / 2) - 1));
    for (const follower of followers) follower.start();
    const haveMet = (): boolean => followers.every((each) => knowsAddress(each, forced) && knowsAddress(forced, each));
    await cluster.until('the exchange of addresses', haveMet);
    // Only two causes may end the forced epoch: a follower's higher one, and the delay or restart of an address remedy.
    const isFenced = followers.some(isBeyond);
    if (isFenced) await cluster.until('the end of the forced epoch', () => isBeyond(forced));
    if (isFenced || cluster.hasVouched) await cluster.ask('the repeated promotion', promote, forced);
    await this.#take(cluster, MIXED_KEYSPACE, tag, forced);
    this.#count('forcedPromotions');
  }

  /** A placed partition loses most of its holders, or all, while the cluster keeps its majority. */
  async partition(): Promise<void> {
    const { moment, prng, wallMs, world } = this.#options;
    const cluster = new Aftermath(world, wallMs, moment.machines);
    const tag = pick(prng, TAGS);
    await cluster.ensure(MIXED_KEYSPACE);
    for (const name of [MIXED_KEYSPACE, 'default']) {
      const holders = shuffled(prng, await this.#holders(cluster, name, tag));
      const lost = holders.slice(0, Math.ceil(holders.length / 2));
      if (holders.length === cluster.processes.length || !keepsMajority(world, lost)) continue;
      await this.#take(cluster, name, tag);
      const survivor = holders.at(-1);
      if (survivor !== undefined && holders.length > 2) await this.#takeWithout(cluster, survivor, name, tag);
      if (chance(prng, 0.3)) await this.#beginSplit(cluster, name);
      for (const process of lost) process.crash('nothing');
      world.network.healAll();
      await this.#recoverPartitions(cluster, lost);
      for (const each of [tag, ...TAGS]) await this.#take(cluster, name, each);
      this.#count('partitionsRecovered');
      return;
    }
  }

  /** Only the disk of one moment is left, and the others have gone on until the end of the run. */
  async majority(): Promise<void> {
    const { moment, prng, wallMs, world } = this.#options;
    const machines = moment.machines.map((machine) => ({ ...machine, disk: machine.disk.clone() }));
    const lacking: number[] = [];
    for (const { disk, id } of machines) {
      const stopped = await StoppedDirectory.open(`${world.topology.dataDir}/${id}`, disk);
      try {
        const plans = planRecovery(stopped);
        for (const { holders, keyspace, partition } of missingPartitions(stopped, plans))
          if (keyspace === MIXED_KEYSPACE && !holders.includes(id)) lacking.push(partition);
        await recoverAlone(stopped, plans, prng.uint32().toString(16).padStart(32, 'f'), wallMs);
      } catch (error) {
        // A replica that a group has removed, or has yet to add, is refused, as documented: its copy is incomplete.
        if (moment.isChanging && isKvorumError(error) && error.code === 'not_member') return;
        throw isKvorumError(error) ? new Violation('disaster-survived', `kvorum recover: ${error.message}`) : error;
      } finally {
        await stopped.close();
      }
    }
    const cluster = new Aftermath(world, wallMs, machines);
    await cluster.ensure('default');
    const isSameTenure = await cluster.ask('the records', async ({ records }) => {
      return tenureIn(records().find(({ config }) => config.name === MIXED_KEYSPACE)) === moment.held?.tenure;
    });
    await this.#recoverPartitions(cluster, []);
    if (isSameTenure && moment.held !== undefined) await this.#checkKept(cluster, moment.held, lacking);
    await this.#takeAboveAll(cluster);
    this.#count('majoritiesRecovered');
  }

  /** A new cluster gets the revisions of a backup of the moment. Only the keys of a restore are left out, which are plain writes. */
  async restore(): Promise<void> {
    const { moment, wallMs, world } = this.#options;
    const cluster = new Aftermath(world, wallMs, null);
    const saved = Math.max(0, ...(moment.held?.revisions.values() ?? []));
    await cluster.ensure(MIXED_KEYSPACE);
    await cluster.ask('the restore', (served) => {
      const revision = revisionFloor(served.time.nowMs(), saved);
      return written((waiter) => raiseForRestore(served.router, keyspaceAt(served, MIXED_KEYSPACE), revision, waiter));
    });
    await this.#takeAboveAll(cluster);
    this.#count('restores');
  }

  #count(kind: 'forcedPromotions' | 'majoritiesRecovered' | 'partitionsRecovered' | 'restores'): void {
    const { moment, statistics } = this.#options;
    statistics[kind]++;
    if (moment.isInSplit) statistics.disastersInSplits++;
  }

  #holders(cluster: Aftermath, name: string, tag: string): Promise<readonly SimProcess[]> {
    return cluster.ask(`the holders of ${name}`, async (served) =>
      holdersOf(partitionOf(keyspaceAt(served, name), tag)).map((id) => cluster.process(id)),
    );
  }

  /** Waits for the holders that have missed the creation of the mixed keyspace. Such a replica has no member in its groups. */
  async #awaitRecord(cluster: Aftermath, holders: readonly SimProcess[]): Promise<void> {
    const createdAt = ({ served }: SimProcess): number => served?.createdAt(MIXED_KEYSPACE) ?? 0;
    const created = Math.max(...cluster.processes.map(createdAt));
    await cluster.until(`the record of ${MIXED_KEYSPACE}`, () => holders.every((each) => createdAt(each) >= created));
  }

  /** Takes a lock, and checks its token against the last one, and against `least`. */
  async #take(cluster: Aftermath, name: string, tag: string, at?: SimProcess, least = 0): Promise<void> {
    const { moments, statistics } = this.#options;
    const token = await cluster.token(name, tag, at);
    const last = Math.max(least, this.#tokens.get(`${name} ${tag}`) ?? 0);
    if (token <= last)
      throw new Violation('fencing-tokens-rise', `the lock ${tag} in ${name} gets token ${token}, after ${last}`);
    this.#tokens.set(`${name} ${tag}`, token);
    moments.highest.set(name, Math.max(moments.highest.get(name) ?? 0, token));
    statistics.disasterTokens++;
  }

  /** Cuts a replica off, and takes tokens that it misses. */
  async #takeWithout(cluster: Aftermath, absent: SimProcess, name: string, tag: string): Promise<void> {
    const others = cluster.processes.filter((each) => each !== absent);
    absent.crash('nothing');
    for (let left = 3; left > 0; left--) await this.#take(cluster, name, tag);
    for (const { id } of others) {
      cluster.world.network.cut(id, absent.id, false);
      cluster.world.network.cut(absent.id, id, false);
    }
    absent.start();
  }

  /** Takes locks in the mixed keyspace and two others, whose tokens must be above those of all earlier worlds. */
  async #takeAboveAll(cluster: Aftermath): Promise<void> {
    const { moments, prng } = this.#options;
    const others = [...moments.highest.keys()].filter((name) => name !== MIXED_KEYSPACE && name !== LATER_KEYSPACE);
    for (const name of [MIXED_KEYSPACE, LATER_KEYSPACE, ...shuffled(prng, others).slice(0, 1)]) {
      const least = moments.highest.get(name);
      await cluster.ensure(name);
      for (const tag of TAGS) await this.#take(cluster, name, tag, undefined, least);
    }
  }

  /** Requests a split, and lets it take some of its steps. */
  async #beginSplit(cluster: Aftermath, name: string): Promise<void> {
    await cluster.ask(
      'a split',
      async (served) =>
        void systemAt(served)
          .split(name)
          .catch(() => undefined),
    );
    await cluster.wait(this.#options.prng.between(0, 300));
  }

  /** Runs `kvorum keyspace recover` once the cluster has noticed all losses, and cancels a split if that asks for it. */
  async #recoverPartitions(cluster: Aftermath, lost: readonly SimProcess[]): Promise<void> {
    const ids: readonly ReplicaId[] = lost.map(({ id }) => id);
    const isNoticed = ({ served }: SimProcess): boolean =>
      (served?.router.system?.recovery.unavailable.length ?? 0) > 0;
    for (let left = NOTICE_POLLS; left > 0 && lost.length > 0 && !cluster.processes.some(isNoticed); left--)
      await cluster.wait(POLL_MS);
    await cluster.wait(4 * cluster.world.topology.timing.electionTimeoutMs[1]);
    await cluster.ask('kvorum keyspace recover', async (served) => {
      const system = systemAt(served);
      for (const { keyspace } of system.splits) await system.cancelSplit(keyspace);
      await system.recovery.recover({ lost: ids, dryRun: false });
    });
  }

  /** Checks that the survivor has the keys that it held, except in the partitions that the records give to others. */
  async #checkKept(cluster: Aftermath, { revisions }: HeldKeys, lacking: readonly number[]): Promise<void> {
    for (const [key, held] of revisions) {
      const found = await cluster.ask(`the read of ${key}`, (served) => {
        const keyspace = keyspaceAt(served, MIXED_KEYSPACE);
        if (lacking.includes(keyspace.partitions?.of(key) ?? 0)) return Promise.resolve(held);
        const level = keyspace.can.writeQuorum ? 'strong' : 'linearizable';
        return new Promise<number>((resolve, reject) => {
          const onReadable = (_token: number, reader: KvReader): void => resolve(reader.get(key)?.modRevision ?? 0);
          keyspace.read(level, { onReadable, onError: (_token, error) => reject(error) }, 0, { keys: [key] });
        });
      });
      if (found < held)
        throw new Violation('survivor-keeps-keys', `${key} was held at revision ${held}, and is at ${found} now`);
      this.#options.statistics.keysSurvived++;
    }
  }
}
