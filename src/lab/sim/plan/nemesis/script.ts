import type { Prng } from '../../../../base/prng.js';
import type { SimProcess } from '../../world/types.js';
import type { FaultClass } from '../faults.js';
import { nemesis, shuffled, type Choices, type Drawn, type Nemesis, type Stage } from './stage.js';

/** The steps of a scripted nemesis. Each yields the state that the next step waits for. */
export type Steps = Generator<() => boolean, void, void>;

/** The longest wait for a state, in maximum election timeouts. A script that waits longer is abandoned. */
const PATIENCE_TIMEOUTS = 4;
/** Polling starts faster than any message travels, and slows down to the upper bound during a long wait. */
const POLL_MS = [0.05, 0.5] as const;

const IGNORE_RESULT = { onPut: () => undefined, onResult: () => undefined, onError: () => undefined };

/** The Raft or semisync engine of a running or paused process. */
export function engineOf({ member, semisync }: SimProcess) {
  return member?.raft ?? semisync?.core ?? null;
}

/** The cast and the means of one script. Its faults end when the script does. */
export class Scene {
  readonly stage: Stage;
  /** The leader at the start of the script. */
  readonly leader: SimProcess;
  /** The other members, in random order. */
  readonly others: readonly [SimProcess, ...SimProcess[]];
  readonly #cuts = new Set<readonly [SimProcess, SimProcess]>();
  #held: readonly SimProcess[] = [];

  constructor(stage: Stage, leader: SimProcess, others: Scene['others']) {
    this.stage = stage;
    this.leader = leader;
    this.others = others;
  }

  /** Silently cuts the links from each of `senders` to each of `receivers`. */
  cut(senders: readonly SimProcess[], receivers: readonly SimProcess[]): void {
    for (const from of senders) {
      for (const to of receivers.filter((each) => each !== from)) {
        this.#cuts.add([from, to]);
        this.stage.cut(from.id, to.id, true);
      }
    }
  }

  /** Cuts both directions between `side` and `rest`, by default all other members. */
  separate(side: readonly SimProcess[], rest = this.stage.members().filter((each) => !side.includes(each))): void {
    this.cut(side, rest);
    this.cut(rest, side);
  }

  heal(): void {
    for (const [from, to] of this.#cuts) this.stage.heal(from.id, to.id);
    this.#cuts.clear();
  }

  /** Delays the messages from `senders` to the leader until the next call. */
  hold(senders: readonly SimProcess[]): void {
    this.#held = senders;
  }

  /** The leader that has replaced the first one, if any. */
  successor(): SimProcess | null {
    const leader = this.stage.leader();
    return leader === this.leader ? null : leader;
  }

  /** Submits a write to a key that no client uses, so that the log grows even if all clients are blocked. */
  write(process: SimProcess, bytes = 1): void {
    const operations = [{ op: 'put', key: 'nemesis', value: Buffer.alloc(bytes, 'x') }] as const;
    process.request((keyspace) => keyspace.submit({ operations }, IGNORE_RESULT, 0));
  }

  /** A step that waits for a duration. */
  elapsed(durationMs: number): () => boolean {
    const { time } = this.stage.world;
    const untilMs = time.nowMs + durationMs;
    return () => time.nowMs >= untilMs;
  }

  /** Runs the next step, waits for the state that it yields, and so on to the end. */
  play(steps: Steps): void {
    const { network, time, topology } = this.stage.world;
    const step = steps.next();
    if (step.done === true) return this.heal();
    const sinceMs = time.nowMs;
    const poll = (): void => {
      const waitedMs = time.nowMs - sinceMs;
      if (step.value()) return this.play(steps);
      if (waitedMs > PATIENCE_TIMEOUTS * topology.timing.electionTimeoutMs[1]) return this.heal();
      for (const { id } of this.#held) network.clog(id, this.leader.id, time.nowMs + 2 * POLL_MS[1]);
      this.stage.after(Math.min(POLL_MS[0] + waitedMs / 50, POLL_MS[1]), poll);
    };
    poll();
  }
}

/** Defines a nemesis as a script. It starts once a leader has committed an entry of its own term. */
export function scripted<const C extends Choices>(
  name: string,
  faults: readonly FaultClass[],
  choices: C,
  script: (scene: Scene, options: Drawn<C>, prng: Prng) => Steps,
): Nemesis {
  return nemesis(name, faults, choices, (stage, options, prng) => {
    const start = (): void => {
      const leader = stage.leader();
      const engine = leader === null ? null : engineOf(leader);
      if (leader === null || engine === null || engine.termOf(engine.commitIndex) !== engine.term) {
        return stage.after(stage.world.topology.timing.heartbeatMs, start);
      }
      const [first, ...rest] = shuffled(prng, stage.members()).filter((each) => each !== leader);
      if (first === undefined) return;
      const scene = new Scene(stage, leader, [first, ...rest]);
      scene.play(script(scene, options, prng));
    };
    start();
  });
}
