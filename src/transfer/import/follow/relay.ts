/** A relay is a replica that passes its master's stream on to the importer. The master then counts no additional replica. */
import { isKvorumError } from '../../../base/errors/error.js';
import { atHost, type Info, type RedisAddress, type RedisConnection } from '../../shared/redis.js';
import type { Position } from './context.js';
import { canRelay, replicasIn } from './source-rules.js';
import { askOnce, checkPsync, PROBE_MS } from './source.js';

const UNSUITABLE = 'it is writable, out of sync, or lacks the offset';

export function relayNotice(master: string, relay: RedisAddress): string {
  return `clients of ${master} use WAIT, so --follow reads from its replica ${relay.url.host}`;
}

/** `reasons` tell why each replica cannot serve. */
export function waitWarning(master: string, reasons: readonly string[]): string {
  const why = reasons.length === 0 ? '' : ` (${reasons.join('; ')})`;
  return (
    `clients of ${master} use WAIT, and none of its replicas can serve --follow${why}. The importer then counts in connected_slaves ` +
    'but confirms no write, so a WAIT for all connected replicas runs to its timeout. To avoid that, provide a read-only ' +
    'replica that is reachable with the same login at the address that the master lists (replica-announce-ip), or stop the writers and import without --follow'
  );
}

/** Returns why a replica fails the test; null if it passes. */
async function failureOf(
  replica: RedisAddress,
  test: (redis: RedisConnection) => Promise<boolean>,
): Promise<string | null> {
  try {
    return (await askOnce(replica, PROBE_MS, test)) ? null : UNSUITABLE;
  } catch (error) {
    if (!isKvorumError(error)) throw error;
    return error.message;
  }
}

function replicasInContact(master: RedisAddress, info: Info): RedisAddress[] {
  return [...replicasIn(info)].flatMap(([host, isInContact]) => (isInContact ? [atHost(master, host)] : []));
}

/** Chooses the relays of one run. Each `info` is the master's. */
export class Relays {
  /** By master, why each of its replicas failed the last search. */
  readonly #reasons = new Map<string, readonly string[]>();
  readonly #failed = new Set<string>();

  reasonsAt({ url }: RedisAddress): readonly string[] {
    return this.#reasons.get(url.host) ?? [];
  }

  /** Finds a replica that can continue at `from`, or send a snapshot. A silent replica does not delay a suitable one. */
  async find(master: RedisAddress, info: Info, from?: Position): Promise<RedisAddress | null> {
    const isSuitable = async (redis: RedisConnection): Promise<boolean> => {
      if (!canRelay(info, await redis.info(), from)) return false;
      await checkPsync(redis);
      return true;
    };
    return await new Promise((resolve, reject) => {
      const probes = replicasInContact(master, info).map(async (replica) => {
        const { host } = replica.url;
        const failure = this.#failed.has(host)
          ? 'its synchronization has failed'
          : await failureOf(replica, isSuitable);
        if (failure === null) resolve(replica);
        return failure === null ? [] : [`${host}: ${failure}`];
      });
      Promise.all(probes).then((reasons) => {
        this.#reasons.set(master.url.host, reasons.flat());
        return resolve(null);
      }, reject);
    });
  }

  async isHealthy(relay: RedisAddress, info: Info): Promise<boolean> {
    if (!replicasInContact(relay, info).some(({ url }) => url.host === relay.url.host)) return false;
    return (await failureOf(relay, async (redis) => canRelay(info, await redis.info()))) === null;
  }

  /** Rules out a replica whose synchronization has failed. Otherwise one that cannot fork would block the import. */
  exclude({ url }: RedisAddress): void {
    this.#failed.add(url.host);
  }
}
