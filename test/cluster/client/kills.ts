import { connect, type KvorumClient, type ReadConsistency } from '../../../src/client/client.js';
import { retryUntil } from '../../fixtures/until.js';
import type { TestCluster } from '../test-cluster.js';

/** `own`: the one that serves what any replica can; `leader`: the one that serves the rest. */
export type Victim = 'leader' | 'own' | 'other';

export const ENGINES = ['raft', 'semisync', 'lww', 'causal'] as const;
export type Engine = (typeof ENGINES)[number];

/** A read that need not go to a leader. */
const LOCAL_READ: Readonly<Record<Engine, ReadConsistency>> = {
  raft: 'stale',
  semisync: 'follower',
  lww: 'session',
  causal: 'session',
};
/** How often the positions of the replicas are noted while a call takes long. */
const WATCH_MS = 1000;
/** So many calls succeed before the next replica is killed, and while one is gone. */
const CALLS_BETWEEN = 30;

export interface KillReport {
  readonly calls: number;
  readonly errors: readonly string[];
  /** The longest call after each kill, in milliseconds. */
  readonly pausesMs: readonly number[];
}

export function settingsOf(engine: Engine, timing: object = {}): object {
  return { timing, keyspaces: { default: { engine, ...(engine === 'semisync' && { leader: 'n1', writeQuorum: 1 }) } } };
}

/** Kills the victim again and again, while a client of all replicas writes and reads; it must read what it has written. */
export async function runKills(
  cluster: TestCluster,
  engine: Engine,
  victim: Victim,
  kills: number,
): Promise<KillReport> {
  using client = connect({ nodes: cluster.members.map(({ http }) => http) });
  const choose = async (): Promise<string> => {
    if (engine === 'lww' || engine === 'causal') return victim === 'own' ? 'n1' : 'n2';
    if (victim === 'leader') return await cluster.agreedLeader();
    // The client's own replica is n1, so another one is to lead.
    await retryUntil('a leader other than n1', async () => {
      if ((await cluster.agreedLeader()) !== 'n1') return true;
      await client.transferLeader('n2');
      return false;
    });
    return victim === 'own' ? 'n1' : (await cluster.agreedLeader()) === 'n2' ? 'n3' : 'n2';
  };
  const work = new Work(client, LOCAL_READ[engine], () => positionsOf(cluster));
  const pausesMs: number[] = [];
  const working = work.run();
  for (let kill = 0; kill < kills; kill++) {
    const id = await choose();
    await work.untilCalls(CALLS_BETWEEN);
    work.longestMs = 0;
    await cluster.kill(id);
    await work.untilCalls(CALLS_BETWEEN);
    pausesMs.push(work.longestMs);
    await cluster.startAll();
  }
  work.stop();
  await working;
  return { calls: work.calls, errors: work.errors, pausesMs };
}

/** The role, term, leader and commit index of each replica, for the report of an error. */
async function positionsOf(cluster: TestCluster): Promise<string> {
  const all = cluster.ids.map(async (id) => {
    const own = (await cluster.status(id).catch(() => undefined))?.keyspaces[0];
    return own
      ? `${id} ${own.role}, term ${own.term}, leader ${own.leader}, commit ${own.commit_index}`
      : `${id} is gone`;
  });
  return (await Promise.all(all)).join('; ');
}

/** One call after the other: a write, the read of what it wrote, and a read that any replica may serve. */
class Work {
  calls = 0;
  longestMs = 0;
  readonly errors: string[] = [];
  readonly #client: KvorumClient;
  readonly #localRead: ReadConsistency;
  readonly #positions: () => Promise<string>;
  #stopped = false;
  #watchers: (() => void)[] = [];

  constructor(client: KvorumClient, localRead: ReadConsistency, positions: () => Promise<string>) {
    this.#positions = positions;
    this.#client = client;
    this.#localRead = localRead;
  }

  async run(): Promise<void> {
    for (let value = 1; !this.#stopped; value++) {
      const text = String(value);
      await this.#call('put', () => this.#client.put('counter', text));
      const read = await this.#call('get', () => this.#client.get('counter'));
      if (read !== undefined && read?.value !== text) this.errors.push(`read ${read?.value} after ${text}`);
      await this.#call('local read', () => this.#client.get('counter', { consistency: this.#localRead }));
    }
  }

  async #call<T>(what: string, call: () => Promise<T>): Promise<T | undefined> {
    const startMs = performance.now();
    const seen: string[] = [];
    const watch = setInterval(() => void this.#positions().then((now) => seen.push(now)), WATCH_MS);
    try {
      return await call();
    } catch (error) {
      const { code, message } = error as { code?: string; message?: string };
      this.errors.push([`${what}: ${code} ${message}`, ...seen, await this.#positions()].join('\n    '));
      return undefined;
    } finally {
      clearInterval(watch);
      this.calls++;
      this.longestMs = Math.max(this.longestMs, Math.round(performance.now() - startMs));
      for (const watcher of this.#watchers.splice(0)) watcher();
    }
  }

  /** Resolves when so many more calls have ended. */
  async untilCalls(count: number): Promise<void> {
    const until = this.calls + count;
    while (this.calls < until) await new Promise<void>((resolve) => this.#watchers.push(resolve));
  }

  stop(): void {
    this.#stopped = true;
  }
}
