import { localSource } from '../../../../api/archive-source.js';
import { hurryArchivers, stepRewind, systemFor } from '../../../../api/revert-steps.js';
import { RevertWrites } from '../../../../api/revert-writes.js';
import { authorOf } from '../../../../base/author.js';
import { isKvorumError, KvorumError } from '../../../../base/errors/error.js';
import type { Prng } from '../../../../base/prng.js';
import type { Scheduler } from '../../../../base/scheduler.js';
import type { Router } from '../../../../replica/router.js';
import { SimulatedFileSystem } from '../../../../storage/memory/simulated-file-system.js';
import { RunHost, RunStore } from '../../../../storage/runs/index.js';
import { completeCatalog } from '../../../../transfer/archive/catalog.js';
import { withRecentObjects } from '../../../../transfer/archive/recent-objects.js';
import { openArchive } from '../../../../transfer/archive/segments.js';
import { ArchiveTail } from '../../../../transfer/revert/archive-tail.js';
import { decodeUnits, encodeUnits, type RevertTarget, type RewindStep } from '../../../../transfer/revert/target.js';
import type { RevertOptions } from '../../../../transfer/revert/undo.js';
import { chance, pick } from '../../plan/random.js';
import type { World } from '../../world/types.js';
import { RemoteSource } from '../archive/source.js';
import type { Bucket } from '../archive/target.js';
import type { Cluster } from '../mixed/cluster.js';

const AUTHOR = authorOf(null, 'kvorum', '');
/** Far shorter than in production, so that commands also fail. */
const RETRY_MS = { pause: 20, total: 4000 } as const;

/** Some commands read the archive from afar, and more slowly than the archiver writes it. */
const DISTANT = { chance: 0.25, roundTripMsMax: 200 } as const;

/** The requests at which a command may be struck. */
export type Request = RewindStep['step'] | 'keys';

/** A command is killed, or stands still until `resume`, when it sends a request or gets the answer. */
export interface CommandFault {
  readonly kind: 'kill' | 'stall';
  readonly request: Request;
  readonly isAnswered: boolean;
}

export interface CommandOptions {
  readonly cluster: Cluster;
  readonly time: World['time'];
  readonly bucket: Bucket;
  readonly prng: Prng;
  readonly fault: CommandFault | null;
  /** Runs before a request is sent. */
  readonly beforeRequest?: (request: Request) => Promise<void>;
}

/** One run of `kvorum undo` or `restore --rewind`: the cluster, the bucket and the temporary stores as that process reaches them. */
export class CommandProcess implements RevertTarget {
  isDead = false;
  /** True once the command has begun to write keys. */
  hasWritten = false;
  /** Resolves when the fault strikes. */
  readonly struck: Promise<'struck'>;
  readonly #options: CommandOptions;
  readonly #source: RemoteSource;
  #onStruck = (): void => undefined;
  #hasStruck = false;
  /** Resolves when the command goes on. */
  #running = Promise.resolve();
  resume = (): void => undefined;

  constructor(options: CommandOptions) {
    this.#options = options;
    this.#source = new RemoteSource({ ...options, isCutOff: () => false });
    this.struck = new Promise((resolve) => (this.#onStruck = () => resolve('struck')));
  }

  catalog: RevertTarget['catalog'] = () => this.#call(null, (router) => completeCatalog(localSource(router)));
  hurry: RevertTarget['hurry'] = () => this.#call(null, hurryArchivers);
  rewind: RevertTarget['rewind'] = (step) => this.#call(step.step, (router) => stepRewind(router, step));

  write: RevertTarget['write'] = async (name, units, mode) => {
    const body = encodeUnits(units).slice();
    this.hasWritten = true;
    const send = (): ReturnType<RevertTarget['write']> =>
      this.#call('keys', async (router) => {
        systemFor(router);
        const keyspace = router.keyspace(name);
        if (keyspace === undefined) throw new KvorumError('not_member');
        return await new RevertWrites(router, keyspace, mode, AUTHOR).run(decodeUnits(body));
      });
    // A request whose answer was lost is sent again, and an addition is not idempotent by itself.
    if (units.some(({ additions }) => additions.length > 0) && chance(this.#options.prng, 0.5)) await send();
    return await send();
  };

  /** Opens the archive, and returns the options of both commands. */
  async open(onKey: RevertOptions['onKey']): Promise<RevertOptions> {
    const { bucket, cluster, prng } = this.#options;
    const target = bucket.targetOf({ isDead: false, onTorn: () => undefined });
    const distanceMs = chance(prng, DISTANT.chance) ? prng.between(0, DISTANT.roundTripMsMax) : 0;
    cluster.statistics.revert.distantCommands += Number(distanceMs > 0);
    // The client of a real bucket repeats its requests too.
    const get = async (name: string): Promise<Uint8Array | null> => {
      const object = await this.#retried(() => target.get(name));
      if (distanceMs > 0) await cluster.sleep(distanceMs);
      return object;
    };
    const patient = withRecentObjects({ ...target, get });
    const { contents, damage } = await this.#retried(() => openArchive(patient));
    if (contents === null || damage.length > 0) throw damage[0] ?? new KvorumError('time_not_archived');
    const scheduler: Scheduler = {
      nextTurn: (task) => void cluster.after(0, task),
      every: () => () => undefined,
      after: (delayMs, task) => cluster.after(delayMs, task),
    };
    const fs = new SimulatedFileSystem();
    const host = new RunHost({ fs, scheduler, jobs: 'none' });
    let stores = 0;
    const newStore = (): RunStore => {
      fs.makeDirSync(`/${++stores}`);
      return new RunStore(host, `/${stores}`);
    };
    return {
      tail: new ArchiveTail(patient, contents),
      cluster: this,
      scratch: { newStore, discard: () => Promise.resolve() },
      clock: { monotonicMs: () => cluster.nowMs },
      scheduler,
      isDryRun: false,
      random: () => 1 + prng.uint32(),
      onKey,
      warn: (warning) => cluster.trace?.('operator', warning),
    };
  }

  async #call<T>(request: Request | null, call: (router: Router) => Promise<T>): Promise<T> {
    const { beforeRequest, cluster, prng } = this.#options;
    if (request !== null) await beforeRequest?.(request);
    await this.#pass(request, false);
    const answer = await this.#retried(async () => {
      await this.#running;
      const sent = this.#source.ask(pick(prng, cluster.replicas), (_source, { served }) => call(served.router));
      // A command that dies while its request is under way leaves that request behind.
      if (this.#options.fault?.kind === 'kill') this.#strike(request, false);
      return await sent;
    });
    if (request !== null) cluster.trace?.('operator', `${request}: ${JSON.stringify(answer)}`);
    await this.#pass(request, true);
    return answer;
  }

  #pass(request: Request | null, isAnswered: boolean): Promise<void> {
    if (isAnswered || this.#options.fault?.kind === 'stall') this.#strike(request, isAnswered);
    return this.#running;
  }

  #strike(request: Request | null, isAnswered: boolean): void {
    const { cluster, fault } = this.#options;
    if (this.#hasStruck || fault?.request !== request || fault.isAnswered !== isAnswered) return;
    this.#hasStruck = true;
    this.isDead = fault.kind === 'kill';
    this.#running = new Promise((resolve) => this.isDead || (this.resume = resolve));
    cluster.statistics.revert[this.isDead ? 'commandsKilled' : 'commandsStalled']++;
    cluster.trace?.('operator', `the command is struck: ${JSON.stringify(fault)}`);
    this.#onStruck();
  }

  async #retried<T>(attempt: () => Promise<T>): Promise<T> {
    const { cluster } = this.#options;
    for (const untilMs = cluster.nowMs + RETRY_MS.total; ; await cluster.sleep(RETRY_MS.pause)) {
      try {
        return await attempt();
      } catch (error) {
        if (!isKvorumError(error) || error.spec.retry === 'never' || cluster.nowMs > untilMs) throw error;
      }
    }
  }
}
