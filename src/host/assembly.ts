import { assertDefined } from '../base/assert.js';
import { hasSystemGroup } from '../replica/control/founding/founding.js';
import { Replica } from '../replica/loop/replica.js';
import type { ReplicaOptions } from '../replica/replica-options.js';
import type { Keyspace } from '../replica/router.js';
import { adminOf } from '../replica/routing/keyspace-admin.js';
import { SYSTEM_GROUP } from '../replica/control/metadata/records.js';
import { PubSub } from '../replica/streams/pubsub/pubsub.js';
import { PubSubTransport } from '../replica/streams/pubsub/transport.js';
import type { Transport } from '../transport/transport.js';
import { FullDisk, type FullDiskOptions } from './full-disk.js';
import { NodeRouter, type NodeRouterOptions } from './node-router.js';

/** The options of `Replica` that the assembly sets. */
type Wired =
  | 'backlog'
  | 'disks'
  | 'exchangesAddresses'
  | 'hasSystemGroup'
  | 'onChanged'
  | 'onPublished'
  | 'scriptReplica'
  | 'transport'
  | 'wrapLinks';

export interface AssemblyOptions extends Omit<ReplicaOptions, Wired>, Partial<Pick<ReplicaOptions, 'onChanged'>> {
  /** The links to the peers: TCP, or a simulated network. */
  readonly links: Transport;
  /** The data directory whose free space is monitored; absent if the storage cannot fill up. */
  readonly disk?: Pick<FullDiskOptions, 'dir' | 'measure'> | undefined;
  /** The parts of the router that only a server or the simulator has. */
  readonly routing?: Partial<Omit<NodeRouterOptions, keyof ReplicaOptions | 'replica' | 'space'>>;
  /** Leaves out parts that every server has, for a replica that replays a saved plan. */
  readonly without?: { readonly systemGroup?: boolean; readonly addressExchange?: boolean; readonly pubsub?: boolean };
  /** Gives up the leadership of a group because the disk is nearly full. Default: a leadership transfer, for Raft only. */
  readonly handOver?: (router: NodeRouter, group: Keyspace) => void;
  /** Called once the replica has its members, before the router attaches to it. */
  onReplica?(replica: Replica): void;
}

/** A replica with the parts that serve its clients. Nothing runs before `replica.start()`. */
export interface Assembly {
  readonly replica: Replica;
  readonly router: NodeRouter;
  readonly pubsub: PubSub;
  /** The links to the admitted peers, which also carry pub/sub. */
  readonly transport: PubSubTransport;
  /** The full-disk monitor; null without `AssemblyOptions.disk`. */
  readonly space: FullDisk | null;
  /** Stops without draining, and closes the links and the storage. */
  close(): Promise<void>;
}

const ignore = (): undefined => undefined;
/** Only a server keeps metrics, because the registry samples the real process. */
const NO_METRICS: NodeRouterOptions['metrics'] = {
  onScrape: ignore,
  countRefused: ignore,
  observeRequest: ignore,
  text: () => Promise.resolve(''),
  json: () => Promise.resolve([]),
};

/**
 * Wires a replica to a clock, a storage and links. The server, the simulator and the tests all call this function, so that
 * they run the same configuration. If it throws, the caller still owns the storage and the links.
 */
export function assembleReplica(options: AssemblyOptions): Assembly {
  const { clock, scheduler, storage, topology } = options;
  const space = monitorOf(options);
  const pubsub = new PubSub(undefined, clock);
  try {
    const replica = createReplica(options, space, pubsub);
    pubsub.onProgress = replica.keepAlive;
    pubsub.followsStall = () => replica.followsStall;
    options.onReplica?.(replica);
    // Without pub/sub, the wrapper is never started, and so reaches no peer.
    const links = replica.transport;
    const transport = links instanceof PubSubTransport ? links : new PubSubTransport(links, { ...options, pubsub });
    const parts = {
      topology,
      storage,
      replica,
      transport,
      space,
      ...(clock && { clock }),
      ...(scheduler && { scheduler }),
    };
    const router = new NodeRouter({ metrics: NO_METRICS, warnings: { all: [] }, ...options.routing, ...parts });
    for (const watcher of [space, storage.scrubber]) watcher?.watch(replica.members);
    space?.onHandOver(() => {
      for (const group of router.groups) (options.handOver ?? transferRaftLeader)(router, group);
    });
    const close = (): Promise<void> => {
      space?.close(); // The disk monitor must not reclaim from a storage that is closing.
      router.close();
      return replica.close();
    };
    return { replica, router, pubsub, transport, space, close };
  } catch (error) {
    space?.close();
    throw error;
  }
}

function monitorOf(options: AssemblyOptions): FullDisk | null {
  if (options.disk === undefined) return null;
  const reserve = assertDefined(options.storage.reserve, 'a storage on disk has a reserve file');
  return new FullDisk({ ...options, ...options.disk, reserve });
}

function createReplica(options: AssemblyOptions, space: FullDisk | null, pubsub: PubSub): Replica {
  const { links, without = {} } = options;
  return new Replica({
    ...options,
    transport: space?.reportOver(links) ?? links,
    wrapLinks: (admitted) =>
      without.pubsub === true ? admitted : new PubSubTransport(admitted, { ...options, pubsub }),
    disks: space?.rooms,
    hasSystemGroup: hasSystemGroup(options) && without.systemGroup !== true,
    exchangesAddresses: without.addressExchange !== true,
    onPublished: (message) => void pubsub.publish(message),
    scriptReplica: { subscriptions: pubsub.subscriptions, serverCommand: null },
    backlog: without.pubsub === true ? undefined : pubsub.backlog,
    onChanged: (group, status) => {
      options.onChanged?.(group, status);
      // The system group takes no writes of clients, so a full disk need not hand it over.
      if (group !== SYSTEM_GROUP && 'role' in status && status.role === 'leader') space?.onLeading();
    },
  });
}

function transferRaftLeader(_router: NodeRouter, group: Keyspace): void {
  if (group.can.writeQuorum || group.leader()?.isSelf !== true) return;
  adminOf(group).transferLeader(null).catch(ignore); // If the transfer fails, the replica keeps leading.
}
