import { partitionOf } from '../../../../base/hash-slot.js';
import type { Answer } from '../../clients/answer.js';
import { History } from '../../clients/history.js';
import { commandOf, keysOf } from '../../clients/intent.js';
import { PlacedWire } from '../../clients/placed/wire.js';
import type { OrderedRequest } from '../../clients/wire.js';
import {
  clientsOf,
  expiringClientsOf,
  transactingClientsOf,
  watchingClientsOf,
  Workload,
} from '../../clients/workload.js';
import { HEALED_CLIENT_LINKS } from '../../plan/healed.js';
import { pick } from '../../plan/random.js';
import type { SimProcess } from '../../world/types.js';
import {
  CHECK_STEPS,
  checkWatches,
  probeOptionsOf,
  readLast,
  type LastReads,
  type OrderedProbeOptions,
} from '../ordered.js';
import { mustServe } from '../phases.js';
import { Service, type ProbeRequests } from '../probe.js';
import type { Clients, ClientsOptions } from './clients.js';

/** The clients of single-group worlds, whose history must be linearizable per key if the engine has a leader. */
export function registerClients(parts: ClientsOptions): Clients {
  const { checks, converge, options, plan, prng, records, statistics, view, world } = parts;
  const isOrdered = plan.leaderless === undefined;
  const history = new History();
  const wire = new PlacedWire({
    world,
    history,
    checks,
    records,
    engine: plan.engine,
    links: plan.clientLinks,
    prng: prng.fork('client links'),
    partitions: view.groups.length * 2 ** plan.nemeses.filter(({ nemesis }) => nemesis === 'split').length,
    observers: options.observers ?? [],
  });
  const all = [...world.processes.values()];
  const context = { time: world.time, wire, history, stats: statistics.clients, replicas: () => all };
  const watchers = watchingClientsOf(plan, context);
  const workload = new Workload([
    ...clientsOf(plan, context),
    ...expiringClientsOf(plan, context, ['linearizable']),
    ...transactingClientsOf(plan, context, ['linearizable'], 'linearizable'),
    ...watchers,
  ]);
  const checkHistory = (finals: ReadonlyMap<string, number>): void => {
    if (isOrdered) statistics.undecidedKeys = history.check(finals, CHECK_STEPS).undecided;
    world.time.fold(history.operations.length);
  };
  return {
    observers: wire.observers,
    start: () => workload.start(),
    heal() {
      wire.links = HEALED_CLIENT_LINKS;
      workload.drain();
    },
    async finish() {
      const probeOptions = probeOptionsOf({ plan, wire, world });
      const services = view.groups.flatMap((_, partition, { length }) =>
        all.map((process) => new Service(probeOptions, process, probeRequestsOf(partition, length, isOrdered))),
      );
      await mustServe({ ...parts, workload }, 'healed replicas do', services);
      const finals = await readBack(parts, probeOptions, history, () => pick(prng, all));
      await converge();
      await checkWatches(parts, watchers, history);
      checkHistory(finals);
    },
    async finishBeyondRepair() {
      // An operation enters the history only when its client has an answer or has given up.
      await mustServe({ ...parts, workload }, 'damaged replicas do', []);
      const reads = { ...parts, optionalForMs: plan.knobs.requestTimeoutMs };
      checkHistory(await readBack(reads, probeOptionsOf({ plan, wire, world }), history, () => pick(prng, all)));
    },
  };
}

function probeRequestsOf(
  partition: number,
  partitions: number,
  isOrdered: boolean,
): ProbeRequests<OrderedRequest, Answer> {
  const keyOf = (name: string, at = 0): string =>
    partitionOf(`${name}/${at}`, partitions) === partition ? `${name}/${at}` : keyOf(name, at + 1);
  return {
    write: (name, value) => {
      const key = keyOf(name);
      const session = isOrdered ? { clientId: key, seq: 1 } : null;
      return { type: 'write', command: commandOf({ kind: 'put', key, value }, session) };
    },
    read: (name) => ({ type: 'read', key: keyOf(name), consistency: 'linearizable' }),
    // With a leaderless engine, the replica that serves the read may not have the write yet.
    shows: (answer, value) => !isOrdered || (answer.type === 'read' && answer.value === value),
    describe: (answer) => answer,
    status: ({ state }) => `${state}, for partition ${partition}`,
  };
}

/** Reads every key a last time, and returns the counters' values. */
async function readBack(
  parts: ClientsOptions & Pick<LastReads, 'optionalForMs'>,
  probeOptions: OrderedProbeOptions,
  history: History,
  choose: () => SimProcess,
): Promise<ReadonlyMap<string, number>> {
  const { counters, registers } = keysOf(parts.plan.clients);
  const finals = new Map<string, number>();
  await readLast({
    ...parts,
    probeOptions,
    history,
    choose,
    keys: [...registers, ...counters],
    consistency: 'linearizable',
    onRead: (key, { value }, call) => {
      if (counters.includes(key)) finals.set(key, Number(value ?? '0'));
      else
        history.operations.push({
          client: 'last',
          kind: 'get',
          key,
          value,
          call,
          return: history.tick(),
          outcome: 'ok',
        });
    },
  });
  return finals;
}
