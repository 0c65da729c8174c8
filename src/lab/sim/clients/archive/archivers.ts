import { Archiver, type Tuning } from '../../../../transfer/archive/archiver.js';
import { createPrng, type Prng } from '../../../../base/prng.js';
import type { ArchivePlan } from '../../plan/plan.js';
import { chance, pick } from '../../plan/random.js';
import { exponential } from '../../world/chance.js';
import { Violation, type World } from '../../world/types.js';
import type { Cluster } from '../mixed/cluster.js';
import { RemoteSource } from './source.js';
import { Bucket, type BucketUser } from './target.js';

/** The mean time between two faults of an archiver. */
const FAULT_MEAN_MS = 3500;
/** The longest of these outlasts a claim, and goes on after the other faults have ended. */
const CUT_OFF_MS = [300, 1500, 14_000];
const FULL_AFTER_MS_MAX = 8000;
const HOUR_MS = 3_600_000;

/** Values so small that a run of some seconds has renewals, full segments, blobs of several parts and a backlog. */
function drawTuning(prng: Prng): Tuning {
  return {
    busyMs: pick(prng, [100, 300]),
    idleMs: pick(prng, [300, 800]),
    objectBytes: pick(prng, [2000, 50_000]),
    backlogBytes: pick(prng, [4000, 1_000_000]),
    fullEvery: pick(prng, [2, 5, 16]),
    pollMs: pick(prng, [30, 100]),
    idlePollMs: 300,
    chainMs: pick(prng, [2000, 5000]),
    chainBytes: pick(prng, [10_000, 1_000_000]),
    catalogPollMs: pick(prng, [100, 300]),
    reportMs: 500,
    auditMs: 3000,
  };
}

interface Running extends BucketUser {
  readonly archiver: Archiver;
  isDead: boolean;
  cutOffUntilMs: number;
}

/** Runs one or two production archivers on one bucket. While faults last they are stopped, killed and cut off. */
export class Archivers {
  readonly bucket: Bucket;
  readonly #cluster: Cluster;
  readonly #time: World['time'];
  readonly #plan: ArchivePlan;
  readonly #prng: Prng;
  readonly #faults: Prng;
  readonly #tuning: Tuning;
  readonly #running = new Set<Running>();
  #writers = 0;

  constructor(cluster: Cluster, time: World['time'], plan: ArchivePlan) {
    this.#cluster = cluster;
    this.#time = time;
    this.#plan = plan;
    this.#prng = createPrng(plan.seed);
    this.#faults = this.#prng.fork('faults');
    this.#tuning = drawTuning(this.#prng);
    this.bucket = new Bucket(cluster, this.#prng.fork('bucket'));
  }

  /** The time from which every archiver reaches the cluster again. */
  get healedMs(): number {
    return Math.max(0, ...[...this.#running].map(({ cutOffUntilMs }) => cutOffUntilMs));
  }

  start(): void {
    for (let count = 0; count < this.#plan.archivers; count++) this.#launch();
    this.#planFault();
    // Only some buckets run full, since one may then store nothing while the faults last.
    if (this.#plan.seed % 4 === 1)
      this.#cluster.after(this.#faults.between(1000, FULL_AFTER_MS_MAX), () => this.bucket.fillUp());
  }

  #planFault(): void {
    this.#cluster.after(FAULT_MEAN_MS * exponential(this.#faults), () => {
      if (this.#cluster.isDraining) return;
      if (this.#cluster.isAmidFaults && this.#running.size > 0) this.#strike(pick(this.#faults, [...this.#running]));
      this.#planFault();
    });
  }

  #strike(running: Running): void {
    const fault = pick(this.#faults, ['stop', 'stop', 'stop', 'kill', 'cut', 'cut']);
    if (fault === 'stop') running.archiver.stop();
    else if (fault === 'kill') this.#kill(running);
    else running.cutOffUntilMs = this.#cluster.nowMs + pick(this.#faults, CUT_OFF_MS);
  }

  #kill(running: Running): void {
    this.#cluster.statistics.archive.archiversKilled++;
    this.#replace(running);
  }

  #replace(running: Running): void {
    running.isDead = true;
    if (this.#running.delete(running)) this.#cluster.after(this.#prng.between(0, 300), () => this.#launch());
  }

  #launch(): void {
    const [cluster, prng, { keepMs }] = [this.#cluster, this.#prng, this.#plan];
    const { archive: statistics } = cluster.statistics;
    const aheadMs = (cluster.replicas[0]?.wallMs ?? 0) - cluster.nowMs + pick(prng, [0, 0, 0, HOUR_MS, -HOUR_MS]);
    const isCutOff = (): boolean => running.isDead || cluster.nowMs < running.cutOffUntilMs;
    const user: Omit<Running, 'archiver'> = {
      isDead: false,
      cutOffUntilMs: 0,
      onTorn: () => void (chance(prng, 0.05) && this.#kill(running)),
    };
    const archiver = new Archiver({
      source: new RemoteSource({ cluster, time: this.#time, prng, isCutOff }),
      target: this.bucket.targetOf(user),
      keepMs,
      copyEveryMs: this.#tuning.chainMs / 2,
      // Readers order equal sequences by the writer, so later writers must not always sort last.
      newWriter: () => `${prng.between(10, 99)}w${++this.#writers}`,
      clock: { monotonicMs: () => cluster.nowMs, wallMs: () => cluster.nowMs + aheadMs },
      scheduler: { after: (delayMs, task) => cluster.after(delayMs, () => running.isDead || task()) },
      onNotice: (text) => {
        cluster.trace?.('archiver', text);
        statistics.tenures += Number(text.startsWith('archiving'));
        statistics.standbys += Number(text.startsWith('standby'));
      },
      tuning: this.#tuning,
    });
    const running: Running = Object.assign(user, { archiver });
    this.#running.add(running);
    archiver.run().then(
      () => this.#replace(running),
      (error: Error) => cluster.fail(new Violation('archiver-runs', `an archiver ends with ${error.stack}`)),
    );
  }
}
