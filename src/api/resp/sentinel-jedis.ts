// A Jedis pool listens to all sentinels, and moves to the address that any of them named last. In a keyspace without a single
// leader each sentinel names itself, so every event would move every pool. The sentinels therefore name to Jedis the replica
// at which its pool is already, which Jedis ignores.

import { createHash } from 'node:crypto';
import type { ReplicaId } from '../../base/brand.js';
import { isKeyspaceOrLike } from '../../base/databases.js';
import type { Keyspace, Router } from '../../replica/router.js';
import type { PubSub, Subscriber } from '../../replica/streams/pubsub/pubsub.js';
import { hostIn } from './client-host.js';
import { successorsOf } from './sentinel-stand-ins.js';
import { isLeaving, isSlow, isUp } from './shards.js';

const CLAIMANT: Subscriber = { onDelivery: () => undefined };

export interface PoolClient {
  readonly address: string;
  readonly keyspace: Keyspace;
}

/**
 * Locates Jedis pools by the host of their connections. A replica claims a host by subscribing to a channel on which nothing
 * is published, because all replicas know each other's subscriptions.
 */
export class JedisPools {
  readonly #router: Router;
  readonly #pubsub: PubSub;
  #claims: ReadonlySet<string> = new Set();

  constructor({ pubsub, router }: { readonly pubsub: PubSub; readonly router: Router }) {
    this.#router = router;
    this.#pubsub = pubsub;
  }

  /** Claims the hosts of Jedis' data connections, in the keyspaces for which this replica names itself. */
  claim(keyspaces: readonly Keyspace[], clients: readonly PoolClient[]): void {
    const claims = new Set<string>();
    for (const { name } of keyspaces) {
      const using = clients.filter(({ keyspace }) => isKeyspaceOrLike(keyspace.name, name));
      for (const host of new Set(using.map(({ address }) => hostIn(address))))
        claims.add(channelOf(this.#router.self, name, host));
    }
    for (const channel of claims) if (!this.#claims.has(channel)) this.#pubsub.subscribe('channel', channel, CLAIMANT);
    for (const channel of this.#claims)
      if (!claims.has(channel)) this.#pubsub.unsubscribe('channel', channel, CLAIMANT);
    this.#claims = claims;
  }

  isHere(keyspace: Keyspace, address: string): boolean {
    return this.#claims.has(channelOf(this.#router.self, keyspace.name, hostIn(address)));
  }

  /** The healthy replica that has the pool of the client at `address`. Of several, every sentinel picks the same. */
  replicaOf(keyspace: Keyspace, address: string, except?: ReplicaId): ReplicaId | undefined {
    const router = this.#router;
    const { subscriptions } = this.#pubsub;
    const claims = (id: ReplicaId): boolean =>
      subscriptions.subscribers('channel', channelOf(id, keyspace.name, hostIn(address))) > 0;
    return router.replicas.find(
      ({ id }) => id !== except && isUp(router, id) && !isLeaving(router, id) && !isSlow(router, id) && claims(id),
    )?.id;
  }

  /** The replica to which all sentinels send the pools that no healthy replica has: one of the lost peer's region, if possible. */
  heirOf(keyspace: Keyspace, lost: ReplicaId, isSelfFit: boolean): ReplicaId | undefined {
    const router = this.#router;
    const serving = router.health.peersServing(keyspace.name) ?? [];
    // The peers' answers may be missing, or stem from the elections that the loss has caused.
    const isFit = (id: ReplicaId): boolean =>
      id === router.self ? isSelfFit : serving.length === 0 || serving.includes(id);
    const region = router.replicas.find(({ id }) => id === lost)?.region;
    return successorsOf(router, region).find(isFit);
  }
}

/** The name hides the client's host from PUBSUB CHANNELS. */
function channelOf(replica: ReplicaId, keyspace: string, host: string): string {
  return `__sentinel__:pool:${createHash('sha256').update(`${replica} ${keyspace} ${host}`).digest('hex').slice(0, 16)}`;
}
