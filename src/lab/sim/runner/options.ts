import type { NemesisAction } from '../plan/plan.js';
import type { Observer, VirtualTime, World } from '../world/types.js';

export interface RunOptions {
  /** Beside the checkers of invariants. */
  readonly observers?: readonly Observer[];
  /** Called after every event, before the next one: for the self-check of determinism. */
  readonly onEvent?: (time: VirtualTime) => void;
  /** Called with the world before anything runs in it. */
  readonly onWorld?: (world: World) => void;
  /** Called with every action when its time has come. */
  readonly onStrike?: (action: NemesisAction) => void;
  /** Called with each answer that a client of the mixed workload gets, as a line for the trace. */
  readonly onClient?: (client: string, line: string) => void;
}
