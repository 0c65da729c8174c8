import { localSource } from '../../../../api/archive-source.js';
import { DOUBTFUL_BREAKS, type ArchiveSource, type PartitionSnapshot } from '../../../../transfer/archive/source.js';
import { isKvorumError, KvorumError } from '../../../../base/errors/error.js';
import type { Prng } from '../../../../base/prng.js';
import { chance } from '../../plan/random.js';
import type { Served } from '../../world/served.js';
import type { SimProcess, World } from '../../world/types.js';
import type { Cluster } from '../mixed/cluster.js';

/** The chance amid faults that a request goes to the replica that has answered the last one of its kind. Only that one retains its log. */
const LOYALTY = 0.9;

type Outcome<T> = { readonly type: 'done'; readonly value: T } | { readonly type: 'failed'; readonly error: unknown };

/** The run of a replica that has answered. A stream breaks off with that run. */
interface Peer {
  readonly process: SimProcess;
  readonly served: Served;
}

export interface RemoteSourceOptions {
  readonly cluster: Cluster;
  readonly time: World['time'];
  readonly prng: Prng;
  /** True while the archiver reaches no replica. */
  readonly isCutOff: () => boolean;
}

/** The cluster as an archiver reaches it over the clients' network, which delays and loses requests and answers. */
export class RemoteSource implements ArchiveSource {
  readonly #options: RemoteSourceOptions;
  readonly #last = new Map<string, number>();

  constructor(options: RemoteSourceOptions) {
    this.#options = options;
  }

  catalog: ArchiveSource['catalog'] = () => this.#askAny('system', (source) => source.catalog());
  libraries: ArchiveSource['libraries'] = () => this.#askAny('system', (source) => source.libraries());
  report: ArchiveSource['report'] = (report) => this.#askAny('system', (source) => source.report(report));

  readLog: ArchiveSource['readLog'] = (partition, cursor, among) =>
    this.#askAny(
      among === undefined ? partition : `${partition} unheard`,
      async (source) => {
        const page = await source.readLog(partition, cursor, among);
        if (typeof page === 'string') return page;
        return { ...page, batches: page.batches.map((each) => ({ ...each, payload: new Uint8Array(each.payload) })) };
      },
      (page) => (typeof page === 'string' ? DOUBTFUL_BREAKS.indexOf(page) : -1),
    );

  openSnapshot(partition: string, prefersOrigin?: boolean): Promise<PartitionSnapshot> {
    return this.#askAny(partition, async (source, peer) => {
      const snapshot = await source.openSnapshot(partition, prefersOrigin);
      const close = (): void =>
        void peer.process.request(() => peer.process.served === peer.served && snapshot.close());
      return { ...snapshot, chunks: this.#stream(peer, snapshot.chunks[Symbol.asyncIterator]()), close };
    });
  }

  async *#stream({ process, served }: Peer, chunks: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
    const next = async (_source: ArchiveSource, peer: Peer): Promise<Uint8Array | null> => {
      if (peer.served !== served) throw new KvorumError('cannot_connect');
      const step = await chunks.next();
      return step.done === true ? null : new Uint8Array(step.value);
    };
    for (let chunk = await this.ask(process, next); chunk !== null; chunk = await this.ask(process, next)) yield chunk;
  }

  /** Tries each replica once. `poorness` ranks the answers that another replica may improve on, and is -1 for any other. */
  async #askAny<T>(
    kind: string,
    call: (source: ArchiveSource, peer: Peer) => Promise<T>,
    poorness: (value: T) => number = () => -1,
  ): Promise<T> {
    const { cluster, prng } = this.#options;
    const { replicas } = cluster;
    const isLoyal = cluster.isDraining || chance(prng, LOYALTY);
    const first = (isLoyal ? this.#last.get(kind) : undefined) ?? prng.between(0, replicas.length - 1);
    let failure: unknown = null;
    const poor: T[] = [];
    for (const process of [...replicas.slice(first), ...replicas.slice(0, first)]) {
      try {
        const value = await this.ask(process, call);
        const rank = poorness(value);
        if (rank < 0) {
          this.#last.set(kind, replicas.indexOf(process));
          return value;
        }
        poor[rank] = value;
      } catch (error) {
        failure = error;
      }
    }
    // `poor` has holes at the ranks that no replica has given, and `Object.values` skips them.
    if (poor.length > 0) return Object.values(poor)[0] as T;
    throw failure;
  }

  /** Sends one request. */
  async ask<T>(process: SimProcess, call: (source: ArchiveSource, peer: Peer) => Promise<T>): Promise<T> {
    const { cluster, isCutOff, time } = this.#options;
    const outcome = await new Promise<Outcome<T> | { readonly type: 'lost' | 'refused' }>((resolve) => {
      const enter = (reply: (outcome: Outcome<T>) => void): boolean => {
        const { served } = process;
        if (isCutOff() || served?.takesClients !== true) return false;
        const answer = (result: Outcome<T>): void => void (process.served === served && reply(result));
        return process.request(() => {
          time.settle();
          call(localSource(served.router), { process, served }).then(
            (value) => answer({ type: 'done', value }),
            (error: unknown) => answer({ type: 'failed', error }),
          );
        });
      };
      const cancel = cluster.after(cluster.attemptMs, () => resolve({ type: 'lost' }));
      cluster.clientNetwork.send(process, enter, (result) => {
        cancel();
        time.settle();
        resolve(result);
      });
    });
    if (outcome.type === 'done') return outcome.value;
    if (outcome.type !== 'failed') throw new KvorumError('cannot_connect');
    if (!isKvorumError(outcome.error)) cluster.fail(outcome.error);
    throw outcome.error;
  }
}
