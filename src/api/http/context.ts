import type { AccessControl } from '../../access/access-control.js';
import { systemClock } from '../../base/clock.js';
import type { KvorumError } from '../../base/errors/error.js';
import type { Quota } from '../../access/quota.js';
import type { Logger } from '../../base/logger.js';
import { backgroundScheduler } from '../../base/scheduler.js';
import { Journal } from '../../observe/journal.js';
import { limitRepeats } from '../../observe/rate-limit.js';
import type { RequestTotals } from '../../observe/request-accounts.js';
import type { Router } from '../../replica/router.js';
import { FlushAudit } from '../flush-audit.js';
import { failedLogins, type FailedLogin } from '../logins.js';
import { PageFiles, REPLICA_PAGE } from '../page.js';
import { BufferBudget, requestHeapBytes } from './middleware/buffer-budget.js';
import { ConnectionRoom } from './middleware/connection-room.js';
import { RequestPause } from './middleware/request-pause.js';
import { TurnBudget } from './middleware/turn-budget.js';
import { AnonymousLimiter } from './middleware/anonymous-limiter.js';

/** State shared by all requests of one HTTP server. */
export interface ServerContext {
  readonly router: Router;
  readonly logger: Logger;
  /** Logger for the audit lines of CHUNKED_ACTIONS, limited to one line a minute for each action and user. */
  readonly chunkedLogger: Logger;
  readonly flushAudit: FlushAudit;
  readonly access: AccessControl;
  /** Per-client rate limits; null if none are configured. */
  readonly quota: Quota | null;
  readonly buffers: BufferBudget;
  /** The heap of watches, and of reads that wait for many partitions. */
  readonly heap: BufferBudget;
  readonly turn: TurnBudget;
  readonly pause: RequestPause;
  readonly room: ConnectionRoom;
  readonly anonymousLimiter: AnonymousLimiter;
  readonly failedLogin: FailedLogin;
  /** The files of the web page; null if it is turned off. */
  readonly page: PageFiles | null;
  readonly sampleSources: SampleSources;
  /** True while the server drains, when every response closes its connection. */
  draining: boolean;
  /** Callbacks that end the open-ended responses, such as watches, when the server drains. */
  readonly streams: Set<(reason: KvorumError) => void>;
}

/** The parts of a replica that a sample (live/sample.ts) reads besides its router. */
export interface SampleSources {
  readonly journal: Journal;
  readonly requests: () => readonly RequestTotals[];
}

export interface PageOptions {
  /** Whether the web page and its stream are served. Default: true. */
  readonly ui?: boolean;
  /** The replica's events and request counters for the page. Default: none. */
  readonly sampleSources?: SampleSources;
}

export function createContext(
  router: Router,
  logger: Logger,
  bufferBytesMax?: number,
  { sampleSources, ui = true }: PageOptions = {},
): ServerContext {
  const { access } = router;
  const pause = new RequestPause();
  router.clientOrders.attach(pause);
  return {
    router,
    logger,
    chunkedLogger: limitRepeats(logger, {
      intervalMs: 60_000,
      by: ['action', 'user', 'token', 'from', 'details', 'result'],
    }),
    flushAudit: new FlushAudit(logger, systemClock, backgroundScheduler),
    access,
    quota: router.quota ?? null,
    buffers: new BufferBudget(bufferBytesMax),
    heap: new BufferBudget(requestHeapBytes()),
    turn: new TurnBudget(),
    pause,
    room: new ConnectionRoom(),
    anonymousLimiter: new AnonymousLimiter(),
    failedLogin: failedLogins(logger, 'http'),
    page: ui ? new PageFiles(REPLICA_PAGE) : null,
    sampleSources: sampleSources ?? { journal: new Journal(router.self, systemClock), requests: () => [] },
    draining: false,
    streams: new Set(),
  };
}
