import { meterRun, type MeteredRun, type ServerClock } from './meter.js';
import type { LoadGenerator, RunHooks } from './run.js';
import { hasFlushed, infoClock } from './servers.js';
import { hasWrites, type Endpoint, type WorkloadSettings } from './settings.js';
import { keyspaceOf, type Target } from './targets.js';
import { warmUp, warmUpLimitSeconds, type WarmUp } from './warm-up.js';

/** Warms up and meters a generator's runs on one target. */
export class TargetMeter {
  readonly #target: Target;
  readonly #clock: ServerClock;
  readonly #generator: LoadGenerator;
  readonly #signal: AbortSignal;
  /** The warm-up of each kind of request so far. */
  readonly #warmUps = new Map<string, WarmUp>();

  private constructor(target: Target, clock: ServerClock, generator: LoadGenerator, signal: AbortSignal) {
    this.#target = target;
    this.#clock = clock;
    this.#generator = generator;
    this.#signal = signal;
  }

  static async open(target: Target, generator: LoadGenerator, signal: AbortSignal): Promise<TargetMeter> {
    return new TargetMeter(target, await infoClock(target.servers), generator, signal);
  }

  run(
    settings: WorkloadSettings,
    endpoints: readonly Endpoint[],
    hooks: Pick<RunHooks, 'onSecond'> = {},
  ): Promise<MeteredRun> {
    return meterRun(this.#clock, this.#generator, settings, endpoints, { ...hooks, signal: this.#signal });
  }

  /** Runs the load until the target is warm for its kind of request. `measuredSeconds` sets the time limit. */
  async warmUp(settings: WorkloadSettings, endpoints: readonly Endpoint[], measuredSeconds: number): Promise<WarmUp> {
    const { driver, keyspace, mix } = settings;
    const { keyspaces, nodes, tls } = this.#target;
    const kind = JSON.stringify({ driver, keyspace, mix });
    const awaitsFlush = hasWrites(mix) && nodes.length > 0;
    let { seed } = settings;
    const done = await warmUp({
      // Each step has a seed of its own, or all would repeat the first keys of the measurement.
      step: (seconds) =>
        this.run({ ...settings, seconds, operations: null, warmUpSeconds: 0, seed: ++seed >>> 0 }, endpoints),
      hasFlushed: awaitsFlush ? () => hasFlushed(nodes, tls, keyspaceOf(keyspaces, keyspace).name) : undefined,
      limitSeconds: warmUpLimitSeconds(measuredSeconds),
      earlier: this.#warmUps.get(kind),
      signal: this.#signal,
    });
    this.#warmUps.set(kind, done);
    return done;
  }
}
