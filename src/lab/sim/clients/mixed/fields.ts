import { readChunkOf } from '../../../../commands/chunks.js';
import { elementsOf, isExpiringField } from '../../../../kv/collections/chunk.js';
import { ExpiryCheck } from '../../checks/mixed/expiry.js';
import type { HistoryId } from '../../checks/mixed/ledger.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { checkSucceeded, elementsIn, padded, type Words } from '../collection-calls.js';
import { commandOf, TAGS, type ClientParts, type MixedClient } from './client.js';

const TTL_MS = [30, 30, 400, 1500, 3000] as const;
/** A few values of 1,700 bytes make a hash outgrow its key's value. */
const VALUE_BYTES = [0, 0, 1700] as const;
/** The most writes to one hash, which keeps it within one chunk. */
const WRITES_MAX = 8;
/** The number of newest hashes that a round chooses from. */
const RECENT = 3;
const POLL_MS = 250;
/** The time within which a healed cluster must reclaim a field that is known to have expired. */
const RECLAIM_MS = 6000;
const PERSISTENT = 'persistent';
/** A field that HGETDEL removes in the transaction that sets it. */
const TAKEN = 'taken';

interface Life {
  readonly key: string;
  readonly history: HistoryId;
  /** True if the hash has a persistent field. Otherwise it is written once, and ends with its last field. */
  readonly lasts: boolean;
  /** The acknowledged fields. */
  readonly fields: Map<string, ExpiryCheck>;
  writes: number;
}

/** Writes hashes with expiring fields, each field once, and checks that these expire on time and are reclaimed. */
export class FieldsClient implements MixedClient {
  readonly #parts: ClientParts;
  #lives: Life[] = [];
  #names = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  async round(): Promise<void> {
    const { cluster, connection, prng } = this.#parts;
    if (this.#lives.length === 0 || chance(prng, 0.1)) {
      const key = `${pick(prng, TAGS)}${connection.name}.${++this.#names}`;
      const lasts = chance(prng, 0.7);
      cluster.ledger.mayVanish(key);
      const { fields, history } = await this.#write(key, lasts);
      return void this.#lives.push({ key, history, lasts, fields, writes: 1 });
    }
    const life = pick(prng, this.#lives.slice(-RECENT));
    if (!life.lasts || life.writes === WRITES_MAX || chance(prng, 0.5)) return this.#audit(life);
    life.writes++;
    const { fields, history } = await this.#write(life.key, true);
    if (history === life.history) for (const [name, check] of fields) life.fields.set(name, check);
  }

  async finish(): Promise<void> {
    const { cluster, connection } = this.#parts;
    const isOpen = (life: Life): boolean => this.#lives.includes(life) && !cluster.isDropped(life.history);
    for (const life of this.#lives) {
      const left = (): ExpiryCheck[] => [...life.fields.values()].filter(({ isGone }) => !isGone);
      while (isOpen(life) && left().length > 0) {
        const calledMs = cluster.nowMs;
        await connection.retryUntilDone(() => this.#audit(life));
        for (const check of isOpen(life) ? left() : []) check.presentAfterHealing(calledMs);
        if (left().length > 0) await cluster.sleep(POLL_MS);
      }
      const untilMs = cluster.nowMs + RECLAIM_MS;
      while (life.lasts && isOpen(life) && (await connection.retryUntilDone(() => this.#storesExpiring(life)))) {
        if (cluster.nowMs > untilMs) throw new Violation('fields-reclaimed', `${life.key} still stores expired fields`);
        await cluster.sleep(POLL_MS);
      }
    }
  }

  async #write(key: string, lasts: boolean): Promise<Pick<Life, 'fields' | 'history'>> {
    const { cluster, connection, prng } = this.#parts;
    const added = Array.from({ length: prng.between(2, 5) }, () => [`f${++this.#names}`, pick(prng, TTL_MS)] as const);
    const calls: Words[] = [];
    /** The value that a call must return, by the call's position. */
    const returned = new Map<number, string>();
    const setAndGet = (name: string, value: string, get: Words): void => {
      calls.push(['hset', key, name, value], [...get, 'fields', '1', name]);
      returned.set(calls.length - 1, value);
    };
    for (const [name, ttlMs] of added) {
      const value = padded(name, pick(prng, VALUE_BYTES));
      if (chance(prng, 0.3)) setAndGet(name, value, ['hgetex', key, 'px', String(ttlMs)]);
      else calls.push(['hsetex', key, 'px', String(ttlMs), 'fields', '1', name, value]);
    }
    if (chance(prng, 0.5)) setAndGet(TAKEN, padded(TAKEN, pick(prng, VALUE_BYTES)), ['hgetdel', key]);
    if (lasts) calls.push(['hset', key, PERSISTENT, 'value']);
    const calledMs = cluster.nowMs;
    const { history, result } = await connection.write(commandOf(calls));
    checkSucceeded(result.replies);
    for (const [at, value] of returned) {
      if (elementsIn('hash', result.replies?.[at]).join() === value) continue;
      throw new Violation('fields-agree', `${calls[at]?.join(' ')} does not return the value that was just set`);
    }
    const checkOf = (name: string, ttlMs: number): ExpiryCheck =>
      new ExpiryCheck(`field ${name} of ${key}`, ttlMs, calledMs, cluster.nowMs, cluster.expiryRules);
    return { history, fields: new Map(added.map(([name, ttlMs]) => [name, checkOf(name, ttlMs)])) };
  }

  /** Reads a hash in a transaction, which sees all earlier writes and times. */
  async #audit(life: Life): Promise<void> {
    const { cluster, connection } = this.#parts;
    const { fields, key, lasts } = life;
    const calledMs = cluster.nowMs;
    const reads = commandOf(['hkeys', 'hlen', 'exists'].map((name) => [name, key]));
    const { history, result } = await connection.write(reads, { changes: () => [] });
    if (cluster.isDropped(life.history)) this.#lives = this.#lives.filter((each) => each.history !== life.history);
    if (history !== life.history || cluster.isDropped(history)) return;
    checkSucceeded(result.replies);
    const [names, length, exists] = result.replies ?? [];
    const found = elementsIn('hash', names);
    const isCounted = length === found.length && exists === Number(found.length > 0);
    if (!isCounted || found.includes(PERSISTENT) !== lasts || found.includes(TAKEN)) {
      const shown = `${Number(length)} fields by HLEN, ${Number(exists)} by EXISTS, and the fields [${found.join(' ')}]`;
      throw new Violation('fields-agree', `${key} has ${shown}`);
    }
    for (const [name, check] of fields) {
      if (found.includes(name)) check.present();
      else {
        if (!check.isGone) cluster.statistics.mixed.fieldsExpired++;
        check.absent(calledMs, cluster.nowMs);
      }
    }
  }

  /** Whether the hash stores a field with an expiry. It is read as a chunk, which includes expired fields. */
  async #storesExpiring({ history, key }: Life): Promise<boolean> {
    const done = await this.#parts.connection.query(['chunk.read', key, '0', '0']);
    checkSucceeded([done.reply ?? null]);
    const chunk = done.history === history ? readChunkOf(done.reply ?? null) : null;
    return chunk !== null && elementsOf(chunk).some(isExpiringField);
  }
}
