import { pick } from '../../plan/random.js';
import { TAGS, type ClientParts, type MixedClient } from '../mixed/client.js';
import { ioredis } from './discovery.js';
import { LibraryClient } from './library-client.js';

/** About one snapshot chunk of the simulated store. */
const VALUE_BYTES = 256;

/** Fills the keyspace with incompressible values before the planned work begins, so that a copy takes long. */
export class Ballast implements MixedClient {
  isSetUp = false;
  readonly #parts: ClientParts;

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  async round(): Promise<void> {
    if (this.isSetUp) return;
    const { cluster, prng } = this.#parts;
    const client = new LibraryClient(this.#parts, ioredis(this.#parts));
    const value = (): string =>
      String.fromCodePoint(...Array.from({ length: VALUE_BYTES }, () => prng.between(48, 122)));
    const length = cluster.ballastBytes / VALUE_BYTES;
    await client.call(Array.from({ length }, (_, at) => ['set', `${pick(prng, TAGS)}ballast${at}`, value()]));
    this.isSetUp = true;
  }

  /** The checks of each group compare the copies. */
  finish(): Promise<void> {
    return Promise.resolve();
  }
}
