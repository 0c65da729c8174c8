import type { ReplicaId } from '../../../base/brand.js';
import { statusOf } from '../../../replica/routing/keyspace-admin.js';
import { keyspaceOf, type Client } from '../client.js';
import { redisAddress, type RedisAddress } from '../redis-address.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { writesOnlyAtLeader } from '../semisync.js';
import { isUp, ownShard } from '../shards.js';
import type { RespCommand } from './command.js';
import { masterFollowed, roleOf } from './handshake.js';

export interface Follower extends RedisAddress {
  readonly peer: ReplicaId;
  readonly state: string;
  readonly connected: boolean;
  readonly offset: number;
  /** Seconds since the follower's last message, or null if unknown. */
  readonly lagSeconds: number | null;
  /** The number of this replica's batches that the member lacks; leaderless keyspaces only. */
  readonly behind?: number;
}

type Progress = Omit<Follower, keyof RedisAddress>;

/** The Redis name of each Raft follower state. */
const RAFT_STATES = { replicate: 'online', probe: 'online', snapshot: 'send_bulk' } as const;

function progressOf(client: Client): readonly Progress[] {
  const semisync = keyspaceOf(client).admin?.semisync;
  const { engine } = statusOf(keyspaceOf(client));
  if (engine.engine === 'raft') {
    return engine.progress.map(({ matchIndex, peer, recentlyActive, state }) => ({
      peer,
      state: recentlyActive ? RAFT_STATES[state] : 'down',
      connected: recentlyActive,
      offset: matchIndex,
      lagSeconds: null,
    }));
  }
  if (engine.engine === 'semisync') {
    return engine.followers.map(({ durableIndex, peer, silentTicks, state }) => ({
      peer,
      state,
      connected: state !== 'probe',
      offset: durableIndex,
      lagSeconds: Math.floor((silentTicks * (semisync?.tickMs ?? 0)) / 1000),
    }));
  }
  const { counter, members } = engine;
  return members
    .filter(({ id }) => id !== client.server.router.self)
    .map(({ alive, id, lag, lastHeardMs }) => ({
      peer: id,
      state: alive ? 'online' : 'down',
      connected: alive,
      offset: counter - lag,
      lagSeconds: lastHeardMs === null ? null : Math.floor(lastHeardMs / 1000),
      behind: lag,
    }));
}

/** The slaves that CLUSTER NODES shows for this replica. Their offsets are 0 unless it leads. */
function slavesOf(client: Client): readonly Progress[] {
  const known = progressOf(client);
  return (ownShard(client.server, keyspaceOf(client))?.slaves ?? []).map((peer) => {
    const connected = isUp(client.server.router, peer);
    const state = connected ? 'online' : 'down';
    return known.find((each) => each.peer === peer) ?? { peer, state, connected, offset: 0, lagSeconds: null };
  });
}

/**
 * The other members of the selected keyspace that have a Redis address, if this replica tracks their progress: a leader
 * does, and so does every leaderless member.
 */
export function followersOf(client: Client): readonly Follower[] {
  const { isCluster, isStandalone, router } = client.server;
  // Members that take writes report the role master.
  if (isStandalone && !isCluster && !writesOnlyAtLeader(keyspaceOf(client))) return [];
  return (isCluster ? slavesOf(client) : progressOf(client)).flatMap((progress) => {
    const address = redisAddress(router, progress.peer);
    return address === null ? [] : [{ ...progress, ...address }];
  });
}

function role(client: Client, _request: Request, out: ReplyWriter): void {
  const keyspace = keyspaceOf(client);
  const { engine } = statusOf(keyspace);
  const offset = 'appliedIndex' in engine ? engine.appliedIndex : engine.counter;
  if (roleOf(client) === 'master') {
    const followers = followersOf(client);
    out.array(3);
    out.text('master');
    out.integer(offset);
    out.array(followers.length);
    for (const follower of followers) {
      out.array(3);
      out.text(follower.host);
      out.text(follower.port);
      out.text(String(follower.offset));
    }
    return;
  }
  const leader = masterFollowed(client);
  const { host, port } = redisAddress(client.server.router, leader) ?? { host: '', port: '0' };
  out.array(5);
  out.text('slave');
  out.text(host);
  out.integer(Number(port));
  out.text(leader === null ? 'connect' : 'connected');
  out.integer(offset);
}

export const ROLE: RespCommand = {
  name: 'role',
  // ROLE must reflect the connection's earlier writes.
  kind: 'barrier',
  arity: 1,
  flags: ['noscript', 'loading', 'stale', 'fast'],
  keys: [0, 0, 0],
  group: 'server',
  categories: { add: ['admin', 'dangerous'] },
  since: '2.8.12',
  summary: 'Return the role of the instance in the context of replication',
  run: role,
};
