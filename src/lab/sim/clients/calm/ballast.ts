import { pick } from '../../plan/random.js';
import { TAGS, type ClientParts, type MixedClient } from '../mixed/client.js';
import { ioredis } from './discovery.js';
import { LibraryClient } from './library-client.js';

const VALUE_BYTES = 8192;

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
    for (let bytes = 0; bytes < cluster.ballastBytes; bytes += VALUE_BYTES) {
      const value = String.fromCodePoint(...Array.from({ length: VALUE_BYTES }, () => prng.between(48, 122)));
      await client.call([['set', `${pick(prng, TAGS)}ballast${bytes}`, value]]);
    }
    this.isSetUp = true;
  }

  /** The checks of each group compare the copies. */
  finish(): Promise<void> {
    return Promise.resolve();
  }
}
