import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { assertDefined } from '../../base/assert.js';
import { parseGroupId } from '../../base/brand.js';
import { systemClock } from '../../base/clock.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import type { ReplicaConfig, Topology } from '../../config/topology.js';
import {
  ORDERED_ENGINES,
  type ClusterDocument,
  type LinkDocument,
  type OrderedEngine,
  type ReplicaDocument,
  type ReplicaState,
  type RoleDocument,
  type TimelineEntry,
} from './documents.js';
import { awaitedDirectory, flipBit, repairProgress, UNNOTICED, type DiskFault } from './disk-faults.js';
import type { Fault, Names } from './faults.js';
import { HEALTHY_LINK, type LinkFaults } from './network.js';
import { ReplicaProcess, type Conditions } from './replica-process.js';
import { bodyOf, Requests, type Reply, type LabRequest } from './requests.js';
import { retry } from './retry.js';
import { INITIAL_WRITE_QUORUM, keyspaceName, LOOPBACK } from './topology.js';

/** How long a transfer of leadership or a change of the write quorum is retried: several elections. */
const OPERATION_MS = 10_000;
const REPAIR_POLL_MS = 200;
/** The time by which a client outwaits a replica's request timeout, so that it gets the replica's own error. */
const ANSWER_SLACK_MS = 1000;

/** A replica of the topology, across restarts. */
interface Slot {
  readonly name: string;
  readonly config: ReplicaConfig;
  process: ReplicaProcess | null;
  isWiped: boolean;
  /** The loss or damage that the replica has yet to repair. */
  diskFault: DiskFault | null;
  clockOffsetMs: number;
  detail: string | null;
}

export interface ClusterOptions {
  /** A topology from `labTopology`, whose data directory belongs to this cluster alone. */
  readonly topology: Topology;
  readonly onEvent: (entry: Omit<TimelineEntry, 'at_ms'>) => void;
}

/** The replicas of a lab, and the faults that are in force. */
export class LabCluster {
  readonly #options: ClusterOptions;
  readonly #slots: readonly Slot[];
  /** The faults of links, keyed by `linkKey`. */
  readonly #links = new Map<string, LinkFaults>();
  readonly #requests: Requests;
  readonly #closing = new AbortController();
  /** The last announced leader of each engine, and the time since which the engine has had none. */
  readonly #announced = new Map<OrderedEngine, { readonly term: number; lostMs: number | null }>();
  readonly #topology: Topology;
  /** The tail of the queue that applies faults one at a time. */
  #applied: Promise<unknown> = Promise.resolve();
  #startNumber = Math.floor(systemClock.wallMs()) * 1000;
  #writeQuorum = INITIAL_WRITE_QUORUM;
  /** The lab's own changes of the write quorum that are in flight. */
  #quorumChanges = 0;

  constructor(options: ClusterOptions) {
    const { topology } = options;
    this.#options = options;
    this.#topology = topology;
    this.#requests = new Requests(topology.timing.requestTimeoutMs + ANSWER_SLACK_MS);
    this.#slots = topology.replicas.map((config) => ({
      name: config.id,
      config,
      process: null,
      isWiped: false,
      diskFault: null,
      clockOffsetMs: 0,
      detail: null,
    }));
    for (const slot of this.#slots) this.#spawn(slot);
  }

  send(name: string, request: LabRequest): Promise<Reply> {
    return this.#requests.send(portOf(this.#slot(name), 'http'), request);
  }

  /** Resolves when the fault is in force; a restarted replica is then still starting. */
  apply(fault: Fault): Promise<void> {
    // These two wait for the cluster, and must not hold up the fault that would let it answer.
    if (fault.verb === 'lead') return this.#lead(fault.replica, fault.engine);
    if (fault.verb === 'quorum') return this.#setWriteQuorum(fault.followers);
    const inject = async (): Promise<void> => {
      this.#closing.signal.throwIfAborted();
      await this.#inject(fault);
      this.#announceLeaders();
      await Promise.all(this.#slots.map(async (slot) => slot.process?.setConditions(this.#conditionsOf(slot))));
    };
    const applied = this.#applied.then(inject);
    this.#applied = applied.catch(() => undefined);
    return applied;
  }

  /** Kills all replicas and deletes their data. */
  async close(): Promise<void> {
    this.#closing.abort(new KvorumError('draining', 'The cluster of the lab is shutting down'));
    // Killing first ends a fault that waits for a replica; that fault may still start another.
    await Promise.all(this.#slots.map((slot) => this.#kill(slot)));
    await this.#applied;
    await Promise.all(this.#slots.map((slot) => this.#wipe(slot)));
    this.#requests.close();
  }

  document(): ClusterDocument {
    const replicas = this.#slots.map(replicaDocument);
    const links = [...this.#links].map(([key, { cut, delayMs, lossPercent }]): LinkDocument => ({
      between: key.split(' ') as [string, string],
      cut,
      delay_ms: delayMs,
      loss_percent: lossPercent,
    }));
    return {
      replicas,
      links,
      leaders: { raft: this.#leader('raft')?.name ?? null, semisync: this.#leader('semisync')?.name ?? null },
      write_quorum: this.#writeQuorum,
      has_faults:
        links.length > 0 ||
        replicas.some(
          ({ clock_offset_ms, state }) => clock_offset_ms !== 0 || (state !== 'running' && state !== 'starting'),
        ),
    };
  }

  /**
   * Reads the write quorum from the semisync leader, and resolves to it if it has changed: by another client, or by a
   * change of unknown outcome. Otherwise resolves to null.
   */
  async refreshWriteQuorum(): Promise<number | null> {
    const leader = this.#leader('semisync');
    if (leader === null || this.#quorumChanges > 0) return null;
    const before = this.#writeQuorum;
    const path = `/admin/quorum?keyspace=${keyspaceName('semisync')}`;
    const found = (await this.send(leader.name, { method: 'GET', path })).body['write_quorum'];
    if (typeof found !== 'number' || found === before) return null;
    if (this.#writeQuorum !== before || this.#quorumChanges > 0 || this.#closing.signal.aborted) return null;
    return (this.#writeQuorum = found);
  }

  async #inject(fault: Exclude<Fault, { verb: 'lead' | 'quorum' }>): Promise<void> {
    const isUp = (slot: Slot): boolean => slot.process !== null;
    const isPaused = (slot: Slot): boolean => slot.process?.isPaused === true;
    switch (fault.verb) {
      case 'kill':
        return this.#each(fault.replicas, 'running', isUp, (slot) => this.#kill(slot));
      case 'pause': {
        const runs = (slot: Slot): boolean => isUp(slot) && !isPaused(slot);
        return this.#each(fault.replicas, 'running', runs, async (slot) => slot.process?.pause());
      }
      case 'resume':
        return this.#each(fault.replicas, 'paused', isPaused, async (slot) => slot.process?.resume());
      case 'wipe':
        await Promise.all(fault.replicas.map((name) => this.#wipe(this.#slot(name))));
        return;
      case 'corrupt':
        return this.#corrupt(fault.replicas);
      case 'restart':
        for (const name of fault.replicas) await this.#restart(this.#slot(name));
        return;
      case 'partition':
        return this.#changeLinks(fault.replicas, fault.others, { cut: true });
      case 'delay':
        return this.#changeLinks(fault.replicas, fault.others, { delayMs: fault.amount });
      case 'drop':
        return this.#changeLinks(fault.replicas, fault.others, { lossPercent: fault.amount });
      case 'heal':
        if (!('replicas' in fault)) return this.#links.clear();
        return this.#changeLinks(fault.replicas, fault.others ?? this.#slots.map(({ name }) => name), HEALTHY_LINK);
      case 'clock':
        for (const name of fault.replicas) this.#slot(name).clockOffsetMs = fault.seconds * 1000;
        return;
      case 'repair':
        this.#links.clear();
        for (const slot of this.#slots) slot.clockOffsetMs = 0;
        for (const slot of this.#slots.filter(isPaused)) slot.process?.resume();
        for (const slot of this.#slots.filter((each) => !isUp(each))) await this.#restart(slot);
        return;
    }
  }

  /** Acts on those of the named replicas that are in the needed state. Throws bad_request if none is. */
  async #each(
    names: Names,
    state: string,
    has: (slot: Slot) => boolean,
    act: (slot: Slot) => Promise<void>,
  ): Promise<void> {
    const slots = names.map((name) => this.#slot(name)).filter(has);
    if (slots.length === 0) {
      throw new KvorumError('bad_request', `${names.join(', ')} ${names.length === 1 ? 'is' : 'are'} not ${state}`);
    }
    await Promise.all(slots.map(act));
  }

  /**
   * Changes the links between two sides. The other side defaults to the remaining replicas, or to all if none remain.
   */
  #changeLinks(names: Names, others: Names | null, change: Partial<LinkFaults>): void {
    const rest = this.#slots.map(({ name }) => name).filter((name) => !names.includes(name));
    for (const one of names) {
      for (const other of (others ?? (rest.length > 0 ? rest : names)).filter((name) => name !== one)) {
        const key = linkKey(one, other);
        const faults = { ...(this.#links.get(key) ?? HEALTHY_LINK), ...change };
        if (faults.cut || faults.delayMs > 0 || faults.lossPercent > 0) this.#links.set(key, faults);
        else this.#links.delete(key);
      }
    }
  }

  #conditionsOf({ clockOffsetMs, name }: Slot): Conditions {
    const links = this.#slots.flatMap((peer) => {
      const faults = this.#links.get(linkKey(name, peer.name));
      return faults === undefined ? [] : [[portOf(peer, 'peer'), faults] as const];
    });
    return { links, clockOffsetMs };
  }

  #spawn(slot: Slot): void {
    const replica = slot.config.id;
    const topology = { ...this.#topology, local: [replica] };
    slot.detail = null;
    slot.process = new ReplicaProcess(
      { topology, replica, incarnation: ++this.#startNumber, restarts: 0 },
      this.#conditionsOf(slot),
      {
        onChanged: () => this.#announceLeaders(),
        onCrashed: (reason) => {
          slot.process = null;
          slot.detail = `ended by itself (${reason})`;
          this.#options.onEvent({ kind: 'replica', text: `${slot.name} ${slot.detail}` });
          this.#announceLeaders();
        },
      },
    );
  }

  async #kill(slot: Slot): Promise<void> {
    const { process } = slot;
    await process?.kill();
    if (slot.process === process) slot.process = null;
  }

  async #wipe(slot: Slot): Promise<void> {
    await this.#kill(slot);
    slot.isWiped = true;
    slot.diskFault = null;
    slot.detail = null;
    await rm(join(this.#topology.dataDir, slot.config.id), { recursive: true, force: true });
  }

  /** Damages those of the named replicas that have a table. Throws bad_request if none has. */
  async #corrupt(names: Names): Promise<void> {
    let isDamaged = false;
    for (const slot of names.map((name) => this.#slot(name))) {
      await slot.process?.checkpoint();
      const fault = await flipBit(join(this.#topology.dataDir, slot.config.id), slot.diskFault);
      if (fault !== null && fault !== slot.diskFault) void this.#followRepair(slot, fault);
      isDamaged ||= fault !== null;
    }
    if (isDamaged) return;
    const subject = `${names.join(', ')} ${names.length === 1 ? 'has' : 'have'}`;
    throw new KvorumError('bad_request', `${subject} no table of ${keyspaceName('raft')} yet`);
  }

  async #restart(slot: Slot): Promise<void> {
    await this.#kill(slot);
    this.#spawn(slot);
    if (slot.isWiped) void this.#followRepair(slot, { kind: 'wipe' });
    slot.isWiped = false;
  }

  /** Acts as the operator who gives up the leaderless writes of a wiped disk. A failure is repeated at the next poll. */
  async #admit({ config, name }: Slot, directory: string | null): Promise<void> {
    if (directory === null) return;
    const request = { method: 'POST', path: `/admin/members/${config.id}/admit`, body: { directory } } as const;
    for (const peer of this.#slots) {
      if (peer.name !== name && stateOf(peer) === 'running' && (await this.send(peer.name, request)).error === null)
        return;
    }
  }

  /** Shows the progress of a repair. */
  async #followRepair(slot: Slot, fault: DiskFault): Promise<void> {
    slot.diskFault = fault;
    const isCurrent = (): boolean => slot.diskFault === fault && !this.#closing.signal.aborted;
    let begunMs = performance.now();
    for (; isCurrent(); await sleep(REPAIR_POLL_MS, undefined, { ref: false })) {
      const { process } = slot;
      const isRunning = process?.isListening === true && !process.isPaused;
      if (!isRunning || slot.detail === UNNOTICED) begunMs = performance.now();
      if (!isRunning) continue;
      const reply = await this.send(slot.name, { method: 'GET', path: '/status' });
      await this.#admit(slot, awaitedDirectory(reply));
      const progress = repairProgress(fault, reply, performance.now() - begunMs);
      if (!isCurrent() || slot.process !== process) continue;
      slot.detail = progress;
      if (progress !== null) continue;
      slot.diskFault = null;
      const text =
        fault.kind === 'wipe' ? 'is rebuilt from its peers, and votes again' : 'has replaced its damaged data';
      this.#options.onEvent({ kind: 'replica', text: `${slot.name} ${text}` });
    }
  }

  async #lead(name: string, only: OrderedEngine | null): Promise<void> {
    const slot = this.#slot(name);
    if (stateOf(slot) !== 'running') throw new KvorumError('bad_request', `${name} is not running`);
    let done = '';
    for (const engine of only === null ? ORDERED_ENGINES : [only]) {
      const body = { keyspace: keyspaceName(engine), target: slot.config.id };
      const transfer = async (): Promise<void> => {
        if (this.#leader(engine) === slot) return;
        bodyOf(await this.#askLeader(engine, { method: 'POST', path: '/admin/transfer-leader', body }));
        if (this.#leader(engine) !== slot)
          throw new KvorumError('outcome_unknown', `${name} has not confirmed that it leads ${engine}`);
      };
      try {
        await retry(transfer, OPERATION_MS, this.#closing.signal);
      } catch (cause) {
        const { code, message } = toKvorumError(cause);
        throw new KvorumError(code, done + message, { cause });
      }
      done = `${name} leads ${engine} now. The other transfer has failed: `;
    }
  }

  async #setWriteQuorum(followers: number): Promise<void> {
    const body = { keyspace: keyspaceName('semisync'), write_quorum: followers };
    const change = async (): Promise<unknown> =>
      bodyOf(await this.#askLeader('semisync', { method: 'POST', path: '/admin/quorum', body }));
    this.#quorumChanges++;
    try {
      await retry(change, OPERATION_MS, this.#closing.signal);
      this.#writeQuorum = followers;
    } finally {
      this.#quorumChanges--;
    }
  }

  #askLeader(engine: OrderedEngine, request: LabRequest): Promise<Reply> {
    const leader = this.#leader(engine);
    if (leader === null) throw new KvorumError('no_leader', `The ${engine} keyspace has no leader`);
    return this.send(leader.name, request);
  }

  /** The replica that claims leadership in the highest term, unless it is paused. */
  #leader(engine: OrderedEngine): Slot | null {
    const termOf = (slot: Slot): number => roleOf(slot, engine)?.term ?? 0;
    const claiming = this.#slots.filter((slot) => roleOf(slot, engine)?.role === 'leader');
    const [leader = null] = claiming.sort((one, other) => termOf(other) - termOf(one));
    if (leader === null || leader.process?.isPaused === true) return null;
    return termOf(leader) < (this.#announced.get(engine)?.term ?? 0) ? null : leader;
  }

  #announceLeaders(): void {
    if (this.#closing.signal.aborted) return;
    for (const engine of ORDERED_ENGINES) {
      const leader = this.#leader(engine);
      const before = this.#announced.get(engine);
      if (leader === null) {
        if (before !== undefined) before.lostMs ??= performance.now();
        continue;
      }
      const term = roleOf(leader, engine)?.term ?? 0;
      this.#announced.set(engine, { term, lostMs: null });
      if (term === before?.term) continue;
      const gapMs = performance.now() - (before?.lostMs ?? Number.POSITIVE_INFINITY);
      const gap = gapMs >= 100 ? `, after ${(gapMs / 1000).toFixed(1)} s without a leader` : '';
      const tenure = engine === 'raft' ? `is elected Raft leader in term ${term}` : 'becomes the semisync leader';
      this.#options.onEvent({ kind: 'leader', engine, text: `${leader.name} ${tenure}${gap}` });
    }
  }

  #slot(name: string): Slot {
    return assertDefined(
      this.#slots.find((slot) => slot.name === name),
      'the name is that of a replica',
    );
  }
}

function linkKey(one: string, other: string): string {
  return one < other ? `${one} ${other}` : `${other} ${one}`;
}

function portOf({ config }: Slot, kind: 'http' | 'redis' | 'peer'): number {
  return assertDefined(config[kind], 'a replica of the lab has all three ports').listen.port;
}

function stateOf({ diskFault, isWiped, process }: Slot): ReplicaState {
  if (process === null) return isWiped ? 'wiped' : 'killed';
  if (process.isPaused) return 'paused';
  if (!process.isListening) return 'starting';
  return diskFault?.kind === 'wipe' ? 'joining' : 'running';
}

function roleOf({ process }: Slot, engine: OrderedEngine): RoleDocument | null {
  for (const { group, role, term } of process?.roles.values() ?? []) {
    const { keyspace, partition } = parseGroupId(group);
    if (keyspace === keyspaceName(engine) && partition === 0) return { role, term };
  }
  return null;
}

function replicaDocument(slot: Slot): ReplicaDocument {
  return {
    name: slot.name,
    id: slot.config.id,
    region: slot.config.region,
    state: stateOf(slot),
    detail: slot.detail ?? (slot.diskFault === null ? null : 'its data awaits repair'),
    http: `http://${LOOPBACK}:${portOf(slot, 'http')}`,
    redis: `${LOOPBACK}:${portOf(slot, 'redis')}`,
    clock_offset_ms: slot.clockOffsetMs,
    roles: { raft: roleOf(slot, 'raft'), semisync: roleOf(slot, 'semisync') },
  };
}
