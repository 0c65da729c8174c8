/** The idle time of a key at the other replicas, each of which records only the uses by its own clients. */
import type { ReplicaId, Revision } from '../../../base/brand.js';
import { stringOf } from '../../../commands/arguments.js';
import type { CallRequest, CommandResult } from '../../../kv/types.js';
import { askPeer, type Asker } from './peer-question.js';

/** The arguments of this call are the keyspace's name, and the `useHashOf` each key in decimal. */
export const IDLE_TIME_CALL = 'idle-time';
const HASHES_MAX = 256;

/** The seconds since this replica's clients have used a key; undefined if the replica does not know the keyspace. */
export type IdleSeconds = (keyspace: string, hash: number) => number | undefined;

export function answerIdleTime({ args }: CallRequest, idleSeconds: IdleSeconds | undefined): CommandResult {
  const keyspace = stringOf(args[0]);
  const replies = args.slice(1, 1 + HASHES_MAX).map((hash) => idleSeconds?.(keyspace, Number(stringOf(hash))) ?? null);
  return { revision: 0 as Revision, operations: [], error: null, duplicate: false, replies };
}

/**
 * Resolves to a peer's idle time for each hash, or to Infinity where it has none. The clients of a peer that does not answer
 * may have used any key just now, so its idle times are 0.
 */
async function idleTimesAt(
  forwarder: Asker,
  peer: ReplicaId,
  keyspace: string,
  hashes: readonly number[],
): Promise<number[]> {
  const replies = await askPeer(forwarder, peer, IDLE_TIME_CALL, [keyspace, ...hashes.map(String)]);
  return hashes.map((_, at) => {
    const reply = replies === undefined ? 0 : replies[at];
    return typeof reply === 'number' ? reply : Infinity;
  });
}

interface Question {
  readonly hashes: number[];
  /** The answers of each peer, in the order of `hashes`. */
  readonly answers: Promise<readonly (readonly number[])[]>;
}

/** Asks each peer once for all clients of a turn, since a round trip costs ten times as much as the command. */
export class IdleTimes {
  readonly #forwarder: Asker;
  readonly #peers: () => readonly ReplicaId[];
  readonly #nextTurn: () => Promise<void>;
  /** The questions that have not been sent, by keyspace. */
  readonly #open = new Map<string, Question>();

  constructor(forwarder: Asker, peers: () => readonly ReplicaId[], nextTurn: () => Promise<void>) {
    this.#forwarder = forwarder;
    this.#peers = peers;
    this.#nextTurn = nextTurn;
  }

  /** Resolves to the shortest idle time that a peer reports, or to Infinity if none reports one. */
  async ask(keyspace: string, hash: number): Promise<number> {
    let question = this.#open.get(keyspace);
    if (question === undefined || question.hashes.length === HASHES_MAX) {
      const hashes: number[] = [];
      this.#open.set(keyspace, (question = { hashes, answers: this.#send(keyspace, hashes) }));
    }
    const at = question.hashes.push(hash) - 1;
    return Math.min(...(await question.answers).map((seconds) => seconds[at] as number));
  }

  async #send(keyspace: string, hashes: readonly number[]): Promise<number[][]> {
    await this.#nextTurn();
    if (this.#open.get(keyspace)?.hashes === hashes) this.#open.delete(keyspace);
    return Promise.all(this.#peers().map((peer) => idleTimesAt(this.#forwarder, peer, keyspace, hashes)));
  }
}
