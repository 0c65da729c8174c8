import type { ReplicaId } from '../base/brand.js';
import type { Logger } from '../base/logger.js';
import type { Scheduler } from '../base/scheduler.js';

const PING_MS = 5000;
const MINUTE_MS = 60_000;
/** Unanswered ping intervals after which a thread counts as blocked; one may be due to a pause of the whole process. */
const UNANSWERED_MAX = 2;

export interface ThreadWatchOptions {
  readonly replica: ReplicaId;
  readonly logger: Logger;
  readonly scheduler: Pick<Scheduler, 'after'>;
  readonly ping: () => void;
}

/**
 * Watchdog that detects a blocked replica thread, for example in a write to a hung disk. It runs in the main thread,
 * since a blocked thread can neither log nor answer requests.
 */
export class ThreadWatch {
  readonly #options: ThreadWatchOptions;
  #cancel: () => void = () => undefined;
  /** Number of intervals for which the last ping has been unanswered. */
  #unanswered = 0;

  constructor(options: ThreadWatchOptions) {
    this.#options = options;
  }

  begin(): void {
    this.end();
    this.#poll();
  }

  /** Reports a start that lasts. It has no deadline, because the recovery of a long log on a slow disk takes minutes. */
  beginStart(): void {
    this.end();
    const { logger, replica, scheduler } = this.#options;
    const report = (minutes: number): void => {
      this.#cancel = scheduler.after(MINUTE_MS, () => {
        const detail = `The replica has been starting for ${minutes} min: its recovery is slow, or its disk hangs (dmesg)`;
        logger.warn('start_lasts', { replica, detail });
        report(minutes + 1);
      });
    };
    report(1);
  }

  #poll(): void {
    const { logger, ping, replica, scheduler } = this.#options;
    if (this.#unanswered === 0) ping();
    if (this.#unanswered === UNANSWERED_MAX) {
      const lasts = `${(UNANSWERED_MAX * PING_MS) / 1000} s`;
      const detail = `The replica thread has been blocked for ${lasts}, and answers no request: check for a long command (SLOWLOG), a hung disk (dmesg) or an overloaded machine`;
      logger.error('thread_blocked', { replica, detail });
    }
    this.#unanswered++;
    this.#cancel = scheduler.after(PING_MS, () => this.#poll());
  }

  answered(): void {
    const { logger, replica } = this.#options;
    if (this.#unanswered > UNANSWERED_MAX) logger.warn('thread_resumed', { replica });
    this.#unanswered = 0;
  }

  end(): void {
    this.#cancel();
    this.#unanswered = 0;
  }
}
