import { Buffer } from 'node:buffer';
import type { ReplicaId } from '../base/brand.js';
import type { PeerVersions } from '../base/releases.js';
import { ClientOrders, ORDER_METHOD, type ClientOrdersOptions } from '../replica/client-orders.js';
import type { Replica } from '../replica/loop/replica.js';
import type { ApiHandler } from '../replica/router.js';

/** Connects a replica's client orders to its peer links. `members` lists all replicas of the cluster. */
export function linkClientOrders(
  { forwarding, peerApi, self }: Replica,
  transport: PeerVersions,
  members: () => readonly { readonly id: ReplicaId }[],
  timing: Pick<ClientOrdersOptions, 'scheduler' | 'timeoutMs'>,
): ClientOrders {
  if (peerApi === null || forwarding === null) return new ClientOrders({ self, ...timing });
  const peers: ClientOrdersOptions['peers'] = {
    ids: () => members().flatMap(({ id }) => (id === self ? [] : id)),
    versions: transport,
    ask: (to, body, timeoutMs) =>
      new Promise((resolve) =>
        peerApi.ask(to, { method: ORDER_METHOD, url: '', headers: {}, body, client: null }, timeoutMs, (outcome) =>
          resolve('failed' in outcome ? outcome.failed : outcome.body),
        ),
      ),
  };
  const orders = new ClientOrders({ self, ...timing, peers });
  const respond = async (body: Uint8Array | null, done: Parameters<ApiHandler>[2]): Promise<void> => {
    const answer = await orders.serve(body ?? Buffer.alloc(0));
    done(typeof answer === 'string' ? { failed: answer, sent: true } : { status: 200, headers: {}, body: answer });
  };
  forwarding.requests.orderHandler = (_from, { body }, done) => void respond(body, done);
  return orders;
}
