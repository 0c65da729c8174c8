/** Election timeouts after which a snapshot installation without a report from the driver is abandoned. */
const INSTALL_AGE_TIMEOUTS_MAX = 20;

/** The part of an engine's state that times the installation of a snapshot. */
interface InstallingState {
  installing: { readonly sinceTick: number } | null;
  readonly tick: number;
  readonly options: { readonly electionTicks: readonly [number, number] };
}

export function tickInstalling(state: InstallingState): void {
  const { installing, options } = state;
  if (installing === null) return;
  if (state.tick - installing.sinceTick >= INSTALL_AGE_TIMEOUTS_MAX * options.electionTicks[1]) state.installing = null;
}
