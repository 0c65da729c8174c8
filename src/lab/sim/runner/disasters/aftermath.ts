import { stepRewind } from '../../../../api/revert-steps.js';
import { assertDefined } from '../../../../base/assert.js';
import type { ReplicaId } from '../../../../base/brand.js';
import { parseDatabaseName } from '../../../../base/databases.js';
import { isKvorumError, KvorumError } from '../../../../base/errors/error.js';
import { queuedKey } from '../../../../base/queued-key.js';
import { LEASES_LEVEL } from '../../../../kv/feature-level.js';
import type { Operation } from '../../../../kv/types.js';
import type { Keyspace, WriteWaiter } from '../../../../replica/router.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import { isFull } from '../../checks/mixed/cache.js';
import { putOf } from '../../clients/mixed/client.js';
import type { Served } from '../../world/served.js';
import { withLater, withPeerPort } from '../../world/topology.js';
import { Violation, type SimProcess, type World } from '../../world/types.js';
import type { MachineImage } from './moments.js';

const ATTEMPT_MS = 3000;
const PAUSE_MS = 20;
const STEP_MS_MAX = 40_000;
const LEASE_MS = 600_000;

/** Submits a write through `submit`, and resolves with its revision. */
export function written(submit: (waiter: WriteWaiter) => void): Promise<number> {
  return new Promise((resolve, reject) =>
    submit({
      onPut: (_token, _created, revision) => resolve(revision),
      onResult: (_token, result) => resolve(result.revision),
      onError: (_token, error) => reject(error),
    }),
  );
}

/** Throws unknown_keyspace, after which `Aftermath.ask` tries again. */
export function keyspaceAt(served: Served, name: string): Keyspace {
  const keyspace = served.keyspace(name);
  if (keyspace === undefined) throw new KvorumError('unknown_keyspace');
  return keyspace;
}

export function systemAt({ router }: Served): SystemControl {
  return assertDefined(router.system, 'a mixed world has a system group');
}

/** Removes the bound of a keyspace that is full by a recount, as its operator would. Any other bound stays. */
async function makeRoom(served: Served, name: string): Promise<void> {
  const keyspace = keyspaceAt(served, name);
  const readers = (keyspace.partitions?.groups ?? [keyspace]).flatMap(({ reader }) => reader ?? []);
  const { bound } = served.router.accounts.of(name);
  if (bound !== null && isFull(readers, bound)) await systemAt(served).setBound(name, { maxBytes: 0 });
}

/** A world without random faults in which one disaster takes place, and the requests of its operator and lock holder. */
export class Aftermath {
  readonly world: World;
  /** The moved replicas whose new address the operator has put into a peer's topology. */
  readonly #vouched = new Set<ReplicaId>();
  #turn = 0;

  /** Starts a replica on each of `machines`, or else a new cluster. All clocks show `wallMs`. */
  constructor(world: World, wallMs: number, machines: readonly MachineImage[] | null) {
    this.world = world;
    for (const { disk, id, topology } of machines ?? []) {
      const process = world.processes.get(id) ?? world.addProcess(id);
      process.configure(() => topology);
      process.disk.load(disk);
    }
    for (const process of this.processes) {
      if (machines?.some(({ id }) => id === process.id) === false) world.removeProcess(process.id);
      else process.setClock(1, wallMs - process.wallMs);
    }
    for (const process of this.processes) process.start();
  }

  get processes(): readonly SimProcess[] {
    return [...this.world.processes.values()];
  }

  /** Whether the operator has had to follow the advice of `address_not_followed`. */
  get hasVouched(): boolean {
    return this.#vouched.size > 0;
  }

  process(id: ReplicaId): SimProcess {
    return assertDefined(this.world.processes.get(id), 'the replica has a machine');
  }

  /** Lets time pass, and restarts the replicas that have stopped themselves, as their supervisor would. */
  async wait(durationMs: number, stop?: () => boolean): Promise<void> {
    for (const process of this.processes) if (process.state === 'down' && process.failure !== null) process.start();
    await this.world.time.run(this.world.time.nowMs + durationMs, stop);
  }

  /** Sends a request to the running replicas in turn, or to `at`, until it succeeds. Throws Violation. */
  async ask<T>(what: string, request: (served: Served) => Promise<T>, at?: SimProcess): Promise<T> {
    const { time } = this.world;
    let failure = 'no replica runs';
    for (const untilMs = time.nowMs + STEP_MS_MAX; time.nowMs < untilMs; this.#turn++) {
      const running = (at === undefined ? this.processes : [at]).filter(({ served }) => served?.takesClients === true);
      const outcome = await this.#attempt(running[this.#turn % running.length], request);
      if ('value' in outcome) return outcome.value;
      failure = outcome.failure ?? failure;
      this.#vouch();
      await this.wait(PAUSE_MS);
    }
    const stopped = this.processes.flatMap(({ failure: why, id }) => (why === null ? [] : `; ${id}: ${why.detail}`));
    const records = this.processes.find(({ served }) => served !== null)?.served?.records() ?? [];
    const places = records.map(({ assignment, config, moves, target }) => ({
      name: config.name,
      assignment,
      moves,
      target,
    }));
    const down = this.processes.flatMap(({ id, served }) => (served === null ? id : []));
    const state = `${stopped.join('')}; down: [${down.join(' ')}]; ${JSON.stringify(places)}`;
    throw new Violation('disaster-survived', `${what} fails for ${STEP_MS_MAX} ms: ${failure}${state}`);
  }

  /** Lets time pass until `isMet`, with the patience and the remedies of `ask`. Throws Violation. */
  async until(what: string, isMet: () => boolean): Promise<void> {
    if (isMet()) return;
    await this.ask(what, async () => {
      if (!isMet()) throw new KvorumError('starting', 'A replica lags behind');
    });
  }

  /**
   * Follows the advice of `address_not_followed`: one replica that warns gets the new address in its topology, and restarts.
   * The disks are of one instant, so the moved replica has its latest data directory.
   */
  #vouch(): void {
    for (const process of this.processes) {
      const id = process.served?.moveGuard?.refused.find(([moved]) => !this.#vouched.has(moved))?.[0];
      if (id === undefined) continue;
      this.#vouched.add(id);
      const { port } = this.process(id).address;
      process.configure((topology) => withPeerPort(withLater(topology, id), id, port));
      process.crash('nothing');
      process.start();
    }
  }

  async #attempt<T>(
    process: SimProcess | undefined,
    request: (served: Served) => Promise<T>,
  ): Promise<{ readonly value: T } | { readonly failure?: string }> {
    const served = process?.served ?? null;
    if (process === undefined || served === null) return {};
    const ended: { outcome?: { readonly value: T } | { readonly error: unknown } } = {};
    const send = async (): Promise<void> => {
      ended.outcome = { value: await request(served) };
    };
    process.request(() => void send().catch((error: unknown) => (ended.outcome = { error })));
    await this.wait(ATTEMPT_MS, () => ended.outcome !== undefined);
    const { outcome } = ended;
    if (outcome === undefined) return { failure: `${process.id} does not answer` };
    if ('value' in outcome) return outcome;
    if (!(outcome.error instanceof KvorumError) || outcome.error.code === 'internal') throw outcome.error;
    return { failure: `${process.id}: ${outcome.error.code}: ${outcome.error.message}` };
  }

  /** Creates the keyspace or database unless it exists. */
  async ensure(name: string): Promise<void> {
    await this.ask(`the creation of ${name}`, async (served) => {
      const system = systemAt(served);
      await new Promise((resolve, reject) =>
        system.group.read('linearizable', { onReadable: resolve, onError: (_token, error) => reject(error) }, 0),
      );
      const database = parseDatabaseName(name)?.database;
      if (database !== undefined) await system.databases.create(database);
      else if (served.keyspace(name) === undefined) await system.create(name, { engine: 'raft' });
    });
  }

  /** Joins the queue of the lock `tag`, and returns the fencing token. */
  token(name: string, tag: string, at?: SimProcess): Promise<number> {
    const key = queuedKey(`disaster:${tag}:~`, 0);
    const put: Operation = { ...putOf(key, ''), ttlMs: LEASE_MS, isLock: true, lease: 'queued' };
    const take = (served: Served): Promise<number> =>
      written((waiter) => keyspaceAt(served, name).submit({ operations: [put], level: LEASES_LEVEL }, waiter, 0)).catch(
        async (error: unknown) => {
          if (isKvorumError(error) && error.code === 'keyspace_full') await makeRoom(served, name);
          // The disaster has ended the rewind's command, and the aftermath has no archive: `kvorum keyspace reopen`.
          if (isKvorumError(error) && error.code === 'rewinding' && systemAt(served).rewind?.endedMs === null)
            await stepRewind(served.router, { step: 'open', id: 0 });
          throw error;
        },
      );
    return this.ask(`the lock ${tag} in ${name}`, take, at);
  }
}
