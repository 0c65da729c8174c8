import { Buffer } from 'node:buffer';
import type { ReplicaId } from '../base/brand.js';
import { ClientOrders, ORDER_METHOD, type ClientOrdersOptions } from '../replica/client-orders.js';
import type { Replica } from '../replica/loop/replica.js';
import type { ApiHandler } from '../replica/router.js';
import type { Transport } from '../transport/transport.js';

/** Connects a replica's client orders to its peer links. `members` lists all replicas of the cluster. */
export function linkClientOrders(
  replica: Replica,
  transport: Pick<Transport, 'isUp' | 'status'>,
  members: () => readonly { readonly id: ReplicaId }[],
  timing: Pick<ClientOrdersOptions, 'clock' | 'scheduler' | 'timeoutMs'>,
): ClientOrders {
  const { admission, forwarding, peerApi, self } = replica;
  const local = { self, ...timing, load: replica.load, settleRewind: () => replica.system?.rewinds.settle() };
  if (peerApi === null || forwarding === null) return new ClientOrders(local);
  const peers: ClientOrdersOptions['peers'] = {
    ids: () => members().flatMap(({ id }) => (id === self ? [] : id)),
    expected: () =>
      (admission.open ? transport.status() : []).flatMap(({ connected, lastError, peer, receivedFrames }) =>
        connected || lastError === null || receivedFrames > 0 ? peer : [],
      ),
    isStopping: (peer) => forwarding.forwarder.isStopping(peer),
    isUp: (peer) => transport.isUp(peer),
    ask: (to, body, timeoutMs) =>
      new Promise((resolve) =>
        peerApi.ask(to, { method: ORDER_METHOD, url: '', headers: {}, body, client: null }, timeoutMs, (outcome) =>
          resolve('failed' in outcome ? outcome.failed : outcome.body),
        ),
      ),
  };
  const orders = new ClientOrders({ ...local, peers });
  const respond = async (from: ReplicaId, body: Uint8Array | null, done: Parameters<ApiHandler>[2]): Promise<void> => {
    const answer = await orders.serve(from, body ?? Buffer.alloc(0));
    done(typeof answer === 'string' ? { failed: answer, sent: true } : { status: 200, headers: {}, body: answer });
  };
  forwarding.requests.orderHandler = (from, { body }, done) => void respond(from, body, done);
  forwarding.onLinked = (peer) => orders.onPeerUp(peer);
  return orders;
}
