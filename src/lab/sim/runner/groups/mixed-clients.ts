import { replicaOf } from '../../../../base/brand.js';
import { writesAtQuorum } from '../../world/topology.js';
import type { Prng } from '../../../../base/prng.js';
import { keysOfCommand } from '../../../../commands/command-keys.js';
import { Cluster } from '../../clients/mixed/cluster.js';
import { Connection } from '../../clients/mixed/connection.js';
import { MixedWorkload } from '../../clients/mixed/index.js';
import type { Done, Failed, MixedRequest } from '../../clients/mixed/messages.js';
import { hasChanged, isServedHere } from '../../clients/wire.js';
import { HEALED_CLIENT_LINKS, HEALED_LINKS } from '../../plan/healed.js';
import type { MixedPlan } from '../../plan/plan.js';
import { MIXED_KEYSPACE } from '../../world/options.js';
import { isReady } from '../../world/served.js';
import { Violation, type SimProcess, type World } from '../../world/types.js';
import { SETTLED_WITHIN_MS } from '../ordered.js';
import { Archiving } from './archiving.js';
import type { Clients, ClientsOptions } from './clients.js';

/** Keys per final read, below the limit of a quorum read. */
const KEYS_PER_READ = 16;

/** The clients of the mixed workload, each of which checks the guarantees that it relies on. */
export function mixedClients(parts: ClientsOptions, mixed: MixedPlan): Clients {
  const { converge, options, plan, prng, run, statistics, view, world } = parts;
  setClocks(world, mixed.clocksAheadMs);
  statistics.mixed.worldsUpgraded = Number(mixed.releases !== undefined);
  const cluster = new Cluster({
    plan,
    mixed,
    world,
    statistics,
    isDropped: (history) => mixed.isCreated && history !== view.record?.created,
    isSplitting: () => view.splitting,
    isMoving: () => (view.record?.moves?.length ?? 0) > 0,
    givenUp: parts.givenUp,
    beyondRepair: parts.beyondRepair,
    onRequest: (at, request) => {
      if (request.type === 'write') archiving?.histories.onWrite(request.command);
      return acknowledging(parts, at, request);
    },
    trace: options.onClient,
    prng: prng.fork('clients'),
  });
  const archiving: Archiving | undefined = mixed.archive && new Archiving(parts, cluster, mixed.archive);
  const workload = new MixedWorkload(cluster, mixed.clients);
  // The end of a setup restores the faults of the links, so it must precede the fault phase.
  const isLate = (): boolean => world.time.nowMs > SETTLED_WITHIN_MS;
  // Clients begin when the keyspace serves, so that their times count like those of the nemeses.
  const start = (): void => {
    const isDeployed =
      mixed.calm === undefined ||
      cluster.replicas.every((each) => isReady(each) && each.served?.keyspace(MIXED_KEYSPACE));
    if (view.isServing && isDeployed) workload.start(isLate() ? 0 : (mixed.setupMs ?? 0), healLinks(world, cluster));
    else cluster.after(5, start);
  };
  const mustEnd = async (what: string): Promise<void> => {
    await run(world.time.nowMs + plan.livenessMs, () => workload.ended);
    if (workload.ended) return;
    throw new Violation(
      'liveness',
      `after healing, ${workload.busy.join(', ')} do not ${what} within ${plan.livenessMs} ms`,
    );
  };
  return {
    observers: [cluster.observer, ...(archiving?.observers ?? [])],
    start() {
      archiving?.start();
      start();
    },
    ...(mixed.setupMs !== undefined && { isSetUp: () => !cluster.isSettingUp }),
    heal() {
      cluster.clientNetwork.links = HEALED_CLIENT_LINKS;
      workload.drain();
      archiving?.heal();
    },
    async finish() {
      await mustEnd('finish');
      await converge();
      // Clients cannot tell which writes at level `one` the operator has given up. The checks of each group can.
      const isGivenUp = cluster.lostWrites.ranges.some(({ origin }) => parts.givenUp.has(replicaOf(origin)));
      if (isGivenUp && !writesAtQuorum(plan.knobs)) return;
      const history = mixed.isCreated ? (view.record?.created ?? 0) : 0;
      workload.track('last', readBack(cluster, history, prng.fork('last reads')));
      await mustEnd('complete their final reads');
      workload.finish();
      await mustEnd('get their last answers');
    },
    async finishArchive() {
      await archiving?.catchUp();
      await archiving?.check();
    },
    async finishBeyondRepair() {
      workload.track('last', readIntact(cluster, prng.fork('last reads')));
      await run(world.time.nowMs + plan.livenessMs, () => !workload.busy.includes('last'));
      await archiving?.check();
    },
  };
}

/** Heals the links of peers and clients. Returns the function that restores their faults. */
function healLinks({ network }: World, { clientNetwork }: Cluster): () => void {
  const [{ faults }, { links }] = [network, clientNetwork];
  network.faults = { ...HEALED_LINKS, capacityBytes: faults.capacityBytes };
  clientNetwork.links = HEALED_CLIENT_LINKS;
  return () => {
    network.faults = faults;
    clientNetwork.links = links;
  };
}

/** Returns a listener for the response, which reports an acknowledged write to the checks of its group. */
function acknowledging(
  { checks }: ClientsOptions,
  at: SimProcess,
  request: MixedRequest,
): (answer: Done | Failed) => void {
  const keyspace = at.served?.keyspace(MIXED_KEYSPACE);
  if (request.type !== 'write' || request.keyspace !== undefined || keyspace === undefined) return () => undefined;
  const [key = ''] = keysOfCommand(request.command);
  return (answer) => {
    if (answer.type !== 'done' || answer.result === null || !hasChanged(answer.result)) return;
    const { dot, revision } = answer.result;
    if (dot === undefined && !isServedHere(at, keyspace, key)) return;
    const { partitions } = keyspace;
    const { observer } = checks.ofPartition(answer.history, partitions?.groups.length ?? 1, partitions?.of(key) ?? 0);
    observer.onAcknowledged?.(at, revision, dot);
  };
}

/** Checks that, after convergence, local reads on every replica return every acknowledged write. */
async function readBack(cluster: Cluster, history: number, prng: Prng): Promise<void> {
  const { ledger, replicas } = cluster;
  const keys = [...ledger.of(history).newest.keys()];
  const check = ledger.beforeStrongRead(keys);
  for (const at of replicas) {
    const connection = new Connection('last', cluster, prng);
    for (let first = 0; first < keys.length; first += KEYS_PER_READ) {
      const some = keys.slice(first, first + KEYS_PER_READ);
      const { items } = await connection.retryUntilDone(() => connection.read('local', some, { at }));
      for (const key of some) check(history, key, items.get(key) ?? null);
    }
  }
}

/** Tries a strong read of each acknowledged key. The connection checks every response. */
async function readIntact(cluster: Cluster, prng: Prng): Promise<void> {
  await Promise.allSettled(
    cluster.ledger.keys.map((key) => new Connection('last', cluster, prng).read('strong', [key])),
  );
}

/** Sets the wall clock offsets, overriding the world's default skew. */
function setClocks({ processes }: World, aheadMs: readonly number[]): void {
  const all = [...processes.values()];
  const startMs = all[0]?.wallMs ?? 0;
  for (const [at, process] of all.entries()) process.setClock(1, startMs + (aheadMs[at] ?? 0) - process.wallMs);
}
