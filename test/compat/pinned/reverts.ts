/**
 * The recorded cluster of undos and rewinds: three replicas with users and an archive, killed during a rewind. Beside it
 * stands a replica without a system group. The recorder (record-reverts.ts) and the test share these definitions.
 */
import type { TestCluster } from '../../cluster/test-cluster.js';
import { callsOf } from './calls.js';
import { converse } from './content.js';
import { USER } from './killed-cluster.js';

export const REVERT_SETTINGS = {
  keyspaces: {
    default: { engine: 'raft' },
    feed: { engine: 'semisync', leader: 'n1' },
    counts: { engine: 'lww', conflicts: 'merge' },
    carts: { engine: 'causal', conflicts: 'merge' },
    likes: { engine: 'lww' },
  },
  storage: { checkpointBytes: 65_536, segmentBytes: 131_072 },
};
/** The keyspaces that the unfinished rewind has closed. */
export const CLOSED = ['feed', 'counts'] as const;

export const LOGIN = { KVORUM_USER: USER.name, KVORUM_PASSWORD: USER.password } as const;
/** The password of the users `shop`, which has ACL rules, and `archiver`, which has the role backup. */
export const PASSWORD = 'battery-staple';

const LWW = { engine: 'lww' } as const;
/** The topologies of a cluster without a system group. `first` keeps database 1, although the second one moves it. */
export const NUMBERED = [
  { keyspaces: { default: LWW, first: LWW } },
  { keyspaces: { default: LWW, inserted: LWW, first: LWW } },
] as const;

/** What the release has read from its own files. */
export interface RevertFacts {
  /** The output of `kvorum export`, by the name of a step. */
  readonly exports: Readonly<Record<string, { readonly at: string; readonly text: string }>>;
  /** The span and the output of `kvorum archive changes -o json`. */
  readonly span: readonly string[];
  readonly changes: string;
  /** The replies of `dataOf` at the last export. The backup holds that state, and the unfinished rewind has written it. */
  readonly data: readonly string[];
  /** The replies of `rightsOf`. */
  readonly rights: readonly string[];
}

export async function asAdmin(cluster: TestCluster, id: string, commands: string): Promise<string[]> {
  return (await converse(cluster, id, [['AUTH', USER.name, USER.password], ...callsOf(commands)])).slice(1);
}

export function dataOf(cluster: TestCluster): Promise<string[]> {
  const ordered = 'DBSIZE; MGET price:1 price:2 price:3 moved; HGETALL stock; ZRANGE index 0 -1 WITHSCORES; GET paged';
  const merged = 'DBSIZE; MGET visits title; HMGET cart apples pears; ZRANGE best 0 -1 WITHSCORES';
  return asAdmin(
    cluster,
    'n1',
    `${ordered}; SELECT 1; ${ordered}; SELECT 2; ${merged}; SELECT 3; ${merged}; SELECT 4; DBSIZE; GET title`,
  );
}

/** The users, and what the rules of `shop` allow and refuse. */
export async function rightsOf(cluster: TestCluster): Promise<string[]> {
  const asked = `AUTH shop ${PASSWORD}; GET price:1; DEL price:1; HLEN stock; PUBLISH news:1 x; PUBLISH other x`;
  return [...(await asAdmin(cluster, 'n1', 'ACL LIST')), ...(await converse(cluster, 'n1', callsOf(asked)))];
}
