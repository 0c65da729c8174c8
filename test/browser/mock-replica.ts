import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PAGE_HEADERS, PageFiles, REPLICA_PAGE } from '../../src/api/page.js';
import type { ClusterView, GroupView, KeyspaceView, ReplicaView, SessionView } from '../../src/observe/cluster-view.js';

/** Serves the real page with a stream that the test writes, for states that real replicas reach slowly or at great cost. */
export interface MockReplica {
  readonly url: string;
  /** Sends a view to the open streams, and to those that are opened later. */
  show(view: ClusterView): void;
  close(): void;
}

const SESSION: SessionView = { replica: 'n1', user: null, grants: [{ role: 'read' }], has_users: true };
const NO_LEADER = JSON.stringify({ status: 503, code: 'no_leader', detail: 'There is no leader' });

export async function startMockReplica(): Promise<MockReplica> {
  const files = new PageFiles(REPLICA_PAGE);
  const streams = new Set<ServerResponse>();
  let latest = '';
  const server = createServer(async ({ headers, url = '' }, response) => {
    const file = await files.find(url, headers.accept);
    if (file !== null) response.writeHead(200, { ...PAGE_HEADERS, 'content-type': file.type }).end(file.bytes);
    else if (url !== '/admin/live') response.writeHead(503).end(NO_LEADER);
    else {
      response.writeHead(200, { 'content-type': 'text/event-stream' });
      response.write(`event: session\ndata: ${JSON.stringify(SESSION)}\n\n${latest}`);
      streams.add(response.once('close', () => streams.delete(response)));
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const send = (text: string): void => streams.forEach((stream) => stream.write(text));
  const keepAlive = setInterval(send, 3000, ':\n\n');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    show: (view) => send((latest = `event: cluster\ndata: ${JSON.stringify(view)}\n\n`)),
    close: () => {
      clearInterval(keepAlive);
      server.close().closeAllConnections();
    },
  };
}

export interface Shape {
  readonly regions: readonly string[];
  readonly replicasPerRegion: number;
  /** The partitions of each keyspace, whose groups have one member in each of three regions. */
  readonly partitions: Readonly<Record<string, number>>;
  readonly down?: readonly string[];
  /** A region whose links with all others are broken. */
  readonly isolated?: string;
}

/** Builds the view of a cluster with the replicas n1, n2 and so on, region by region. */
export function viewOf({ down = [], isolated, partitions, regions, replicasPerRegion }: Shape): ClusterView {
  const places = regions.flatMap((region, at) =>
    Array.from({ length: replicasPerRegion }, (_, index) => ({ id: `n${at * replicasPerRegion + index + 1}`, region })),
  );
  const running = places.filter(({ id }) => !down.includes(id));
  const replicas = places.map(({ id, region }): ReplicaView => {
    const isDown = down.includes(id);
    const apart = running.filter((other) => (other.region === isolated) !== (region === isolated));
    return {
      id,
      region,
      http: null,
      redis: null,
      state: isDown ? 'down' : region === isolated ? 'not_ready' : 'ready',
      detail: isDown ? 'connection refused' : null,
      version: isDown ? null : '0.3.0',
      uptime_ms: isDown ? null : 93_000_000,
      cut_off_from: isDown ? [] : apart.map((other) => other.id),
      requests_per_s: isDown ? null : 1200,
    };
  });
  const groupOf = (partition: number): GroupView => {
    const members = [0, 1, 2].flatMap((copy) => {
      const region = (partition + copy) % regions.length;
      return replicas[region * replicasPerRegion + (Math.floor(partition / regions.length) % replicasPerRegion)] ?? [];
    });
    const ready = members.filter(({ state }) => state === 'ready');
    return {
      health: ready.length === 3 ? 'healthy' : ready.length === 2 ? 'degraded' : 'unavailable',
      leader: ready.length < 2 ? null : (ready[0]?.id ?? null),
      term: 3,
      voters: members.map(({ id }) => id),
      learners: [],
      unsound: {},
      lag: Object.fromEntries(members.filter(({ state }) => state !== 'ready').map(({ id }) => [id, 1250])),
      keys: 20_000 + partition,
    };
  };
  const keyspaces = Object.entries(partitions).map(([name, count], database): KeyspaceView => {
    const groups = Array.from({ length: count }, (_, partition) => groupOf(partition));
    return {
      name,
      database,
      engine: 'raft',
      siblings: false,
      reads: 'linearizable',
      change_mark: 0,
      groups,
      split: null,
      moves: [],
      moves_left: 0,
    };
  });
  return {
    cluster: 'mock',
    time_ms: 1_800_000_000_000,
    replicas,
    keyspaces,
    traffic: { reads_per_s: 90_000, writes_per_s: 30_000, failed_per_s: 0, p50_ms: 0.8, p99_ms: 4.2 },
    archives: [],
    findings: down.map((replica) => ({ replica, finding: 'no_answer', detail: 'connection refused. Does it run?' })),
    events: [],
  };
}

/** 100 replicas and 500 groups. */
export const LARGE: Shape = {
  regions: ['us-east', 'us-west', 'eu-west', 'ap-south'],
  replicasPerRegion: 25,
  partitions: { orders: 256, sessions: 128, carts: 64, feed: 32, locks: 16, config: 4 },
};
