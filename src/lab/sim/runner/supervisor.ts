import type { ReplicaId } from '../../../base/brand.js';
import { Violation, type CrashLoss, type SimProcess, type World } from '../world/types.js';
import type { Statistics } from './statistics.js';

const WATCH_MS = 50;
const RESTART_MS = 100;
/** The number of automatic restarts of a damaged replica before it is left to the operator. */
const DAMAGED_STARTS_MAX = 3;
/** Error codes that are legal only for a replica with a damaged data directory. */
const DAMAGE_CODES: readonly string[] = ['log_corrupt', 'checkpoint_corrupt', 'data_dir_mismatch'];

/** Kills replicas for nemeses, and restarts them as a process supervisor would. */
export class Supervisor {
  readonly #world: World;
  readonly #statistics: Statistics;
  readonly #isDamaged: (process: SimProcess) => boolean;
  /** Whether the replica may stop because of damage that it repairs itself. */
  mayStop: (process: SimProcess) => boolean = () => false;
  readonly #planned = new Set<ReplicaId>();
  readonly #held = new Set<ReplicaId>();
  readonly #damagedStarts = new Map<ReplicaId, number>();
  readonly #refused = new Set<string>();

  constructor(world: World, statistics: Statistics, isDamaged: (process: SimProcess) => boolean) {
    this.#world = world;
    this.#statistics = statistics;
    this.#isDamaged = isDamaged;
  }

  /** Starts polling for stopped processes, until the world ends. */
  start(): void {
    for (const process of this.#world.processes.values()) this.#check(process);
    this.#world.time.after(WATCH_MS, () => this.start());
  }

  crash(process: SimProcess, loss: CrashLoss, restartMs: number): void {
    if (process.state === 'new' || process.state === 'down' || process.state === 'refused') return;
    if (loss === 'nothing') this.#statistics.crashes++;
    else this.#statistics.powerLosses++;
    process.crash(loss);
    this.#plan(process, restartMs);
  }

  /** Stops restarting the process. */
  hold(process: SimProcess): void {
    this.#held.add(process.id);
  }

  release(process: SimProcess): void {
    this.#held.delete(process.id);
  }

  #check(process: SimProcess): void {
    const { failure, id, state } = process;
    if (state !== 'down' && state !== 'refused') return;
    if (failure !== null) this.#count(process, failure.code, failure.detail);
    if (!this.#planned.has(id)) this.#plan(process, RESTART_MS);
  }

  #count(process: SimProcess, code: string, detail: string): void {
    if (DAMAGE_CODES.includes(code) && !this.#isDamaged(process) && !this.mayStop(process)) {
      throw new Violation('sound-disk-refused', `${process.id} has an intact disk and reports ${code}: ${detail}`);
    }
    const name = `${process.id} ${process.state} ${code}`;
    if (this.#refused.has(name)) return;
    this.#refused.add(name);
    if (process.state === 'refused') this.#statistics.refusedStarts++;
    else this.#statistics.selfStops++;
  }

  #plan(process: SimProcess, delayMs: number): void {
    this.#planned.add(process.id);
    this.#world.time.after(delayMs, () => {
      this.#planned.delete(process.id);
      if (this.#held.has(process.id) || (process.state !== 'down' && process.state !== 'refused')) return;
      if (this.#isDamaged(process)) {
        const starts = this.#damagedStarts.get(process.id) ?? 0;
        if (starts >= DAMAGED_STARTS_MAX) return;
        this.#damagedStarts.set(process.id, starts + 1);
      }
      process.start();
    });
  }
}
