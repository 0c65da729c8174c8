import { isKvorumError } from '../../../../base/errors/error.js';
import { createPrng } from '../../../../base/prng.js';
import type { MixedClientKind, MixedClientPlan } from '../../plan/mixed-clients.js';
import { exponential } from '../../world/chance.js';
import { Application } from '../calm/application.js';
import { LastingFault } from '../calm/lasting-faults.js';
import { Ballast } from '../calm/ballast.js';
import { Coordinator } from '../calm/coordinator.js';
import { balanced, ioredis, redisPy } from '../calm/discovery.js';
import { Announcer } from './announcer.js';
import { BankClient } from './bank.js';
import { SETUP_POLL_MS, type ClientParts, type MixedClient } from './client.js';
import type { Cluster } from './cluster.js';
import { CollectionsClient } from './collections.js';
import { Connection } from './connection.js';
import { DatabasesClient } from './databases.js';
import { ExpiryClient } from './expiry.js';
import { FieldsClient } from './fields.js';
import { flushClient } from './flush.js';
import { functionsClient } from './functions.js';
import { ImportClient } from './import.js';
import { LargeStringClient } from './large-string.js';
import { LeaderboardClient } from './leaderboard.js';
import { LockClient } from './lock.js';
import { mergingClient } from './merging.js';
import { multiClient } from './multi.js';
import { pipelineClient } from './pipeline.js';
import { pubSubClient } from './pubsub.js';
import { consumer, Producer } from './queue.js';
import { quitter } from './quitter.js';
import { RegistrationClient } from './registration.js';
import { Killer } from './killer.js';
import { Listener } from './listener.js';
import { ServicesClient } from './services.js';
import { sessionClient } from './session.js';
import { WatchClient } from './watch.js';
import { CacheClient } from './cache.js';
import { StreamClient } from './stream.js';
import { SubscriberClient } from './subscriber.js';
import { TrackingClient } from './tracking.js';

const CLIENTS: Readonly<Record<MixedClientKind, (parts: ClientParts) => MixedClient>> = {
  session: sessionClient,
  expiry: (parts) => new ExpiryClient(parts),
  bank: (parts) => new BankClient(parts),
  watch: (parts) => new WatchClient(parts),
  lock: (parts) => new LockClient(parts),
  registration: (parts) => new RegistrationClient(parts),
  services: (parts) => new ServicesClient(parts),
  producer: (parts) => new Producer(parts),
  consumer,
  collections: (parts) => new CollectionsClient(parts),
  pipeline: pipelineClient,
  stream: (parts) => new StreamClient(parts),
  multi: multiClient,
  pubsub: pubSubClient,
  announcer: (parts) => new Announcer(parts),
  listener: (parts) => new Listener(parts),
  killer: (parts) => new Killer(parts),
  subscriber: (parts) => new SubscriberClient(parts),
  quitter,
  flush: flushClient,
  databases: (parts) => new DatabasesClient(parts),
  functions: functionsClient,
  fields: (parts) => new FieldsClient(parts),
  cache: (parts) => new CacheClient(parts),
  import: (parts) => new ImportClient(parts),
  tracking: (parts) => new TrackingClient(parts),
  merging: mergingClient,
  leaderboard: (parts) => new LeaderboardClient(parts),
  'large-string': (parts) => new LargeStringClient(parts),
  ioredis: (parts) => new Application(parts, ioredis),
  'redis-py': (parts) => new Application(parts, redisPy),
  balanced: (parts) => new Application(parts, balanced),
  ballast: (parts) => new Ballast(parts),
  'slow-disk': (parts) => new LastingFault(parts, 'slow-disk'),
  'cut-link': (parts) => new LastingFault(parts, 'cut-link'),
  'one-way-link': (parts) => new LastingFault(parts, 'one-way-link'),
  star: (parts) => new LastingFault(parts, 'star'),
  coordinator: (parts) => new Coordinator(parts),
};

/** Runs the clients of a plan: their rounds while faults last, then their last checks. */
export class MixedWorkload {
  readonly #cluster: Cluster;
  readonly #clients: readonly {
    readonly plan: MixedClientPlan;
    readonly parts: ClientParts;
    readonly client: MixedClient;
  }[];
  readonly #busy = new Set<string>();

  constructor(cluster: Cluster, plans: readonly MixedClientPlan[]) {
    this.#cluster = cluster;
    this.#clients = plans.map((plan, number) => {
      const prng = createPrng(plan.seed);
      const connection = new Connection(`${plan.kind}${number}`, cluster, prng.fork('connection'));
      const parts = { cluster, connection, prng };
      return { plan, parts, client: CLIENTS[plan.kind](parts) };
    });
  }

  /** The names of the clients that are still working. */
  get busy(): readonly string[] {
    return [...this.#busy];
  }

  get ended(): boolean {
    return this.#busy.size === 0;
  }

  /** Starts the clients that have a setup, and the others when that is complete or `setupMs` have passed. */
  start(setupMs: number, onSetUp: () => void): void {
    const cluster = this.#cluster;
    const untilMs = cluster.nowMs + setupMs;
    const early = this.#clients.filter(({ client }) => setupMs > 0 && client.isSetUp === false);
    const run = (clients: typeof early): void => {
      for (const { client, parts, plan } of clients) this.track(parts.connection.name, loop(client, parts, plan));
    };
    const proceed = (): void => {
      cluster.isSettingUp = cluster.nowMs < untilMs && early.some(({ client }) => client.isSetUp === false);
      if (cluster.isSettingUp) return void cluster.after(SETUP_POLL_MS, proceed);
      onSetUp();
      run(this.#clients.filter((each) => !early.includes(each)));
    };
    run(early);
    proceed();
  }

  /** Lets the current rounds finish, and starts no new ones. */
  drain(): void {
    this.#cluster.isDraining = true;
  }

  finish(): void {
    for (const { client, parts } of this.#clients) this.track(parts.connection.name, client.finish());
  }

  /** Marks `name` as busy until `work` resolves. A rejection ends the run. */
  track(name: string, work: Promise<void>): void {
    this.#busy.add(name);
    work.then(
      () => this.#busy.delete(name),
      (error: unknown) => this.#cluster.fail(error),
    );
  }
}

async function loop(client: MixedClient, { cluster, prng }: ClientParts, plan: MixedClientPlan): Promise<void> {
  await cluster.sleep(plan.fromMs);
  while (!cluster.isDraining) {
    try {
      await client.round();
    } catch (error) {
      if (!isKvorumError(error)) throw error;
    }
    await cluster.sleep(1 + plan.thinkMeanMs * exponential(prng));
  }
}
