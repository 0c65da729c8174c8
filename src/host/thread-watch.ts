import type { ReplicaId } from '../base/brand.js';
import type { Logger } from '../base/logger.js';
import type { Scheduler } from '../base/scheduler.js';

const PING_MS = 5000;
/** One may be late because this process was stopped itself. */
const UNANSWERED_MAX = 2;

export interface ThreadWatchOptions {
  readonly replica: ReplicaId;
  readonly logger: Logger;
  readonly scheduler: Pick<Scheduler, 'after'>;
  readonly ping: () => void;
}

/** Notices from outside that the thread of a replica is blocked, for example in a write to a disk that hangs: it can log nothing then, and answers no request. */
export class ThreadWatch {
  readonly #options: ThreadWatchOptions;
  #cancel: () => void = () => undefined;
  /** Intervals since the last ping without its answer. */
  #unanswered = 0;

  constructor(options: ThreadWatchOptions) {
    this.#options = options;
  }

  begin(): void {
    this.end();
    this.#look();
  }

  #look(): void {
    const { logger, ping, replica, scheduler } = this.#options;
    if (this.#unanswered === 0) ping();
    if (this.#unanswered === UNANSWERED_MAX) {
      const lasts = `${(UNANSWERED_MAX * PING_MS) / 1000} s`;
      const detail = `Its thread has done nothing for ${lasts}, and answers no request: does a disk hang (dmesg), or is the machine overloaded?`;
      logger.error('thread_blocked', { replica, detail });
    }
    this.#unanswered++;
    this.#cancel = scheduler.after(PING_MS, () => this.#look());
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
