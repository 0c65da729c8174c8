import { authorOf } from '../../../../base/author.js';
import type { Revision } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import type { Command, CommandResult } from '../../../../kv/types.js';
import type { LaneState } from '../../checks/revert/lane.js';
import { REVERTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { checkSucceeded, type Words } from '../collection-calls.js';
import { commandOf, putOf } from '../mixed/client.js';
import type { Cluster } from '../mixed/cluster.js';

/** The name of the good application's client. */
export const GOOD = 'good';
const PAUSE_MS = 20;
/** Runs its arguments as commands, each of which begins with the number of its words. */
const SCRIPT = `local at = 1
while at < #ARGV do
  redis.call(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + ARGV[at] + 1
end`;

/**
 * Repeats each write until it is acknowledged. A guard on a key of its own keeps the earlier attempts from arriving later, so a model
 * knows the order of the writes.
 */
export class FencedWriter {
  readonly #cluster: Cluster;
  readonly #prng: Prng;
  readonly #key: string;
  /** The revision of the guarded key; null after an unknown outcome. */
  #fence: Revision | null = null;

  constructor(cluster: Cluster, prng: Prng, key: string) {
    this.#cluster = cluster;
    this.#prng = prng;
    this.#key = key;
  }

  /** Whether the shop has flushed the keyspace since the first write, which no model knows. */
  wasFlushed(states: readonly LaneState[]): boolean {
    const hasFence = states.map(({ values }) => values.has(this.#key));
    return hasFence.includes(false, hasFence.indexOf(true));
  }

  /** A transaction or a script. The second word of each call is its key. */
  commandOf(calls: readonly Words[]): Command {
    if (chance(this.#prng, 0.7)) return commandOf(calls);
    const keys = [...new Set(calls.map(([, key = '']) => key))];
    const words = calls.flatMap((call) => [String(call.length), ...call]);
    return commandOf([['eval', SCRIPT, String(keys.length), ...keys, ...words]]);
  }

  /** The command may take effect more than once. */
  async write(client: string, command: Command): Promise<void> {
    const key = this.#key;
    for (; ; this.#fence = null) {
      while (this.#fence === null)
        this.#fence = (await this.#send(GOOD, { operations: [putOf(key, 'x')] }))?.revision ?? null;
      const guards = [{ key, condition: { kind: 'revision', revision: this.#fence } }] as const;
      const result = await this.#send(client, { ...command, guards, otherwise: [] });
      if (result !== null && result.held !== false) return checkSucceeded(result.replies);
    }
  }

  /** Resolves to null, after a pause, unless the write is acknowledged. */
  async #send(client: string, command: Command): Promise<CommandResult | null> {
    const cluster = this.#cluster;
    const request = {
      type: 'write',
      keyspace: REVERTED_KEYSPACE,
      command,
      author: authorOf(null, client, ''),
    } as const;
    const answer = await cluster.send(pick(this.#prng, cluster.replicas), request, null, cluster.attemptMs / 3);
    if (answer.type === 'done') return answer.result;
    cluster.trace?.(client, `${this.#key}: ${answer.error.code}: ${answer.error.message}`);
    if (answer.error.code === 'internal') throw new Violation('true-refusal', `${client} gets ${answer.error.message}`);
    await cluster.sleep(PAUSE_MS);
    return null;
  }
}
