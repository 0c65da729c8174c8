import { randomUUID } from 'node:crypto';
import { KvorumError } from '../../../base/errors/error.js';
import { FOLLOW_PREFIX } from '../../../base/reserved-keys.js';
import type { KvorumClient } from '../../../client/client.js';
import type { Command, Reply } from '../../../client/collections.js';
import type { KeyspaceView } from '../../../client/status.js';
import { hasLeader } from '../collection-support.js';
import { withRetries } from '../retries.js';
import { RETRY_MS } from './context.js';

const PROBE = { prefix: FOLLOW_PREFIX, limit: 1, timeoutMs: 3000 } as const;

export type Replies = readonly (Reply | KvorumError)[];

export class Fenced extends KvorumError {
  constructor() {
    super(
      'follow_stopped',
      'Another import --follow writes to this cluster, or a client has deleted the keys with the offsets',
    );
  }
}

/**
 * The keyspaces that have markers, also from a backup. Unless `isStrict`, it needs no quorum, and skips a keyspace that
 * cannot be read.
 */
export async function unfinishedKeyspaces(
  client: KvorumClient,
  connect: (keyspace: string) => KvorumClient,
  isStrict = false,
): Promise<KeyspaceView[]> {
  const ask = <Answer>(call: () => Promise<Answer>): Promise<Answer | null> =>
    isStrict ? withRetries(RETRY_MS, call) : call().catch(() => null);
  const all = (await ask(() => client.keyspaces({ timeoutMs: PROBE.timeoutMs }))) ?? [];
  // An import writes only to numbered databases, so another keyspace without a leader must not block its end.
  const views = all.filter((view) => hasLeader(view) && (!isStrict || view.database !== undefined));
  const pages = await Promise.all(
    views.map(({ keyspace }) => {
      const each = connect(keyspace);
      return ask(() => each.scanKeys({ ...PROBE, consistency: isStrict ? 'strong' : 'stale' })).finally(() =>
        each.close(),
      );
    }),
  );
  return views.filter((_, at) => (pages[at]?.items.length ?? 0) > 0);
}

interface Stored<State> {
  readonly state: State;
  /** The number of the marker's commits, each of which took one revision of its partition. */
  readonly commits: number;
}

function commitsOf(text: string | null | undefined): number {
  return typeof text === 'string' ? (JSON.parse(text) as Stored<unknown>).commits : 0;
}

/** Counts the revisions of a partition that none of its markers, `keys`, has committed. */
export async function unmarkedRevisions(client: KvorumClient, keys: readonly string[]): Promise<number> {
  // oxlint-disable-next-line unicorn/no-thenable
  const txn = { then: keys.map((key) => ({ op: 'get', key }) as const) };
  const { results, revision } = await withRetries(RETRY_MS, () => client.txn(txn));
  return results.reduce((rest, result) => rest - commitsOf(result.item?.value), revision);
}

/**
 * A key that is compared and swapped in one log entry with other commands. Every value is unique, so a request takes
 * effect at most once, however often and however late it arrives.
 */
export class Marker<State> {
  readonly key: string;
  readonly #client: KvorumClient;
  #text: string | null = null;

  constructor(client: KvorumClient, suffix: string) {
    this.#client = client;
    this.key = `${FOLLOW_PREFIX}${suffix}`;
  }

  async #stored(): Promise<string | null> {
    // A list of commands goes through the log, whatever the keyspace's read level.
    const [text] = await withRetries(RETRY_MS, () => this.#client.commands([['GET', this.key]]));
    return typeof text === 'string' ? text : null;
  }

  async read(): Promise<State | null> {
    this.#text = await this.#stored();
    return this.#text === null ? null : (JSON.parse(this.#text) as Stored<State>).state;
  }

  /**
   * Stores `state`, or deletes the marker for null, and runs `commands` exactly once. Returns their replies, or none if
   * the response was lost. Throws Fenced if the marker has changed since it was last read or written here.
   */
  async commit(state: State | null, commands: readonly Command[] = []): Promise<Replies> {
    const { key } = this;
    const text =
      state === null ? null : JSON.stringify({ id: randomUUID(), commits: commitsOf(this.#text) + 1, state });
    const condition = this.#text === null ? { key, exists: false } : { key, value: this.#text };
    const all: readonly Command[] = [...commands, text === null ? ['DEL', key] : ['SET', key, text]];
    const replies = await withRetries(RETRY_MS, () => this.#client.commandsIf(condition, all));
    if (replies === null && (await this.#stored()) !== text) throw new Fenced();
    this.#text = text;
    return replies ?? [];
  }
}
