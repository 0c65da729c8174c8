// The state behind SENTINEL: which replica is the master of each keyspace, as seen from this one. Every replica acts as
// a sentinel. Sentinels here only observe; the keyspace's engine elects the leader.

import { Buffer } from 'node:buffer';
import type { ReplicaId, Term } from '../../base/brand.js';
import type { Clock } from '../../base/clock.js';
import { isKeyspaceOrLike } from '../../base/databases.js';
import type { Scheduler } from '../../base/scheduler.js';
import { isSentinelEvent } from '../../base/sentinel-events.js';
import { lacksFollowers } from '../../engines/engine.js';
import { ARRIVAL_MS } from '../../replica/departure.js';
import type { Keyspace, Router } from '../../replica/router.js';
import { heldGroups, membershipsOf } from '../../replica/routing/keyspace-admin.js';
import type { PubSub, Subscriber } from '../../replica/streams/pubsub/pubsub.js';
import { redisAddress, type RedisAddress } from './redis-address.js';
import { writesOnlyAtLeader } from './semisync.js';
import { JedisPools } from './sentinel-jedis.js';
import { hasSingleLeader, LostPeers, StandIns, successorsOf } from './sentinel-stand-ins.js';
import { isJedis, SentinelSwitches, SWITCH_DELAY_MS, type Switch, type SwitchClient } from './sentinel-switches.js';
import { isLeaving, isSlow, isUp, masterOf, type ShardedServer } from './shards.js';
import type { ClientSubscriber } from './subscriber.js';

/** The master name of Redis' examples, which stands for the default keyspace unless a keyspace has that name. */
const DEFAULT_MASTER_NAME = 'mymaster';

/** The interval between checks of the masters. It is below the shortest default election timeout. */
const CHECK_MS = 100;
/** The time from a switch until an unfit replica releases its clients, by which they have got the event. */
const RELEASE_DELAY_MS = SWITCH_DELAY_MS.election + 3 * CHECK_MS;

/**
 * A replica that has been asked SENTINEL subscribes to this channel, as a real sentinel does. The subscription tells
 * the other replicas that their clients may have come by way of a sentinel. Nothing is published on the channel.
 */
const HELLO_CHANNEL = '__sentinel__:hello';
const HELLO_SUBSCRIBER: Subscriber = { onDelivery: () => undefined };

/** A replica that Redis clients can be sent to. */
export interface Instance extends RedisAddress {
  readonly id: ReplicaId;
}

/** The master of one keyspace. */
export interface Master {
  /** The current master or, while there is none, the last one; this replica if there never was one. */
  readonly instance: Instance;
  /** The monotonic time since which no master is known; null while there is one. */
  readonly downSinceMs: number | null;
}

interface MonitoredMaster extends Master {
  /** The keyspace's clients were disconnected during the current outage. */
  readonly hasDisconnected: boolean;
  /** The time of the last check before `instance` became the master. */
  readonly sinceMs: number;
  /** The time of the last check before this replica ceased to be the master; undefined if it never has. */
  readonly deposedMs?: number | undefined;
  /** `endedEpochOf` the keyspace at the last check. */
  readonly endedEpoch?: Term | null;
}

/** A connection, as the monitor uses it. */
interface MonitoredClient extends SwitchClient {
  readonly keyspace: Keyspace;
  readonly lastCommand: string;
  readonly name: string;
  readonly subscriber: ClientSubscriber;
  abort(detail: string): void;
  kill(): void;
  release(): void;
}

/** The part of the server that the monitor uses. */
export interface MonitorHost extends ShardedServer {
  readonly pubsub: PubSub;
  readonly host: string;
  readonly port: number;
  clients(): Iterable<MonitoredClient>;
  warn(event: string, fields: Readonly<Record<string, unknown>>): void;
}

export interface MonitorOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'after' | 'every'>;
  /** How long a keyspace may lack a master before this replica considers itself cut off rather than in an election. */
  readonly downAfterMs: number;
}

/** True if the group has a leader that this replica is connected to and that can acknowledge writes. */
function hasWorkingLeader(router: Router, group: Keyspace): boolean {
  const leader = group.leader();
  if (leader === null || !isUp(router, leader.id)) return false;
  // With manual promotion, a semisync leader that is cut off does not step down.
  const status = leader.isSelf && group.can.writeQuorum ? group.admin?.status().engine : undefined;
  return !lacksFollowers(status);
}

/** The last epoch that this replica has led and lost, if the keyspace's followers refuse writes. */
function endedEpochOf(keyspace: Keyspace): Term | null {
  return writesOnlyAtLeader(keyspace) ? (keyspace.admin?.semisync?.endedEpoch ?? null) : null;
}

function isSentinelClient({ lastCommand, subscriber }: MonitoredClient): boolean {
  const subscriptions = [...subscriber.names('channel'), ...subscriber.names('pattern')];
  return lastCommand.startsWith('sentinel') || subscriptions.some(isSentinelEvent);
}

/**
 * Tracks the masters, publishes Sentinel's events to this replica's subscribers, and disconnects the clients that this
 * replica can no longer serve, so that they ask the sentinels again. The monitor is idle until a client uses Sentinel,
 * so a cluster without such clients has no timer, no events and no disconnects.
 */
export class SentinelMonitor {
  readonly downAfterMs: number;
  readonly #host: MonitorHost;
  readonly #options: MonitorOptions;
  /** The masters by keyspace name. */
  #masters = new Map<string, MonitoredMaster>();
  /** The connections that wait for an election, each with the keyspaces that it asked for. */
  readonly #waiting = new Map<() => void, readonly Keyspace[]>();
  /** Whether each peer was connected at the last check. */
  #links = new Map<ReplicaId, boolean>();
  readonly #switches: SentinelSwitches;
  readonly #standIns: StandIns;
  readonly #lostPeers: LostPeers;
  readonly #pools: JedisPools;
  /** The Jedis listeners whose pool this replica has sent to a stand-in. They are called back when it is fit again. */
  readonly #sentAway = new WeakSet<SwitchClient>();
  /** The keyspaces whose clients this replica has sent to a fitter master. */
  #shed = new Set<string>();
  #checkedMs = -Infinity;
  /** The time at which each leaving replica was first found to lead. */
  readonly #leavingSinceMs = new Map<ReplicaId, number>();
  /** The clients of a deposed semisync leader. Their last requests may wait through several elections. */
  readonly #released = new WeakSet<MonitoredClient>();
  #isAnnounced = false;
  #stopTimer: (() => void) | null = null;
  #isStopped = false;

  constructor(host: MonitorHost, options: MonitorOptions) {
    this.#host = host;
    this.#options = options;
    this.#switches = new SentinelSwitches(host);
    this.#standIns = new StandIns(host.router, options.downAfterMs, (id) => this.#instance(id) !== null);
    this.#lostPeers = new LostPeers(host.router, options.downAfterMs);
    this.#pools = new JedisPools(host);
    this.downAfterMs = options.downAfterMs;
  }

  /** The keyspaces by master name. */
  named(): ReadonlyMap<string, Keyspace> {
    const { defaultKeyspace, keyspaces } = this.#host.router;
    const byName = keyspaces.map((keyspace) => [keyspace.name, keyspace] as const);
    return new Map([[DEFAULT_MASTER_NAME, defaultKeyspace], ...byName]);
  }

  /** The replicas with a known Redis address, except absent ones that only the topology lists. */
  instances(): readonly Instance[] {
    const { router } = this.#host;
    const members = router.system === undefined ? [] : membershipsOf(router.system.group).latest.membership.members;
    const exists = (id: ReplicaId): boolean =>
      members.length === 0 || isUp(router, id) || members.some((member) => member.id === id);
    return router.replicas.filter(({ id }) => exists(id)).flatMap(({ id }) => this.#instance(id) ?? []);
  }

  /** The keyspace's master at the last check. */
  masterOf(keyspace: Keyspace): Master {
    return this.#masters.get(keyspace.name) ?? this.#observe(keyspace);
  }

  /** The master to name to a client. Jedis asks again whenever a sentinel returns, which must not move its pool. */
  addressFor(client: Pick<SwitchClient, 'address' | 'libName'>, keyspace: Keyspace, master: Instance): Instance {
    if (!isJedis(client) || !this.#namesItself(keyspace) || this.#pools.isHere(keyspace, client.address)) return master;
    return this.#instanceOr(master, this.#pools.replicaOf(keyspace, client.address));
  }

  /** True if each sentinel names itself as the keyspace's master, as long as it is fit. */
  #namesItself(keyspace: Keyspace): boolean {
    return !this.#host.isCluster && !hasSingleLeader(keyspace);
  }

  #instanceOr(fallback: Instance, id: ReplicaId | undefined): Instance {
    return (id === undefined ? null : this.#instance(id)) ?? fallback;
  }

  #claimPools(): void {
    const { keyspaces, self } = this.#host.router;
    const own = keyspaces.filter((each) => this.#namesItself(each) && this.masterOf(each).instance.id === self);
    const clients = own.length === 0 ? [] : [...this.#host.clients()];
    this.#pools.claim(
      own,
      clients.filter((client) => isJedis(client) && !isSentinelClient(client)),
    );
  }

  /** Whether the client may take this replica for the master, because it connected while or just after the sentinels named it. */
  hasMisled(client: MonitoredClient): boolean {
    const { keyspace } = client;
    if (this.#released.has(client) || this.#hasLedUnobserved(keyspace)) return true;
    const { self } = this.#host.router;
    const nowMs = this.#options.clock.monotonicMs();
    return [...this.#masters].some(
      ([name, { deposedMs = -Infinity, instance }]) =>
        isKeyspaceOrLike(keyspace.name, name) && (instance.id === self || nowMs - deposedMs < ARRIVAL_MS),
    );
  }

  /**
   * Checks the masters for a SENTINEL request, and tells the other replicas that Sentinel is in use. Returns true if
   * they have yet to learn that.
   */
  onRequest(): boolean {
    if (this.#stopTimer === null) this.#start();
    else this.#check();
    if (this.#isAnnounced) return false;
    this.#isAnnounced = true;
    this.#host.pubsub.subscribe('channel', HELLO_CHANNEL, HELLO_SUBSCRIBER);
    return true;
  }

  /** Starts monitoring if a sentinel may have sent the new client here. */
  onConnection(): void {
    if (this.#stopTimer === null && this.#host.pubsub.subscriptions.subscribers('channel', HELLO_CHANNEL) > 0) {
      this.#start();
    }
  }

  onSubscribe(names: readonly string[]): void {
    if (names.some(isSentinelEvent)) this.#start();
  }

  /** Resolves when each keyspace has a master, or has lacked one for `downAfterMs`. Null if that is so already. */
  elections(keyspaces: readonly Keyspace[]): Promise<void> | null {
    if (this.#isStopped || !keyspaces.some((keyspace) => this.#isElecting(this.masterOf(keyspace)))) return null;
    return new Promise((resolve) => this.#waiting.set(resolve, keyspaces));
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopTimer?.();
    for (const resolve of this.#waiting.keys()) resolve();
    this.#waiting.clear();
  }

  #start(): void {
    if (this.#stopTimer !== null || this.#isStopped) return;
    this.#stopTimer = this.#options.scheduler.every(CHECK_MS, () => this.#check());
    this.#check();
  }

  #check(): void {
    const { router } = this.#host;
    const { keyspaces } = router;
    for (const id of this.#leavingSinceMs.keys()) if (!isLeaving(router, id)) this.#leavingSinceMs.delete(id);
    this.#masters = new Map(keyspaces.map((keyspace) => [keyspace.name, this.#checkMaster(keyspace)]));
    this.#claimPools();
    this.#checkLinks();
    this.#standIns.forgetAllBut(keyspaces);
    this.#shed = new Set(keyspaces.filter((keyspace) => this.#sheds(keyspace)).map(({ name }) => name));
    this.#checkedMs = this.#options.clock.monotonicMs();
    this.#lostPeers.check(this.#checkedMs);
    this.#switches.check(
      this.#checkedMs,
      [...this.#masters.values()].some((master) => this.#isElecting(master)),
    );
    for (const [resolve, awaited] of this.#waiting) {
      if (awaited.some(({ name }) => this.#isElecting(this.#masters.get(name)))) continue;
      this.#waiting.delete(resolve);
      resolve();
    }
  }

  #checkMaster(keyspace: Keyspace): MonitoredMaster {
    const master = { ...this.#observe(keyspace), endedEpoch: endedEpochOf(keyspace) };
    if (!this.#hasLedUnobserved(keyspace)) return master;
    this.#releaseClients(keyspace);
    return { ...master, deposedMs: this.#checkedMs };
  }

  /** Whether this replica has just lost a leadership that no check has seen. Another sentinel may still have named it. */
  #hasLedUnobserved(keyspace: Keyspace): boolean {
    const [before, epoch] = [this.#masters.get(keyspace.name), endedEpochOf(keyspace)];
    if (before === undefined || before.instance.id === this.#host.router.self) return false;
    return epoch !== null && epoch !== before.endedEpoch;
  }

  #releaseClients(keyspace: Keyspace): void {
    for (const client of this.#clientsOf(keyspace)) {
      this.#released.add(client);
      client.release();
    }
  }

  /**
   * Whether this replica is unfit and names another master. Its clients are then released: after `+switch-master`, so that
   * a pool has given up their connections, and again for those that were still on their way.
   */
  #sheds(keyspace: Keyspace): boolean {
    const { isCluster, router } = this.#host;
    if (isCluster || !(this.#standIns.has(keyspace) || isSlow(router, router.self))) return false;
    const { downSinceMs, instance } = this.masterOf(keyspace);
    if (this.#shed.has(keyspace.name)) return instance.id !== router.self;
    if (downSinceMs !== null || instance.id === router.self) return false;
    // A subscriber would miss messages, and needs neither the disk nor a partition.
    const clients = (): readonly MonitoredClient[] =>
      this.#shed.has(keyspace.name) ? this.#clientsOf(keyspace).filter(({ subscriber }) => !subscriber.active) : [];
    const { scheduler } = this.#options;
    scheduler.after(RELEASE_DELAY_MS, () => {
      const released = new Set(clients());
      for (const client of released) client.release();
      scheduler.after(ARRIVAL_MS - RELEASE_DELAY_MS, () => {
        // A slow member needs several fsyncs to follow a new leader, so a write that still waits would time out.
        const isStuck = keyspace.can.order && isSlow(router, router.self);
        for (const client of clients()) {
          if (isStuck && released.has(client)) client.abort(`The disk of ${router.self} is too slow to answer in time`);
          else client.release();
        }
      });
    });
    return true;
  }

  /** Calls over the clients of a lost peer, in the keyspaces for which that peer has named itself. */
  #onLost(peer: Instance): void {
    const { router } = this.#host;
    const atMs = this.#options.clock.monotonicMs();
    for (const { name } of router.keyspaces.filter((each) => this.#namesItself(each))) {
      const publish = this.#switches.onLost(peer.id);
      const announce = (keyspace: Keyspace): boolean => {
        const { downSinceMs, instance } = this.masterOf(keyspace);
        if (downSinceMs !== null) return false;
        const textsForJedis = ({ address }: SwitchClient): readonly string[] => {
          const id =
            this.#pools.replicaOf(keyspace, address) ??
            this.#pools.heirOf(keyspace, peer.id, instance.id === router.self);
          return this.#switchOf(keyspace, peer, this.#instanceOr(instance, id)).texts;
        };
        publish({ ...this.#switchOf(keyspace, peer, instance), textsForJedis });
        return true;
      };
      this.#lostPeers.add({ peer: peer.id, keyspace: name, atMs, announce });
    }
  }

  /** Publishes the loss and the return of other replicas, on which node-redis renews its list of sentinels. */
  #checkLinks(): void {
    const { router } = this.#host;
    const before = this.#links;
    this.#links = new Map(router.links().map(({ connected, peer }) => [peer, connected]));
    for (const [id, isConnected] of this.#links) {
      const slave = before.get(id) === !isConnected ? this.#instance(id) : null;
      if (slave === null) continue;
      if (!isConnected) this.#onLost(slave);
      for (const keyspace of router.keyspaces) {
        const { instance: master } = this.masterOf(keyspace);
        if (master.id === id) continue;
        this.#publish(keyspace, isConnected ? '-sdown' : '+sdown', (name) => slaveText(slave, name, master));
      }
    }
  }

  #isElecting(master: Master | undefined): boolean {
    // A removed replica learns of no further election.
    if (this.#host.router.departure.stage === 'removed') return false;
    const sinceMs = master?.downSinceMs ?? null;
    return sinceMs !== null && this.#options.clock.monotonicMs() - sinceMs < this.downAfterMs;
  }

  /** Determines the keyspace's master, and acts on a change since the last observation. */
  #observe(keyspace: Keyspace): MonitoredMaster {
    const before = this.#masters.get(keyspace.name);
    const instance = this.#currentMaster(keyspace);
    if (instance !== null) {
      if (before !== undefined) this.#onMaster(keyspace, before, instance);
      const deposedMs = before?.instance.id === this.#host.router.self ? this.#checkedMs : before?.deposedMs;
      const tenure = before?.instance.id === instance.id ? before : { sinceMs: this.#checkedMs, deposedMs };
      return { ...tenure, instance, downSinceMs: null, hasDisconnected: false };
    }
    if (before === undefined || before.downSinceMs === null) {
      if (before !== undefined) this.#publish(keyspace, '+sdown', (name) => masterText(name, before.instance));
      // A new database has the master of the default keyspace. Assuming this replica would later look like its demotion.
      const like = before ?? [...this.#masters].find(([name]) => isKeyspaceOrLike(keyspace.name, name))?.[1];
      const last = like?.instance ?? this.#self();
      return {
        sinceMs: this.#checkedMs,
        ...before,
        instance: last,
        downSinceMs: this.#options.clock.monotonicMs(),
        hasDisconnected: false,
      };
    }
    if (before.hasDisconnected || this.#isElecting(before)) return before;
    const detail = `No leader for ${this.downAfterMs} ms: the clients are to ask the sentinels again`;
    if (this.#host.router.departure.stage !== 'removed')
      this.#host.warn('clients_disconnected', { keyspace: keyspace.name, detail });
    for (const client of this.#clientsOf(keyspace)) client.kill();
    return { ...before, hasDisconnected: true };
  }

  #onMaster(
    keyspace: Keyspace,
    { downSinceMs, hasDisconnected, instance: old, sinceMs }: MonitoredMaster,
    master: Instance,
  ): void {
    if (old.id === master.id) {
      const hasMoved = old.id !== this.#host.router.self && (old.host !== master.host || old.port !== master.port);
      if (hasMoved) this.#scheduleSwitch(keyspace, old, master, SWITCH_DELAY_MS.outage);
      if (downSinceMs !== null) this.#publish(keyspace, '-sdown', (name) => masterText(name, master));
      return;
    }
    const event = this.#scheduleSwitch(
      keyspace,
      old,
      master,
      hasDisconnected ? SWITCH_DELAY_MS.outage : SWITCH_DELAY_MS.election,
    );
    // node-redis does not receive `+switch-master`, and looks for the master again on `+slave`.
    this.#publish(keyspace, '+slave', (name) => slaveText(old, name, master));
    if (old.id !== this.#host.router.self) return;
    if (writesOnlyAtLeader(keyspace)) {
      this.#releaseClients(keyspace);
    } else if (hasDisconnected || isLeaving(this.#host.router, old.id)) {
      this.#dismissNamedClients(keyspace);
    } else {
      // The event must arrive before the end of a connection does.
      this.#switches.tellOwnClients(event, sinceMs);
      this.#options.scheduler.after(SWITCH_DELAY_MS.election, () => this.#dismissNamedClients(keyspace));
    }
  }

  /**
   * The replica that a client of the keyspace should use. Null during an election, for a moment while a leaving
   * leader hands over, and while this replica is cut off or removed.
   */
  #currentMaster(keyspace: Keyspace): Instance | null {
    const { router } = this.#host;
    if (router.departure.stage === 'removed') return null;
    if (this.#namesItself(keyspace) && !isLeaving(router, router.self)) {
      const standIn = this.#standIns.choose(keyspace, this.#options.clock.monotonicMs());
      // A replica that has not been named yet waits for the answers of its peers.
      if (standIn === undefined && this.#masters.get(keyspace.name)?.downSinceMs !== null) return null;
      if (standIn !== undefined && standIn !== null) return this.#instance(standIn);
    }
    const master = this.#servingReplica(keyspace);
    if (master === null || !isLeaving(router, master.id)) return master;
    if (keyspace.partitions === undefined && keyspace.leader()?.id === master.id)
      return this.#awaitsHandover(master.id) ? null : master;
    return this.#host.isCluster
      ? master
      : (successorsOf(router).flatMap((id) => this.#instance(id) ?? [])[0] ?? master);
  }

  /** A leader that cannot hand over in time is named again, because it works: an outage would disconnect its clients. */
  #awaitsHandover(leader: ReplicaId): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const sinceMs = this.#leavingSinceMs.get(leader) ?? nowMs;
    this.#leavingSinceMs.set(leader, sinceMs);
    return nowMs - sinceMs < this.downAfterMs / 2;
  }

  /** The keyspace's leader, or this replica if the keyspace has no single leader. */
  #servingReplica(keyspace: Keyspace): Instance | null {
    const { isCluster, router } = this.#host;
    if (keyspace.can.order) {
      // A member under repair may know no leader, while its requests are forwarded to one.
      const held = heldGroups(keyspace).filter(({ isUnderRepair }) => isUnderRepair !== true);
      const groups = held.length > 0 || router.system === undefined ? held : [router.system.group];
      if (!groups.some((group) => hasWorkingLeader(router, group))) return null;
    }
    // Clients check the role, which with api.redisCluster is that of CLUSTER NODES.
    if (isCluster) return this.#instance(masterOf(this.#host, keyspace, 0));
    const leader = keyspace.partitions === undefined ? keyspace.leader() : null;
    const instance = leader === null ? null : this.#instance(leader.id);
    return instance ?? (writesOnlyAtLeader(keyspace) && keyspace.isUnderRepair !== true ? null : this.#self());
  }

  /** Null if the replica has no Redis address, or one with port 0, whose real port only that replica knows. */
  #instance(id: ReplicaId): Instance | null {
    if (id === this.#host.router.self) return this.#self();
    const address = redisAddress(this.#host.router, id);
    return address === null || address.port === '0' ? null : { id, ...address };
  }

  #self(): Instance {
    const { host, port, router } = this.#host;
    const address = redisAddress(router, router.self) ?? { host, port: '0' };
    return { id: router.self, host: address.host, port: address.port === '0' ? String(port) : address.port };
  }

  #switchOf(keyspace: Keyspace, old: Instance, master: Instance): Switch {
    const texts = this.#namesOf(keyspace).map((name) => `${name} ${addressText(old)} ${addressText(master)}`);
    return { from: old.id, to: master.id, texts };
  }

  #scheduleSwitch(keyspace: Keyspace, old: Instance, master: Instance, delayMs: number): Switch {
    const event = this.#switchOf(keyspace, old, master);
    const textsForJedis = (client: SwitchClient): readonly string[] =>
      this.#switchOf(keyspace, old, this.#masterOfPool(keyspace, client, old, master)).texts;
    const atMs = this.#options.clock.monotonicMs() + delayMs;
    this.#switches.schedule(this.#namesItself(keyspace) ? { ...event, textsForJedis } : event, atMs);
    return event;
  }

  /** Where a Jedis pool belongs when this sentinel changes the master that it names. */
  #masterOfPool(keyspace: Keyspace, listener: SwitchClient, old: Instance, master: Instance): Instance {
    if (this.#pools.isHere(keyspace, listener.address)) this.#sentAway.add(listener);
    if (master.id === this.#host.router.self && this.#sentAway.delete(listener)) return master;
    const except = old.id === this.#host.router.self ? old.id : undefined;
    return this.#instanceOr(master, this.#pools.replicaOf(keyspace, listener.address, except));
  }

  #namesOf(keyspace: Keyspace): readonly string[] {
    return [...this.named()].flatMap(([name, named]) => (named.name === keyspace.name ? [name] : []));
  }

  /** Publishes an event once for each master name of the keyspace. */
  #publish(keyspace: Keyspace, channel: string, textOf: (name: string) => string): void {
    for (const name of this.#namesOf(keyspace)) {
      this.#host.pubsub.deliver({ kind: 'channel', channel, payload: Buffer.from(textOf(name)) });
    }
  }

  /**
   * A deposed Raft leader forwards requests, so most clients can stay. Those with a name, such as the workers of
   * BullMQ, follow the master, which saves each of their commands a hop. A subscriber stays: it would miss messages.
   */
  #dismissNamedClients(keyspace: Keyspace): void {
    for (const client of this.#clientsOf(keyspace))
      if (client.name !== '' && !client.subscriber.active) client.release();
  }

  /** The data connections of a keyspace and its undeclared databases. */
  #clientsOf({ name }: Keyspace): readonly MonitoredClient[] {
    return [...this.#host.clients()].filter(
      (client) => isKeyspaceOrLike(client.keyspace.name, name) && !isSentinelClient(client),
    );
  }
}

function addressText({ host, port }: Instance): string {
  return `${host} ${port}`;
}

function masterText(name: string, master: Instance): string {
  return `master ${name} ${addressText(master)}`;
}

function slaveText(slave: Instance, name: string, master: Instance): string {
  return `slave ${slave.host}:${slave.port} ${addressText(slave)} @ ${name} ${addressText(master)}`;
}
