/** The page's connection to GET /admin/live, which reconnects by itself. */
import type { EventSourceMessage } from 'eventsource-parser';
import type { ClusterView, SessionView, TrafficView } from '../../observe/cluster-view.js';
import { authorization, backOff, readEvents, type Problem } from './http.js';
import { Store } from './store.js';

/** The time span of the charts. */
const HISTORY_MS = 300_000;
/** A hidden tab closes its stream after this long, since browsers allow six connections per host for all tabs. */
const HIDDEN_MS_MAX = 20_000;
/** Views further apart than this are not joined by a line in the charts. */
const GAP_MS = 8000;

export interface TrafficPoint {
  readonly atMs: number;
  readonly traffic: TrafficView | null;
}

export interface LiveState {
  readonly phase: 'connecting' | 'live' | 'reconnecting' | 'signed-out';
  /** The reason why the last stream ended. */
  readonly problem: Problem | null;
  readonly session: SessionView | null;
  /** The latest view, which is kept while the page reconnects. */
  readonly cluster: ClusterView | null;
  readonly history: readonly TrafficPoint[];
}

const INITIAL: LiveState = { phase: 'connecting', problem: null, session: null, cluster: null, history: [] };

export const live = new Store(INITIAL);
let connection: AbortController | null = null;
/** The browser's monotonic time at which the latest view arrived. */
let receivedMs = 0;

/** The present cluster time, extrapolated from the latest view. */
export function clusterNowMs(): number {
  return Math.round((live.value.cluster?.time_ms ?? 0) + performance.now() - receivedMs);
}

export function startLive(): void {
  let hidden: ReturnType<typeof setTimeout> | undefined;
  const followVisibility = (): void => {
    clearTimeout(hidden);
    if (document.hidden) hidden = setTimeout(() => connection?.abort(), HIDDEN_MS_MAX);
    else if (connection?.signal.aborted === true) {
      if (live.value.phase === 'live') live.value = { ...live.value, phase: 'connecting' };
      void connect();
    }
  };
  document.addEventListener('visibilitychange', followVisibility);
  authorization.subscribe(() => {
    live.value = INITIAL;
    void connect();
  });
  void connect();
  followVisibility();
}

async function connect(): Promise<void> {
  connection?.abort();
  connection = new AbortController();
  const { signal } = connection;
  for (let failures = 0; !signal.aborted; failures++) {
    const problem = await readEvents('admin/live', signal, (event) => {
      if (event.event === 'cluster') failures = 0;
      receive(event);
    });
    if (signal.aborted) return;
    if (problem.status === 401) {
      live.value = { ...INITIAL, phase: 'signed-out', problem };
      return;
    }
    live.value = { ...live.value, phase: 'reconnecting', problem };
    await backOff(failures);
  }
}

function receive({ data, event }: EventSourceMessage): void {
  if (event === 'session') live.value = { ...live.value, session: JSON.parse(data) as SessionView };
  if (event !== 'cluster') return;
  const cluster = JSON.parse(data) as ClusterView;
  receivedMs = performance.now();
  live.value = { ...live.value, phase: 'live', problem: null, cluster, history: extend(live.value.history, cluster) };
}

/** Appends a point by the browser's monotonic clock, since the cluster time may jump. */
function extend(history: readonly TrafficPoint[], { traffic }: ClusterView): readonly TrafficPoint[] {
  const atMs = Math.round(performance.timeOrigin + performance.now());
  const lastMs = history.at(-1)?.atMs ?? atMs;
  const gap = atMs - lastMs > GAP_MS ? [{ atMs: lastMs + 1, traffic: null }] : [];
  return [...history, ...gap, { atMs, traffic }].filter((point) => atMs - point.atMs <= HISTORY_MS);
}
