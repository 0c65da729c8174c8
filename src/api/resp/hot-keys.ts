/** This replica's part of a HOTKEYS session: a window of its load monitor. */
import { hostname } from 'node:os';
import { unreachable } from '../../base/assert.js';
import { hashSlot } from '../../base/hash-slot.js';
import type { HotKeysOrder, HotKeysSettings } from '../../replica/client-orders.js';
import type { Clock } from '../../base/clock.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Window } from '../../replica/load/monitor.js';
import type { Router } from '../../replica/router.js';
import type { ReplicaReport } from '../cluster-load.js';

export interface HotKeysReport extends ReplicaReport {
  readonly settings: HotKeysSettings;
  readonly isActive: boolean;
  /** The start in milliseconds since 1970. */
  readonly startMs: number;
  readonly durationMs: number;
  /** The processor time of the replica's process, which other replicas of its host may share. */
  readonly cpu: { readonly process: string; readonly userMs: number; readonly systemMs: number };
}

/** The report of a replica that has no HOTKEYS session. */
export type NoSession = Pick<HotKeysReport, 'replica'>;

interface Session {
  readonly starter: number;
  readonly window: Window;
  readonly report: () => HotKeysReport;
  readonly cancel: () => void;
}

/** The result of an order that has found a session running. */
const WAS_ACTIVE = 'active';

interface Server {
  readonly router: Router;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
}

export class HotKeys {
  readonly #server: Server;
  #running: Session | null = null;
  #ended: HotKeysReport | null = null;

  constructor(server: Server) {
    this.#server = server;
  }

  get isActive(): boolean {
    return this.#running !== null;
  }

  obey(order: HotKeysOrder): readonly string[] {
    const found = this.isActive ? [WAS_ACTIVE] : [];
    switch (order.action) {
      case 'start':
        this.#running ??= this.#start(order);
        return found;
      case 'withdraw':
        if (this.#running?.starter === order.starter) this.#close(this.#running);
        return [];
      case 'stop':
        this.stop();
        return found;
      case 'reset':
        this.#ended = null;
        return found;
      case 'get':
        return [JSON.stringify(this.#running?.report() ?? this.#ended ?? { replica: this.#server.router.self })];
      default:
        return unreachable(order);
    }
  }

  #start({ settings, starter, startMs }: Extract<HotKeysOrder, { action: 'start' }>): Session {
    const { clock, router, scheduler } = this.#server;
    const slots = new Set(settings.slots);
    const window = router.load.open(slots.size === 0 ? undefined : (key) => slots.has(hashSlot(key)));
    const [sinceMs, cpuBefore] = [clock.monotonicMs(), process.cpuUsage()];
    const report = (): HotKeysReport => {
      const { system, user } = process.cpuUsage(cpuBefore);
      const cpu = { process: `${hostname()} ${process.pid}`, userMs: user / 1000, systemMs: system / 1000 };
      const durationMs = clock.monotonicMs() - sinceMs;
      return { ...window.report(), replica: router.self, settings, isActive: true, startMs, durationMs, cpu };
    };
    const { seconds } = settings;
    const cancel = seconds === null ? () => undefined : scheduler.after(seconds * 1000, () => this.stop());
    return { starter, window, report, cancel };
  }

  stop(): void {
    if (this.#running === null) return;
    this.#ended = { ...this.#running.report(), isActive: false };
    this.#close(this.#running);
  }

  #close({ cancel, window }: Session): void {
    this.#running = null;
    cancel();
    window.close();
  }
}
