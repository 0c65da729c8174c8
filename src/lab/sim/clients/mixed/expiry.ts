import type { Command } from '../../../../kv/types.js';
import { ExpiryCheck } from '../../checks/mixed/expiry.js';
import type { HistoryId } from '../../checks/mixed/ledger.js';
import { chance, pick } from '../../plan/random.js';
import { callsOf } from '../transactions/requests.js';
import { putOf, TAGS, type ClientParts, type MixedClient } from './client.js';
import type { ReadLevel } from './messages.js';

/** A TTL that outlasts every run. */
const LONG_MS = 600_000;
const TTL_MS = [50, 400, 1500, 3000, LONG_MS] as const;
/** The number of newest keys that most reads choose from. */
const READ_KEYS = 6;
/** A key is read first if it may expire within this time, where an early expiry shows best. */
const DUE_MS = 120;
const POLL_MS = 250;
/** The final reads wait this long at most for a key to expire. */
const WAIT_MS_MAX = 30_000;
/** With a leader, every third key gets its time to live from a renewal. */
const RENEWED_EVERY = 3;

interface Life {
  readonly history: HistoryId;
  readonly check: ExpiryCheck;
  /** The connection's count of lost sessions at the write. A later session's token does not cover the write. */
  readonly session: number;
}

/** The command of `POST /kv/{key}/expire`. */
function renewal(key: string, ttlMs: number): Command {
  const calls = callsOf([['pexpire', key, String(ttlMs)]], false);
  return { operations: [], guards: [{ key, condition: { kind: 'present' } }], calls };
}

/**
 * Writes keys with a TTL, each once, and reads them with its session token, so every replica must reflect the write.
 */
export class ExpiryClient implements MixedClient {
  readonly #parts: ClientParts;
  #lives: Life[] = [];
  #keys = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  async round(): Promise<void> {
    const { cluster, prng } = this.#parts;
    const { nowMs } = cluster;
    const due = this.#lives.find(({ check }) => Math.abs(check.earliestMs(nowMs) - nowMs - DUE_MS / 2) < DUE_MS / 2);
    if (due !== undefined && chance(prng, 0.7)) return this.#read(due, 'strong');
    if (this.#lives.length === 0 || chance(prng, 0.3)) return this.#write();
    const life = pick(prng, this.#lives.slice(chance(prng, 0.8) ? -READ_KEYS : 0));
    await this.#read(life, pick(prng, ['local', 'strong'] as const));
  }

  async finish(): Promise<void> {
    const { cluster, connection } = this.#parts;
    const { followedMs } = cluster.expiryRules.clocks;
    if (cluster.nowMs < followedMs) await cluster.sleep(followedMs - cluster.nowMs);
    for (const life of this.#lives.filter(({ check, history }) => !check.isGone && !cluster.isDropped(history))) {
      for (;;) {
        const calledMs = cluster.nowMs;
        await connection.retryUntilDone(() => this.#read(life, 'strong'));
        if (life.check.isGone || life.check.latestMs > calledMs + WAIT_MS_MAX) break;
        life.check.presentAfterHealing(calledMs);
        await cluster.sleep(POLL_MS);
      }
    }
  }

  async #write(): Promise<void> {
    const { cluster, connection, prng } = this.#parts;
    const key = `${pick(prng, TAGS)}${connection.name}.${++this.#keys}`;
    const ttlMs = pick(prng, TTL_MS);
    const put = (lastsMs: number): Command => ({ operations: [{ ...putOf(key, `${ttlMs}`), ttlMs: lastsMs }] });
    const isRenewed = cluster.isOrdered && this.#keys % RENEWED_EVERY === 0;
    if (isRenewed) await connection.write(put(LONG_MS));
    const calledMs = cluster.nowMs;
    const { history, result } = await connection.write(isRenewed ? renewal(key, ttlMs) : put(ttlMs));
    if (result.held === false) return;
    const check = new ExpiryCheck(key, ttlMs, calledMs, cluster.nowMs, cluster.expiryRules);
    this.#lives.push({ history, check, session: connection.lostSessions });
  }

  async #read({ check, history, session }: Life, wanted: ReadLevel): Promise<void> {
    const { cluster, connection } = this.#parts;
    const calledMs = cluster.nowMs;
    const level = session === connection.lostSessions ? wanted : 'strong';
    const done = await connection.read(level, [check.key]);
    if (cluster.isDropped(history)) this.#lives = this.#lives.filter((life) => life.history !== history);
    if (done.history !== history || cluster.isDropped(history)) return;
    // A semisync leader that cannot commit hides expired keys, which its followers still show.
    const mayLag = level === 'local' && cluster.engine === 'semisync';
    if (done.items.has(check.key)) return mayLag ? undefined : check.present();
    if (!check.isGone) cluster.statistics.mixed.keysExpired++;
    check.absent(calledMs, cluster.nowMs);
  }
}
