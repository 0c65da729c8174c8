import { Sweeper } from '../../../api/resp/across/sweeper.js';
import { RespService } from '../../../api/resp/service.js';
import { silentLogger } from '../../../base/logger.js';
import { createPrng } from '../../../base/prng.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { Assembly } from '../../../host/assembly.js';
import type { NodeRouter } from '../../../host/node-router.js';
import { SYSTEM_GROUP, type PlacedRecord } from '../../../replica/control/metadata/records.js';
import { leaderWaitMsOf } from '../../../replica/groups/common/parked.js';
import type { Replica } from '../../../replica/loop/replica.js';
import type { Keyspace } from '../../../replica/router.js';
import { BlockedCalls, cutOffMsOf } from '../../../replica/streams/blocking/blocked-calls.js';
import type { Storage } from '../../../storage/storage.js';
import type { ProcessRunOptions } from './process-run.js';
import { servePromotions } from './shutdown.js';
import { hostOf, REDIS_PORT } from './topology.js';

/** The parts of a running replica that clients reach. */
export interface Served {
  readonly scheduler: Scheduler;
  readonly time: Replica['time'];
  readonly level: Replica['level'];
  /** False while the replica cannot know the cluster's users, so that src/host lets no client in, and once its ports drain. */
  readonly takesClients: boolean;
  /** False once a shutdown has closed the client ports. */
  isListening: boolean;
  readonly pubSubStats: Assembly['transport']['stats'];
  readonly members: Replica['members'];
  readonly addresses: Replica['addresses'];
  /** The source of the warning `address_not_followed`. */
  readonly moveGuard: Replica['moveGuard'];
  readonly admission: Replica['admission'];
  readonly repair: Replica['repair'];
  readonly scrubber: Storage['scrubber'];
  readonly router: NodeRouter;
  readonly redis: RespService;
  /** Has no timer here: a client calls `sweep`, also while its MOVE still runs. */
  readonly sweeper: Sweeper;
  /** True while the replica passes on a peer's answer to a forwarded request. */
  isRelaying(): boolean;
  keyspace(name: string): Keyspace | undefined;
  merges(keyspace: string): boolean;
  /** The system group revision that created the keyspace, as known to this replica; null if it has no record. */
  createdAt(name: string): number | null;
  /** The keyspace records that the replica follows. */
  readonly records: () => readonly PlacedRecord[];
}

/** Whether a process answers `/readyz` with 200. */
export function isReady({ served }: { readonly served: Served | null }): boolean {
  return served?.takesClients === true && served.router.readiness().every(({ ok }) => ok);
}

const ignore = (): undefined => undefined;

/** Observes whether a replica is passing on a peer's answer. */
export class Relaying {
  isActive = false;

  /** Must precede the router, which creates the forwarder. */
  observe(replica: Replica): void {
    const forwardWith = replica.forwardWith.bind(replica);
    replica.forwardWith = (groups) => {
      const forwarder = forwardWith(groups);
      const onAnswer = forwarder.onAnswer.bind(forwarder);
      forwarder.onAnswer = (message) => {
        const before = this.isActive;
        this.isActive = message.from !== replica.self;
        onAnswer(message);
        this.isActive = before;
      };
      return forwarder;
    };
  }
}

/** Adds the Redis port to an assembled replica. */
export function serve(
  { machine, runId, self, topology }: ProcessRunOptions,
  { pubsub, replica, router, transport }: Assembly,
  storage: Storage,
  relaying: Relaying,
): Served {
  // Every other run counts its load, so that the checks cover the traced path of a request too.
  if (runId % 2 === 0) router.load.open();
  const timers = { clock: machine.clock, scheduler: machine.schedulerOf(runId) };
  const redis = new RespService(router, {
    host: hostOf(self),
    port: REDIS_PORT,
    leaderWaitMs: leaderWaitMsOf(topology.timing),
    firstClientId: createPrng(runId).fork(self).uint32() + 1,
    ...timers,
    blockedCalls: new BlockedCalls({ ...timers, cutOffMs: cutOffMsOf(topology.timing) }),
    pubsub,
  });
  servePromotions(router);
  const { learners = [], voters = [] } = replica.system?.member.memberships.committed.membership ?? {};
  const isListed = [...voters, ...learners].includes(self);
  const isJoining = !isListed && topology.replicas.some(({ id, joining }) => id === self && joining);
  return {
    scheduler: timers.scheduler,
    time: replica.time,
    level: replica.level,
    isListening: true,
    get takesClients() {
      const isNew = replica.system?.member.hasCaughtUp === false || replica.cluster.ownStatus === 'unknown';
      if (!this.isListening || (isJoining && isNew)) return false;
      if (!topology.repair.auto) return true;
      return replica.admission.open && !replica.repair.isRebuilding(SYSTEM_GROUP);
    },
    pubSubStats: transport.stats,
    members: replica.members,
    addresses: replica.addresses,
    moveGuard: replica.moveGuard,
    admission: replica.admission,
    repair: replica.repair,
    scrubber: storage.scrubber,
    router,
    redis,
    isRelaying: () => relaying.isActive,
    sweeper: new Sweeper(router, { every: () => ignore }, silentLogger),
    keyspace: (name) => router.keyspace(name),
    merges: (keyspace) => replica.merges(keyspace),
    records: () => replica.system?.records ?? [],
    createdAt: (name) => replica.system?.records.find(({ config }) => config.name === name)?.created ?? null,
  };
}
