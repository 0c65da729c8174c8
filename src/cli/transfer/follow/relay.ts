/** A relay is a replica that passes its master's stream on to the importer. The master then counts no additional replica. */
import { isKvorumError } from '../../../base/errors/error.js';
import { atHost, type Info, type RedisAddress, type RedisConnection } from '../redis.js';
import type { Position } from './context.js';
import { canRelay, replicasIn } from './source-rules.js';
import { askOnce, checkPsync, PROBE_MS } from './source.js';

export function relayNotice(master: string, relay: RedisAddress): string {
  return `clients of ${master} use WAIT, so --follow reads from its replica ${relay.url.host}`;
}

export function waitWarning(master: string): string {
  return (
    `clients of ${master} use WAIT, and none of its replicas can serve --follow. The importer then counts in connected_slaves ` +
    'but confirms no write, so a WAIT for all connected replicas runs to its timeout. To avoid that, provide a read-only ' +
    'replica that is reachable with the same login, or stop the writers and import without --follow'
  );
}

async function passes(replica: RedisAddress, test: (redis: RedisConnection) => Promise<boolean>): Promise<boolean> {
  return await askOnce(replica, PROBE_MS, test).catch((error: unknown) => {
    if (!isKvorumError(error)) throw error;
    return false;
  });
}

function replicasInContact(master: RedisAddress, info: Info): RedisAddress[] {
  return [...replicasIn(info)].flatMap(([host, isInContact]) => (isInContact ? [atHost(master, host)] : []));
}

/** Chooses the relays of one run. Each `info` is the master's. */
export class Relays {
  readonly #failed = new Set<string>();

  /** Finds a replica that can continue at `from`, or send a snapshot. A silent replica does not delay a suitable one. */
  async find(master: RedisAddress, info: Info, from?: Position): Promise<RedisAddress | null> {
    const isSuitable = async (redis: RedisConnection): Promise<boolean> => {
      if (!canRelay(info, await redis.info(), from)) return false;
      await checkPsync(redis);
      return true;
    };
    const replicas = replicasInContact(master, info).filter(({ url }) => !this.#failed.has(url.host));
    return await new Promise((resolve, reject) => {
      const probes = replicas.map(async (replica) => {
        if (await passes(replica, isSuitable)) resolve(replica);
      });
      Promise.all(probes).then(() => resolve(null), reject);
    });
  }

  async isHealthy(relay: RedisAddress, info: Info): Promise<boolean> {
    if (!replicasInContact(relay, info).some(({ url }) => url.host === relay.url.host)) return false;
    return await passes(relay, async (redis) => canRelay(info, await redis.info()));
  }

  /** Rules out a replica whose synchronization has failed. Otherwise one that cannot fork would block the import. */
  exclude({ url }: RedisAddress): void {
    this.#failed.add(url.host);
  }
}
