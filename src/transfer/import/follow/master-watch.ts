/** Watches a master and its replicas, because a deposed master may call itself the master for a long time. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError, type KvorumError } from '../../../base/errors/error.js';
import { kvorumLine } from '../../../base/shell.js';
import { atHost, RedisConnection, type Info, type RedisAddress } from '../../shared/redis.js';
import type { Checkpoint } from '../applier/checkpoint.js';
import { OtherHistory, type FollowContext } from './context.js';
import type { MasterLink } from './master-link.js';
import { afterReading, isSuspect, replicasIn, standingOf, usesWait, type Standing } from './source-rules.js';
import { adviseMaster, ask, askOnce, checkSuspension, infoOf, PROBE_MS } from './source.js';

const POLL_MS = 1000;
/** The replicas of one master that are remembered. */
const REPLICAS_MAX = 64;
/** The longest wait for a failover at the finish. */
const UNDECIDED_MS = 30_000;

async function probe(address: RedisAddress, hasAnswered: boolean): Promise<Info | 'down' | 'silent'> {
  return await askOnce(address, PROBE_MS, infoOf).catch((error: unknown) => {
    if (!isKvorumError(error)) throw error;
    return hasAnswered && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
      ? 'down'
      : 'silent';
  });
}

export class MasterWatch implements Disposable {
  readonly #link: MasterLink;
  readonly #checkpoint: Checkpoint;
  readonly #context: FollowContext;
  readonly #closing = new AbortController();
  readonly #startMs = performance.now();
  #standing: Standing = { kind: 'master' };
  /** The last INFO, and whether the server has failed to answer since. */
  #info: Info | null = null;
  #isLost = false;
  #failure: unknown = null;

  constructor(link: MasterLink, checkpoint: Checkpoint, context: FollowContext) {
    this.#link = link;
    this.#checkpoint = checkpoint;
    this.#context = context;
    this.#run().catch((error: unknown) => (this.#failure = error));
  }

  /** Throws once the server has become a replica, or is unreachable and has a successor. */
  check(): void {
    if (this.#failure !== null) throw this.#failure;
    const standing = this.#standing;
    if (standing.kind === 'demoted' || (standing.kind === 'superseded' && this.#isLost)) throw this.#refusal(standing);
  }

  /** Throws unless the server is the master now. */
  async confirm(): Promise<void> {
    for (const sinceMs = performance.now(); ; await sleep(POLL_MS)) {
      checkSuspension(this.#context);
      const standing = await ask(this.#link.address, this.#context, async (redis) => {
        const reply = await redis.ifAllowed((each) => each.call('PUBSUB', 'NUMSUB', '__sentinel__:hello'));
        return await this.#observe(redis, Array.isArray(reply) && Number(reply[1]) > 0);
      });
      if (standing.kind === 'master') return;
      if (standing.kind !== 'undecided' || performance.now() - sinceMs > UNDECIDED_MS) throw this.#refusal(standing);
      this.#context.progress.show(() => `waiting: ${this.#textOf(standing)}`);
    }
  }

  /** Throws if a promotion may have preceded the import. The copy has caught up by then, so `--finish` loses nothing. */
  checkInUse(): void {
    if (this.#info === null || !isSuspect(this.#checkpoint.state, this.#info)) return;
    this.#adviseFinish();
    throw new OtherHistory(
      'follow_stopped',
      `${this.#link.name} may be deposed: its replicas left before the import, and it has taken no write since the import began. If one was promoted, follow that one with --overwrite. Do not switch yet`,
    );
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    for (let redis: RedisConnection | null = null; ; await sleep(POLL_MS, null, { signal })) {
      try {
        redis ??= await RedisConnection.open(this.#link.address, this.#context.silenceMs, signal);
        const standing = await this.#observe(redis, false);
        if (standing.kind !== this.#standing.kind && standing.kind !== 'master' && standing.kind !== 'demoted')
          this.#context.progress.line(`warning: ${this.#textOf(standing)}`);
        [this.#standing, this.#isLost] = [standing, false];
        this.#link.review(this.#info, usesWait(await redis.info('commandstats')));
      } catch (error) {
        // The link reports an outage.
        if (!isKvorumError(error)) throw error;
        redis?.close();
        redis = null;
        this.#link.review(null, false);
        if (this.#info !== null && !signal.aborted)
          [this.#standing, this.#isLost] = [await this.#judge(this.#info, new Map(), false), true];
      }
    }
  }

  /** Whether each replica that was ever seen has answered the importer, and was then no successor, by host. */
  get #known(): Readonly<Record<string, boolean>> {
    return this.#checkpoint.state.replicas?.[this.#link.address.url.host] ?? {};
  }

  #remember(host: string, hasAnswered: boolean): void {
    const known = Object.fromEntries(Object.entries({ ...this.#known, [host]: hasAnswered }).slice(-REPLICAS_MAX));
    this.#checkpoint.note({ replicas: { ...this.#checkpoint.state.replicas, [this.#link.address.url.host]: known } });
  }

  async #observe(redis: RedisConnection, hasSentinel: boolean): Promise<Standing> {
    const info = (this.#info = await redis.requiredInfo());
    this.#checkpoint.note(afterReading(this.#checkpoint.state, info));
    if (info.has('shutdown_in_milliseconds')) this.#link.leaveAt(Number(info.get('master_repl_offset')));
    return await this.#judge(info, replicasIn(info), hasSentinel);
  }

  /** Asks the replicas that are new, or that `listed` does not show in contact with the master. The finish asks all that answer. */
  async #judge(info: Info, listed: ReadonlyMap<string, boolean>, hasSentinel: boolean): Promise<Standing> {
    const added = [...listed.keys()].filter((host) => !(host in this.#known));
    for (const host of added) this.#remember(host, false);
    const departed = new Map<string, Info | 'down' | 'silent'>();
    const probes = Object.entries(this.#known).map(async ([host, hasAnswered]) => {
      const isInContact = listed.get(host) === true;
      if (isInContact && !added.includes(host) && !(hasAnswered && this.#context.finish.aborted)) return;
      const answer = await probe(atHost(this.#link.address, host), hasAnswered);
      if (typeof answer !== 'string') this.#remember(host, true);
      // Behind a partition, a master lists a promoted replica for some seconds. Behind NAT, the address may be another server's.
      const isPromoted = typeof answer !== 'string' && answer.get('master_replid2') === info.get('master_replid');
      if (!isInContact || isPromoted) departed.set(host, answer);
    });
    await Promise.all(probes);
    const standing = standingOf({ info, departed, hasSentinel, watchedMs: performance.now() - this.#startMs });
    // A successor that goes down may have taken writes.
    if (standing.kind === 'superseded') this.#remember(standing.host, false);
    return standing;
  }

  #textOf(standing: Exclude<Standing, { kind: 'master' }>): string {
    const { name } = this.#link;
    if (standing.kind === 'undecided') return `${name} ${standing.reason}`;
    if (standing.kind === 'demoted') return `${name} has become a replica of ${standing.host}`;
    if (standing.kind === 'superseded') return `${name} may be deposed: ${standing.host} has been promoted`;
    return `${name} may be deposed: its replica ${standing.host} has left, and does not answer`;
  }

  #adviseFinish(): void {
    const { connection, findings } = this.#context;
    const text = `only if the applications never left ${this.#link.name}, and have stopped, accept the copy:`;
    findings.warn(text, kvorumLine(['import', '--finish'], connection));
  }

  #refusal(standing: Exclude<Standing, { kind: 'master' }>): KvorumError {
    if (standing.kind !== 'undecided') adviseMaster(atHost(this.#link.address, standing.host), this.#context);
    if (standing.kind === 'superseded' || standing.kind === 'doubtful') this.#adviseFinish();
    return new OtherHistory('follow_stopped', `${this.#textOf(standing)}. Do not switch yet`);
  }

  [Symbol.dispose](): void {
    this.#closing.abort();
  }
}
