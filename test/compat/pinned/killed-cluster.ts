/**
 * A recorded killed cluster: three replicas of a release that were killed under load, one after another, so that their logs
 * are unequal. The recorder (record-cluster.ts) and the tests share these definitions.
 */
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { assert } from '../../../src/base/assert.js';
import type { TestCluster } from '../../cluster/test-cluster.js';
import type { Words } from '../../fixtures/call-commands.js';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';
import { everything, type Headers } from '../load.js';

export const USER = { name: 'ann', password: 'correct horse' } as const;
/** The hash that the writes of fields go to. */
export const HASH = 'hash';

/** An acknowledged write. No two writes have the same key, except for the fields of `HASH`. */
export interface Write {
  readonly keyspace: string;
  /** `deleted` is a put and then a delete. A `script` appends, so a second run would show. */
  readonly kind: 'deleted' | 'field' | 'increment' | 'put' | 'script';
  readonly number: number;
}

export interface ClusterFacts {
  /** The top-level options of the topology, and its replicas. */
  readonly settings: { readonly keyspaces: Readonly<Record<string, { readonly engine: string }>> };
  readonly replicas: readonly { readonly id: string; readonly joining: boolean }[];
  /** The members in the order of the kills: the last one has the longest logs. */
  readonly killed: readonly string[];
  readonly hasUser: boolean;
  /** The number of partitions of each keyspace, also of those that the topology lacks. */
  readonly partitions: Readonly<Record<string, number>>;
  /** In the order of their acknowledgements. */
  readonly writes: readonly Write[];
  /** How many of `writes` the files `full.backup` and `increment.backup` hold together; null without backups. */
  readonly savedWrites: number | null;
}

export function headersOf(hasUser: boolean): Headers {
  return hasUser ? { authorization: `Basic ${Buffer.from(`${USER.name}:${USER.password}`).toString('base64')}` } : {};
}

export function keyOf({ kind, number }: Write): string {
  return `${kind}-${number}`;
}

/** Fills a log segment quickly, since Snappy cannot shorten it. The compression of a recording stores it once. */
const NOISE = createHash('shake256', { outputLength: 9000 }).update('noise').digest('base64');

/** The value that a write leaves; undefined for none. */
export function valueOf({ keyspace, kind, number }: Write): string | undefined {
  switch (kind) {
    case 'deleted':
      return undefined;
    case 'increment':
      return String(number);
    case 'script':
      return `["${keyspace}",${2 * number}]`;
    case 'field':
      return `${keyspace} ${number}`;
    case 'put':
    default:
      return `${keyspace} ${number} ${number % 3 === 0 ? 'x'.repeat(3000) : NOISE}`;
  }
}

/** Sends commands to a keyspace of the topology on a new connection, and returns their replies. */
export async function send(
  cluster: TestCluster,
  id: string,
  { hasUser, settings }: Pick<ClusterFacts, 'hasUser' | 'settings'>,
  keyspace: string,
  commands: readonly Words[],
): Promise<readonly string[]> {
  const { host, redisPort } = cluster.replica(id);
  const opening = [
    ...(hasUser ? [['AUTH', USER.name, USER.password]] : []),
    ['SELECT', String(Object.keys(settings.keyspaces).indexOf(keyspace))],
  ];
  const client = await RawClient.open(redisPort, host);
  try {
    for (const words of opening) {
      client.send(encodeRequest(...words));
      const reply = await client.reply();
      assert(reply === '+OK\r\n', `${words[0]} succeeds, unlike ${reply}`);
    }
    const replies: string[] = [];
    for (const words of commands) {
      client.send(encodeRequest(...words));
      replies.push(await client.reply());
    }
    return replies;
  } finally {
    client.close();
  }
}

const LOCAL_READS: Readonly<Record<string, string>> = {
  raft: 'stale',
  semisync: 'follower',
  lww: 'one',
  causal: 'one',
};

/** The writes that a replica lacks in its own state. */
export async function missingAt(
  cluster: TestCluster,
  id: string,
  facts: Pick<ClusterFacts, 'hasUser' | 'settings'>,
  writes: readonly Write[],
): Promise<readonly Write[]> {
  const missing: Write[] = [];
  for (const keyspace of new Set(writes.map((write) => write.keyspace))) {
    const own = writes.filter((write) => write.keyspace === keyspace);
    const consistency = LOCAL_READS[facts.settings.keyspaces[keyspace]?.engine ?? 'raft'];
    const found = await everything(cluster.url(id), keyspace, headersOf(facts.hasUser), consistency);
    if (own.some(({ kind }) => kind === 'field')) {
      const [, reply = ''] = await send(cluster, id, facts, keyspace, [['READONLY'], ['HGETALL', HASH]]);
      assert(reply.startsWith('*'), `HGETALL succeeds, unlike ${reply}`);
      for (const [, field = '', value = ''] of reply.matchAll(/\$\d+\r\n(.*)\r\n\$\d+\r\n(.*)\r\n/g)) {
        found.set(field, value);
      }
    }
    missing.push(...own.filter((write) => found.get(keyOf(write)) !== valueOf(write)));
  }
  return missing;
}
