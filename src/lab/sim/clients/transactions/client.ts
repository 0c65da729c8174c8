import { assertDefined } from '../../../../base/assert.js';
import { createPrng, type Prng } from '../../../../base/prng.js';
import type { Consistency, Keyspace } from '../../../../replica/router.js';
import { MARK_END } from '../../../check/transactions/types.js';
import { chance, pick, weighted } from '../../plan/random.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import type { TransactingClients } from '../../plan/plan.js';
import { exponential } from '../../world/chance.js';
import type { SimProcess } from '../../world/types.js';
import { certaintyAfter, certaintyOf, placeOf, worthRetrying, type Place } from '../answer.js';
import { ask, type AskingContext } from '../asking.js';
import type { ClientStats } from '../client.js';
import type { History } from '../history.js';
import { collectionsOf } from './collections.js';
import {
  batchOf,
  conditionalOf,
  multiOf,
  pipelineOf,
  readingScriptOf,
  scriptOf,
  type Asked,
  type Asking,
  type Found,
  type Known,
} from './requests.js';

const THINK_MEAN_MS = 25;
const TIMEOUT_MS = 600;
const ATTEMPTS_MAX = 4;
const KEYS_MAX = 3;

export interface TransactingOptions extends AskingContext {
  readonly plan: TransactingClients;
  readonly history: History;
  readonly stats: ClientStats;
  /** The read levels that reflect all acknowledged writes. */
  readonly strong: readonly Consistency[];
  /** The read level of WATCH. */
  readonly watches: Consistency;
  readonly isPartition: boolean;
}

type Kind =
  | 'read'
  | 'multi'
  | 'watch'
  | 'conditional'
  | 'batch'
  | 'script'
  | 'reading-script'
  | 'pipeline'
  | 'collections';

/** The keys with one hash tag, which may share a transaction. */
export function keysWithTag({ keys }: TransactingClients, tag: number): string[] {
  return Array.from({ length: keys }, (_, at) => `${tagOf(tag)}${at}`);
}

export function tagOf(tag: number): string {
  return `{t${tag}}`;
}

/** Runs transactions of every kind in sequence, and records their reads for check/transactions. */
export class TransactingClient {
  readonly #options: TransactingOptions;
  readonly #name: string;
  readonly #prng: Prng;
  #round = 0;
  #draining = false;
  #waiting = false;
  /** The suffix of the client id, which changes after each unknown outcome. */
  #generation = 0;

  constructor(options: TransactingOptions, number: number) {
    this.#options = options;
    this.#name = `t${number}`;
    this.#prng = createPrng(options.plan.seed + number);
  }

  get ended(): boolean {
    return !this.#waiting;
  }

  drain(): void {
    this.#draining = true;
  }

  start(): void {
    this.#waiting = true;
    this.#later(() => this.#begin());
  }

  #later(act: () => void): void {
    this.#options.time.after(THINK_MEAN_MS * exponential(this.#prng), () => {
      if (this.#draining) this.#waiting = false;
      else act();
    });
  }

  #begin(): void {
    if (this.#round === this.#options.plan.rounds) {
      this.#waiting = false;
      return;
    }
    this.#round++;
    const { isPartition, plan, strong, watches } = this.#options;
    const prng = this.#prng;
    const tag = prng.between(0, plan.tags - 1);
    const keys = shuffled(prng, keysWithTag(plan, tag)).slice(0, prng.between(1, KEYS_MAX));
    const asking = { mark: `${this.#name}.${this.#round}${MARK_END}`, keys, isPartition };
    const kind = weighted<Kind>(prng, [
      ['read', 3],
      ['multi', 3],
      ['watch', 4],
      ['conditional', 3],
      ['batch', 2],
      ['script', 3],
      ['reading-script', 1],
      ['pipeline', 1],
      ['collections', plan.collections === true ? 2 : 0],
    ]);
    const to = pick(prng, this.#options.replicas());
    if (kind === 'multi') this.#run(asking.mark, multiOf(prng, asking, null), to);
    else if (kind === 'script') this.#run(asking.mark, scriptOf(asking, tagOf(tag)), to);
    else if (kind === 'reading-script') this.#run('', readingScriptOf(asking), to);
    else if (kind === 'collections') this.#run(asking.mark, collectionsOf(prng, asking, tagOf(tag)), to);
    else if (kind === 'pipeline') this.#pipeline(asking, tagOf(tag), to);
    else {
      const consistency = kind === 'watch' ? watches : pick(prng, strong);
      this.#read(to, keys, consistency, (known, connection) => this.#goOn(kind, asking, known, connection));
    }
  }

  #pipeline(asking: Asking, tag: string, to: SimProcess): void {
    const { history } = this.#options;
    const mark = `${this.#name}.${this.#round}a${MARK_END}`;
    const unanswered = { client: this.#name, mark, call: history.tick(), return: null };
    history.pushTransaction({ ...unanswered, writes: asking.keys, reads: new Map() }, null);
    this.#run(asking.mark, pipelineOf(asking, tag, mark), to);
  }

  #goOn(kind: Kind, asking: Asking, known: Known, connection: Connection): void {
    const { mark } = asking;
    this.#later(() => {
      const prng = this.#prng;
      if (kind === 'read') this.#begin();
      else if (kind === 'watch') {
        // WATCH state lives on the connection, so EXEC cannot follow after the replica has restarted.
        if (connection.keyspace !== connection.to.keyspace) return this.#begin();
        this.#run(mark, multiOf(prng, asking, known), connection.to);
      } else {
        const asked = kind === 'batch' ? batchOf(asking, known) : conditionalOf(prng, asking, known);
        const session = { clientId: `${this.#name}.${this.#generation}`, seq: this.#round };
        const command = chance(prng, 0.8) ? { ...asked.command, session } : asked.command;
        this.#run(mark, { ...asked, command }, pick(prng, this.#options.replicas()));
      }
    });
  }

  #read(
    to: SimProcess,
    keys: readonly string[],
    consistency: Consistency,
    then: (known: Known, connection: Connection) => void,
  ): void {
    const { history, strong } = this.#options;
    const call = history.tick();
    const [key] = keys;
    const request = {
      type: 'read',
      key: assertDefined(key, 'a transaction has at least one key'),
      keys,
      consistency,
    } as const;
    const { keyspace } = to;
    ask(this.#options, to, request, TIMEOUT_MS, (answer) => {
      const known = answer.type === 'read' ? answer.items : undefined;
      if (known === undefined) return this.#later(() => this.#begin());
      const reads = new Map([...known].map(([name, { value }]) => [name, value ?? '']));
      if (strong.includes(consistency)) this.#note('', call, { reads, writes: [] }, placeOf(answer));
      then(known, { to, keyspace });
    });
  }

  #run(mark: string, asked: Asked, to: SimProcess): void {
    const call = this.#options.history.tick();
    const { session } = asked.command;
    let mayHaveHappened = false;
    let attempts = 0;
    const attempt = (process: SimProcess): void => {
      attempts++;
      ask(
        this.#options,
        process,
        { type: 'write', command: asked.command, ahead: asked.ahead },
        TIMEOUT_MS,
        (answer) => {
          const certainty = certaintyAfter(answer, mayHaveHappened);
          mayHaveHappened ||= certaintyOf(answer) === 'unknown';
          if (certainty === 'done' && answer.type === 'written' && answer.result !== undefined) {
            this.#note(mark, call, asked.found(answer.result), placeOf(answer));
          } else if (session !== undefined && attempts < ATTEMPTS_MAX && worthRetrying(answer) && !this.#draining) {
            this.#options.stats.retries++;
            this.#options.time.after(THINK_MEAN_MS, () => attempt(pick(this.#prng, this.#options.replicas())));
            return;
          } else if (certainty === 'unknown') this.#giveUp(mark, call, asked.writes);
          else this.#options.stats.failed++;
          this.#later(() => this.#begin());
        },
      );
    };
    attempt(to);
  }

  #note(mark: string, call: number, found: Found, place: Place | null): void {
    const { history, stats } = this.#options;
    stats.ok++;
    history.pushTransaction({ client: this.#name, mark, call, return: history.tick(), ...found }, place);
  }

  #giveUp(mark: string, call: number, writes: readonly string[]): void {
    const { history, stats } = this.#options;
    stats.unknown++;
    this.#generation++;
    history.pushTransaction({ client: this.#name, mark, call, return: null, writes, reads: new Map() }, null);
  }
}

/** A client's connection to one run of a replica's process. */
interface Connection {
  readonly to: SimProcess;
  readonly keyspace: Keyspace | null;
}
