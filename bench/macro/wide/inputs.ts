// The sizes and contents that a seed draws, and the placeholders by which commands name them.

import { createCipheriv, createHash } from 'node:crypto';
import { createPrng, type Prng } from '../../../src/base/prng.js';

export const SCALES = { small: 1, large: 100 } as const;
export type Scale = keyof typeof SCALES;
/** The words of a command. Each character is one byte. */
export type Words = readonly string[];

const ELEMENTS = { min: 90, max: 120 } as const;
const BYTES_PER_ELEMENT = 100;
const KEYS_PER_ELEMENT = 10;
const MEMBER_BYTES = { min: 10, max: 24 } as const;
const VALUE_BYTES = { min: 16, max: 60 } as const;
/** The elements of a range that is the same at both sizes. */
const PAGE = 10;
const DAY_MS = 86_400_000;

/** Text that the seed determines, and that Snappy and LZF cannot compress. */
function textOf(seed: number, length: number): string {
  const key = createHash('sha256').update(String(seed)).digest();
  const bytes = createCipheriv('aes-256-ctr', key, Buffer.alloc(16)).update(Buffer.alloc(length));
  return bytes.toString('base64url').slice(0, length);
}

/** Equal for all systems, and a hundred times larger at the large scale. */
export class Inputs {
  /** The elements of a collection. */
  readonly size: number;
  /** The length of a long string. */
  readonly bytes: number;
  readonly keys: number;
  /** The reply to DUMP that `<payload>` stands for. */
  payload = '';
  readonly #prng: Prng;
  readonly #text: string;
  readonly #memberBytes: number;
  readonly #valueBytes: number;
  #serial: number;

  constructor(seed: number, scale: Scale) {
    this.#prng = createPrng(seed);
    this.size = SCALES[scale] * this.#prng.between(ELEMENTS.min, ELEMENTS.max);
    this.bytes = BYTES_PER_ELEMENT * this.size;
    this.keys = KEYS_PER_ELEMENT * this.size;
    this.#memberBytes = this.#prng.between(MEMBER_BYTES.min, MEMBER_BYTES.max);
    this.#valueBytes = this.#prng.between(VALUE_BYTES.min, VALUE_BYTES.max);
    this.#text = textOf(seed, 2 * this.bytes);
    this.#serial = this.size;
  }

  /**
   * The commands of `template`, which "; " separates, with their placeholders filled. `index` chooses the element and
   * the key for all of them, so that one command can put back what another has taken.
   */
  fill(template: string, index: number = this.#prng.between(0, this.keys - 1)): Words[] {
    this.#serial++;
    const fillWord = (word: string): string =>
      word.includes('<') ? word.replaceAll(/<(\w+)>/g, (_, name: string) => String(this.#draw(name, index))) : word;
    return template.split('; ').map((command) => command.split(' ').map(fillWord));
  }

  #draw(name: string, index: number): string | number {
    const element = index % this.size;
    switch (name) {
      case 'size':
        return this.size;
      case 'index': // Also the score of <member>.
        return element;
      case 'pageEnd':
        return element + PAGE - 1;
      case 'member':
        return this.#member(element);
      case 'shifted': // Half of these are also a <member>.
        return this.#member(element + (this.size >> 1));
      case 'any': // Drawn anew for each use.
        return this.#member(this.#prng.between(0, this.size - 1));
      case 'id':
        return `${element + 1}-1`;
      case 'longitude': // The places fill a square with a constant density, so a search finds equally many at both sizes.
        return ((element % Math.ceil(Math.sqrt(this.size))) / 100).toFixed(2);
      case 'latitude':
        return (Math.floor(element / Math.ceil(Math.sqrt(this.size))) / 100).toFixed(2);
      case 'key':
        return `key:${this.#member(index)}`;
      case 'anyKey':
        return `key:${this.#member(this.#prng.between(0, this.keys - 1))}`;
      case 'serial': // Rises with each call, from above <size>.
        return this.#serial;
      case 'value':
        return this.#slice(this.#valueBytes);
      case 'paragraph':
        return this.#slice(Math.floor(this.size / PAGE));
      case 'text':
        return this.#slice(this.bytes);
      case 'offset':
        return element * BYTES_PER_ELEMENT;
      case 'offsetEnd':
        return element * BYTES_PER_ELEMENT + this.#valueBytes;
      case 'bit':
        return this.#prng.between(0, 8 * (this.bytes - 8));
      case 'lastBit':
        return 8 * this.bytes - 1;
      case 'flag':
        return this.#prng.between(0, 1);
      case 'ttl': // No run lasts this long, even in milliseconds.
        return this.#prng.between(DAY_MS, 2 * DAY_MS);
      case 'atMs':
        return Date.now() + this.#prng.between(DAY_MS, 2 * DAY_MS);
      case 'at':
        return Math.floor((Date.now() + this.#prng.between(DAY_MS, 2 * DAY_MS)) / 1000);
      case 'payload':
        return this.payload;
      default:
        throw new Error(`<${name}> is no placeholder`);
    }
  }

  /** Distinct for each index, and in no order. */
  #member(index: number): string {
    const suffix = index.toString(36).padStart(4, '0');
    return this.#text.slice(index, index + this.#memberBytes - suffix.length) + suffix;
  }

  #slice(length: number): string {
    const from = this.#prng.between(0, this.bytes);
    return this.#text.slice(from, from + length);
  }
}
