import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { PRIVATE_CHECK, UNMET } from '../../../commands/private-calls.js';
import type { Command, Replies, TargetCluster, TargetKeyspace } from './cluster.js';

export class Fenced extends KvorumError {
  constructor() {
    super('follow_stopped', 'Another import --follow writes to this cluster, or a partition has lost its last writes');
  }
}

/** A state in the cluster that is compared and swapped in one log entry with other commands. */
export interface Swapped<State> {
  read(): Promise<State | null>;
  /**
   * Stores `state` and runs `commands` exactly once, unless a reply is an error. Returns no replies if they were lost.
   * Throws Fenced if the state has changed since it was last read or written here.
   */
  commit(state: State | null, commands?: readonly Command[]): Promise<Replies>;
}

/**
 * A swapped state in a private record. Every value is unique, and the record is never deleted, so a request takes effect
 * at most once, however often and however late it arrives. A failed command undoes its whole request.
 */
export class Marker<State> implements Swapped<State> {
  readonly #cluster: Pick<TargetCluster, 'uniqueId'>;
  readonly #keyspace: Pick<TargetKeyspace, 'run'>;
  readonly #name: string;
  #text = '';

  constructor(cluster: Pick<TargetCluster, 'uniqueId'>, keyspace: Pick<TargetKeyspace, 'run'>, name: string) {
    this.#cluster = cluster;
    this.#keyspace = keyspace;
    this.#name = name;
  }

  async #stored(): Promise<string> {
    const [text] = (await this.#keyspace.run([['private.get', this.#name]])).replies;
    if (isKvorumError(text)) throw text;
    return typeof text === 'string' ? text : '';
  }

  async read(): Promise<State | null> {
    this.#text = await this.#stored();
    return this.#text === '' ? null : (JSON.parse(this.#text) as { readonly state: State | null }).state;
  }

  async commit(state: State | null, commands: readonly Command[] = []): Promise<Replies> {
    const text = JSON.stringify({ id: this.#cluster.uniqueId(), state });
    const all: readonly Command[] = [
      [PRIVATE_CHECK, this.#name, this.#text],
      ...commands,
      ['private.set', this.#name, text],
    ];
    const [check, ...replies] = (await this.#keyspace.run(all)).replies;
    if (isKvorumError(check)) {
      if (check.message !== UNMET.error) throw check;
      if ((await this.#stored()) !== text) throw new Fenced();
    } else if (replies.some(isKvorumError)) return replies;
    this.#text = text;
    return isKvorumError(check) ? [] : replies;
  }
}
