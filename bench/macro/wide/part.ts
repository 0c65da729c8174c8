// The types and steps that the parts of the benchmark share.

import { withSystem } from '../peers/selection.js';
import type { RunningSystem, SystemSpec } from '../peers/systems.js';
import type { Scale } from './inputs.js';
import type { Cost } from './measure.js';

export interface Settings {
  readonly seed: number;
  readonly scale: Scale;
  /** The time of a row on a build of Kvorum. */
  readonly rowMs: number;
}

/** One row at one scale on one system. */
export interface Cell {
  readonly id: string;
  readonly size: number;
  readonly isFlat: boolean;
  readonly system: { readonly name: string; readonly protocol: string };
  /** A string is the reason why the row has failed. */
  readonly cost: Cost | string;
}

export interface Part {
  readonly name: string;
  /** The protocol of the system that runs beside Kvorum. */
  readonly peer: 'redis' | 'etcd' | null;
  /** The ids of its rows. */
  readonly ids: readonly string[];
  /** Starts the systems, and measures these rows. */
  run(
    ids: readonly string[],
    systems: readonly SystemSpec[],
    settings: Settings,
    add: (cell: Cell) => void,
  ): Promise<void>;
}

export interface Started {
  readonly spec: SystemSpec;
  readonly running: RunningSystem;
  readonly folder: string;
}

/** Native servers compile nothing, and need less time for a steady figure. */
const NATIVE_SHARE = 0.25;

export function timeOn({ protocol }: SystemSpec, ms: number): number {
  return protocol === 'kvorum' ? ms : NATIVE_SHARE * ms;
}

/** Runs all systems side by side, so that they take each row within seconds of each other. */
export function withSystems<T>(
  [spec, ...rest]: readonly SystemSpec[],
  use: (started: readonly Started[]) => Promise<T>,
): Promise<T> {
  if (spec === undefined) return use([]);
  return withSystem(spec, (running, folder) =>
    withSystems(rest, (others) => use([{ spec, running, folder }, ...others])),
  );
}

export function costOrFailure(cost: Promise<Cost>): Promise<Cost | string> {
  return cost.catch((error: unknown) => (error as Error).message);
}
