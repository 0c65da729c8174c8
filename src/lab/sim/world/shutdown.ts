/** The graceful shutdown of a simulated process, which has no HTTP server and no listening sockets. */
import { promoteSelf } from '../../../api/http/admin/promote.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { Topology } from '../../../config/topology.js';
import type { NodeRouter } from '../../../host/node-router.js';
import { drainReplica } from '../../../host/shutdown.js';
import type { Served } from './served.js';

const POLL_MS = 1;

/** Runs the production drain. Like a listener, the Redis port has drained when its last connection has closed. */
export function drain(served: Served, topology: Topology, scheduler: Scheduler): Promise<void> {
  const { redis, router } = served;
  const drainPorts = async (): Promise<void> => {
    served.isListening = false;
    redis.drain();
    while (redis.clientCount > 0) await new Promise<void>((resolve) => scheduler.after(POLL_MS, resolve));
  };
  return drainReplica({ topology, router, scheduler, drainPorts });
}

/** Stands in for the route `POST /admin/promote`, which a semisync leader calls over the peer link as it shuts down. */
export function servePromotions(router: NodeRouter): void {
  router.peerApi.handler = (_from, { body }, done) => {
    const { keyspace: name } = JSON.parse(Buffer.from(body ?? []).toString()) as { keyspace: string };
    const keyspace = router.keyspace(name);
    const respond = (status: number): void => done({ status, headers: {}, body: Buffer.from('{}') });
    if (keyspace === undefined || router.departure.stage !== 'staying') return respond(503);
    promoteSelf(router, keyspace, false, undefined).then(
      () => respond(200),
      () => respond(503),
    );
  };
}
