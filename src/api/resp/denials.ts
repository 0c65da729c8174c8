import { Buffer } from 'node:buffer';
import type { Principal } from '../../access/principal.js';
import { systemClock } from '../../base/clock.js';

/** The length of ACL LOG, as the default acllog-max-len of Redis. */
const ENTRIES_MAX = 128;
/** The window within which equal denials share one entry. */
const SAME_MS = 60_000;
const OBJECT_LENGTH_MAX = 128;

export interface DenialEntry {
  readonly reason: 'auth' | 'command' | 'key' | 'channel';
  readonly context: 'toplevel' | 'multi' | 'lua';
  readonly object: string;
  readonly user: string;
  readonly id: number;
  /** The times of the first and the last of its denials, in milliseconds since 1970. */
  readonly firstMs: number;
  lastMs: number;
  count: number;
  client: string;
}

/** The entries of ACL LOG: recently denied commands and logins. */
export class Denials<Client extends { readonly principal: Principal }> {
  /** The denials by reason since the last CONFIG RESETSTAT. */
  readonly counts = { auth: 0, command: 0, key: 0, channel: 0 };
  readonly #describe: (client: Client) => string;
  #entries: DenialEntry[] = [];
  #nextId = 0;

  constructor(describe: (client: Client) => string) {
    this.#describe = describe;
  }

  get newestFirst(): readonly DenialEntry[] {
    return this.#entries;
  }

  /** Records a denial. For a failed login, `user` is an existing user's name and never text from the client. */
  add(
    client: Client,
    reason: DenialEntry['reason'],
    object: string,
    { context = 'toplevel', user = client.principal.user ?? 'default' }: Partial<Pick<DenialEntry, 'context' | 'user'>>,
  ): void {
    const nowMs = Math.floor(systemClock.wallMs());
    this.counts[reason]++;
    // The name is copied, because a slice would keep the whole string alive.
    const name = Buffer.from(object.slice(0, OBJECT_LENGTH_MAX), 'latin1').toString('latin1');
    const same = this.#entries.find(
      (entry) =>
        entry.reason === reason &&
        entry.context === context &&
        entry.object === name &&
        entry.user === user &&
        nowMs - entry.firstMs < SAME_MS,
    );
    if (same === undefined) {
      const entry = {
        id: this.#nextId++,
        reason,
        context,
        object: name,
        user,
        firstMs: nowMs,
        lastMs: nowMs,
        count: 1,
        client: this.#describe(client),
      };
      this.#entries = [entry, ...this.#entries.slice(0, ENTRIES_MAX - 1)];
    } else {
      same.count++;
      same.lastMs = nowMs;
      same.client = this.#describe(client);
      this.#entries = [same, ...this.#entries.filter((entry) => entry !== same)];
    }
  }

  resetCounts(): void {
    Object.assign(this.counts, { auth: 0, command: 0, key: 0, channel: 0 });
  }

  clear(): void {
    this.#entries = [];
  }
}
