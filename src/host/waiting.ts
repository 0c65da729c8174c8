import { clearInterval, setInterval } from '../base/timers.js';
import type { HealthCheck } from '../replica/router.js';

/** Interval at which a starting replica polls its own readiness. */
const POLL_MS = 100;

export interface Readiness {
  readonly replica?: { readonly cluster: { readonly ownStatus: string } };
  readonly router: {
    readiness(): readonly HealthCheck[];
    links(): readonly { readonly peer: string; readonly connected: boolean }[];
  };
}

/** The reason why the replica does not serve yet, including the unreachable peers; null if it serves. */
export function reasonToWait({ replica, router }: Readiness): string | null {
  if (replica?.cluster.ownStatus === 'removed') return 'the replica was removed from the cluster';
  const failed = router.readiness().find(({ ok }) => !ok);
  if (failed === undefined) return null;
  const missing = router.links().flatMap(({ connected, peer }) => (connected ? [] : [peer]));
  const named = missing.length === 0 || failed.namesPeers === true;
  return named ? failed.detail : `${failed.detail}; not connected to ${missing.join(', ')}`;
}

/** Reports each change of the reason why the replica does not serve, ending with one report of null. */
export function reportWaiting(replica: Readiness, report: (reason: string | null) => void): void {
  let reported: string | null | undefined;
  const poll = (): void => {
    const reason = reasonToWait(replica);
    if (reason === null) clearInterval(timer);
    if (reason !== reported) report(reason);
    reported = reason;
  };
  const timer = setInterval(poll, POLL_MS).unref();
  poll();
}
