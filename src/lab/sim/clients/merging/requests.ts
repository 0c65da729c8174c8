import { unreachable } from '../../../../base/assert.js';
import type { Prng } from '../../../../base/prng.js';
import type { Command, Operation } from '../../../../kv/types.js';
import { SCRIPT } from '../../checks/merging/commands.js';
import { TYPES, type Type } from '../../checks/merging/updates.js';
import type { MergingMix } from '../../plan/plan.js';
import { chance, pick, weighted } from '../../plan/random.js';
import { padded, type Words } from '../collection-calls.js';
import { callsOf } from '../transactions/requests.js';

const TTL_MS = [30, 150, 600, 2000, 600_000] as const;
const ELEMENTS = ['a', 'b', 'c', 'd'] as const;
/** An element of this size makes its collection unpacked. */
const LARGE_BYTES = 4200;
/** So few elements fall into different registers of a HyperLogLog, and are counted exactly. */
const COUNTED = 24;

/** Draws the writes of a client. Each key is named after its usual type, and few keys and elements make conflicts common. */
export class MergingRequests {
  readonly keys: Words;
  readonly #prng: Prng;
  readonly #mix: MergingMix;
  readonly #tag: string;
  readonly #nowMs: () => number;

  constructor(prng: Prng, mix: MergingMix, nowMs: () => number, tag = '') {
    this.#nowMs = nowMs;
    this.#prng = prng;
    this.#mix = mix;
    this.#tag = tag;
    this.keys = mix.types.flatMap((type) => [`${tag}${type}0`, `${tag}${type}1`]);
  }

  /** A command, a MULTI, a script, or operations of the HTTP API. */
  command(): Command {
    const prng = this.#prng;
    if (!this.#mix.types.includes('string') || chance(prng, 0.9))
      return { operations: [], calls: callsOf(this.calls(), this.#tag !== '') };
    return { operations: Array.from({ length: prng.between(1, 2) }, () => this.#operation()) };
  }

  /** A write that a keyspace also takes before it is switched. */
  plain(): Command {
    const key = this.#key(pick(this.#prng, this.#mix.types));
    const value = Buffer.from(this.#value());
    const expiry = chance(this.#prng, this.#mix.expiry) && { expiresAtMs: this.#nowMs() + pick(this.#prng, TTL_MS) };
    return { operations: [chance(this.#prng, 0.8) ? { op: 'put', key, value, ...expiry } : { op: 'delete', key }] };
  }

  calls(): readonly Words[] {
    const prng = this.#prng;
    if (chance(prng, 0.75)) return [this.#call()];
    const calls = Array.from({ length: prng.between(2, 4) }, () => this.#call());
    if (chance(prng, 0.8)) return calls;
    return [['eval', SCRIPT, String(this.keys.length), ...this.keys, ...calls.map((words) => words.join(' '))]];
  }

  #operation(): Operation {
    const key = this.#key('string');
    const put = { op: 'put', key, value: Buffer.from(this.#value()) } as const;
    return weighted<Operation>(this.#prng, [
      [{ op: 'increment', key, delta: BigInt(this.#integer()) }, 1],
      [{ op: 'delete', key }, this.#mix.removals],
      [put, this.#mix.removals],
      [{ ...put, ttlMs: pick(this.#prng, TTL_MS) }, this.#mix.expiry],
      [{ ...put, keepsExpiry: true }, this.#mix.expiry],
    ]);
  }

  #call(): Words {
    const prng = this.#prng;
    const { expiry, otherTypes, removals, types } = this.#mix;
    const usual = pick(prng, types);
    const key = this.#key(usual);
    const type = chance(prng, otherTypes) ? pick(prng, TYPES) : usual;
    if (chance(prng, expiry)) return pick(prng, this.#renewals(type, key));
    return pick(
      prng,
      chance(prng, removals) ? this.#removals(type, key, this.#key(usual)) : this.#additions(type, key),
    );
  }

  #additions(type: Type, key: string): readonly Words[] {
    const element = this.#element();
    const increment = chance(this.#prng, 0.9) ? 'incrby' : 'incrbyfloat';
    const amount = increment === 'incrby' ? this.#integer() : String(Number(this.#integer()) / 4);
    const counted = (): string => `e${this.#prng.between(1, COUNTED)}`;
    switch (type) {
      case 'string':
        return [[increment, key, amount]];
      case 'hyperloglog':
        return [['pfadd', key, counted(), counted()]];
      case 'hash':
        return [
          [`h${increment}`, key, element, amount],
          [`h${increment}`, key, 'a', amount],
          ['hset', key, element, this.#value()],
        ];
      case 'set':
        return [
          ['sadd', key, element],
          ['sadd', key, element, this.#element()],
        ];
      case 'zset':
        return [
          ['zincrby', key, amount, element],
          ['zincrby', key, amount, 'a'],
          ['zadd', key, String(this.#prng.between(1, 3)), element],
          ['zadd', key, pick(this.#prng, ['gt', 'gt', 'lt']), String(this.#prng.between(1, 9)), element],
          ['zadd', key, 'nx', String(this.#prng.between(1, 9)), element],
        ];
      default:
        return unreachable(type);
    }
  }

  #removals(type: Type, key: string, other: string): readonly Words[] {
    const prng = this.#prng;
    if (chance(prng, 0.1) && key !== other) {
      return [
        ['rename', key, other],
        ['copy', key, other, 'replace'],
        ['del', key, other],
      ];
    }
    if (type === 'hyperloglog' || chance(prng, 0.3)) return [['del', key]];
    if (type === 'string') return [['set', key, this.#value()]];
    return [[{ hash: 'hdel', set: 'srem', zset: 'zrem' }[type], key, this.#element(), this.#element()]];
  }

  #renewals(type: Type, key: string): readonly Words[] {
    const ttl = String(pick(this.#prng, TTL_MS));
    if (chance(this.#prng, 0.15)) {
      // A client with a wrong clock states deadlines that have passed at some replicas, or at all.
      const atMs = String(this.#nowMs() + pick(this.#prng, [-1, 1]) * Number(ttl));
      return [
        ['pexpireat', key, atMs],
        type === 'string' ? ['set', key, this.#value(), 'pxat', atMs] : ['pexpire', key, '0'],
      ];
    }
    if (type !== 'string' || chance(this.#prng, 0.5))
      return [chance(this.#prng, 0.8) ? ['pexpire', key, ttl] : ['persist', key]];
    return [
      ['set', key, this.#value(), 'px', ttl],
      ['set', key, this.#value(), 'keepttl'],
      ['getex', key, 'px', ttl],
    ];
  }

  #key(type: Type): string {
    return `${this.#tag}${type}${chance(this.#prng, 0.75) ? 0 : 1}`;
  }

  #element(): string {
    return chance(this.#prng, this.#mix.large) ? padded('large', LARGE_BYTES) : pick(this.#prng, ELEMENTS);
  }

  #integer(): string {
    return String(chance(this.#prng, 0.3) ? this.#prng.between(-1, 1) : this.#prng.between(-99, 999));
  }

  #value(): string {
    return `${chance(this.#prng, 0.1) ? 'v' : ''}${this.#integer()}`;
  }
}
