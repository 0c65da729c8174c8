import { createHmac, randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { systemClock, type Clock } from '../base/clock.js';
import { KvorumError } from '../base/errors/error.js';
import { systemScheduler, type Scheduler } from '../base/scheduler.js';
import { TokenBuckets } from './token-buckets.js';
import type { Requester } from './fair-queue.js';
import type { Role } from './grants.js';
import { entitlementOf, NO_ENTITLEMENT, Principal, type Entitlement } from './principal.js';
import { networkOf } from './quota.js';
import { hashToken, passwordAmong, passwordQueue, sameHash, tokenId } from './secrets.js';
import { passwordsOf, type KnownUsers, type Token, type User } from './users.js';

/** Size of the caches of correct and of wrong passwords, whose hits skip a tenth of a second of scrypt. */
const VERIFIED_MAX = 10_000;
/** Rate limit on wrong passwords per user and network; each check costs a tenth of a second of CPU. */
const GUESSES_PER_SECOND = 5;
/** Maximum number of (network, user) pairs with their own guess limit: about 2 MB. */
const GUESSERS_MAX = 10_000;
/** Maximum length of a user name. */
const NAME_LENGTH_MAX = 64;
/** Validity window of a replica's request signature, which allows for clock skew. */
const SIGNED_MS_MAX = 300_000;
/** The user name of a client that authenticates with a password alone, as in Redis. */
export const DEFAULT_USER = 'default';
/** Stands for the secret of a user with `nopass`, among the hashes of passwords. */
const ANY_PASSWORD = 'nopass';
const ADMINISTRATOR = entitlementOf({ grants: [{ role: 'admin' }] });

export interface AccessControlOptions {
  /** The role of unauthenticated clients once users exist; null denies them everything. */
  readonly anonymous: Role | null;
  /** The topology's bootstrap user, valid until the cluster has users. With null, access is open until then. */
  readonly first: User | null;
  /** True if other machines can reach a client port that only logins protect. No user with `nopass` then logs in. Default: false. */
  readonly isExposed?: boolean;
  /** True if metrics can be read without authentication. Default: false. */
  readonly openMetrics?: boolean;
  /** True if Sentinel's discovery needs no authentication. Default: false. */
  readonly openSentinel?: boolean;
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
}

interface Known {
  readonly created: number;
  /** The principal of the user as a peer names it, which ends only with the user. */
  readonly principal: Principal;
  /** The principal of each password, by its hash. */
  readonly logins: ReadonlyMap<string, Principal>;
  readonly user: User;
}

interface KnownToken {
  readonly principal: Principal;
  readonly token: Token;
  readonly owner: Known;
}

/** Authenticates clients against the cluster's users and tokens, and keeps their principals' rights current. */
export class AccessControl {
  /** The principal shared by all unauthenticated clients. */
  readonly anonymous = new Principal(null, null);
  readonly #options: AccessControlOptions;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #users = new Map<string, Known>();
  readonly #tokens = new Map<string, KnownToken>();
  /** Cache of correct passwords: maps an HMAC of name and password to the hash of that password. */
  readonly #verified = new Map<string, string>();
  /** Cache of wrong passwords, so that a program which repeats an outdated one uses up no guesses. */
  readonly #wrong = new Map<string, string>();
  readonly #verifying = new Map<string, Promise<Principal | null>>();
  readonly #guesses = new TokenBuckets(GUESSES_PER_SECOND, GUESSERS_MAX);
  /** Number of distinct passwords queued for checking per network and user; at most one of them is correct. */
  readonly #unchecked = new Map<string, number>();
  readonly #key = randomBytes(32);
  /** The principal of another replica's own signed requests. */
  readonly #replica = new Principal('~replica', null, ADMINISTRATOR);
  /** Returns the error for clients while the cluster's users are unknown here; null once they are known. */
  #missing: (() => KvorumError | null) | null = null;
  /** Resolves when the user list is up to date after a restart; null once it is. */
  #update: Promise<void> | null = null;
  #secret: string | null = null;
  /** The entitlement of the topology's role for clients without a login. */
  #ofRole: Entitlement | undefined;
  readonly #watchers = new Set<() => void>();
  #stopTimer: () => void = () => undefined;

  constructor(options: AccessControlOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#scheduler = options.scheduler ?? systemScheduler;
    this.follow({ users: [], tokens: [], secret: null });
  }

  /** Denies all clients until `missing` returns null, for a joining replica that does not know the users yet. */
  wait(missing: () => KvorumError | null): void {
    this.#missing = missing;
    this.#followAnonymous();
  }

  /** The error for any request but status while the users are unknown; null once they are known. */
  get missing(): KvorumError | null {
    const error = this.#missing?.() ?? null;
    if (error !== null || this.#missing === null) return error;
    this.#missing = null;
    this.#followAnonymous();
    this.#notify();
    return null;
  }

  /** Delays authentication until `update` resolves, since users may have changed while this replica was down. */
  hold(update: Promise<void>): void {
    this.#update = update.finally(() => (this.#update = null));
  }

  /** True if no user exists, so that every client has full access. */
  get isOpen(): boolean {
    return this.#users.size === 0;
  }

  get users(): readonly User[] {
    return [...this.#users.values()].map(({ user }) => user);
  }

  /** The unexpired tokens. */
  get tokens(): readonly Token[] {
    return [...this.#tokens.values()].map(({ token }) => token);
  }

  /** The role of the topology for clients without a login. */
  get anonymousRole(): Role | null {
    return this.#options.anonymous;
  }

  get isExposed(): boolean {
    return this.#options.isExposed === true;
  }

  /** True if any password logs in as this user. */
  needsNoPassword(name: string): boolean {
    return this.#loginOf(name, ANY_PASSWORD) !== null;
  }

  #loginOf(name: string, hash: string): Principal | null {
    return this.#users.get(name)?.logins.get(hash) ?? null;
  }

  /** The principal of user `name`, for permission queries; null if there is no such user. */
  principalNamed(name: string): Principal | null {
    return this.#users.get(name)?.principal ?? (name === DEFAULT_USER ? this.anonymous : null);
  }

  /** The name to log for a failed login: null unless the user exists, since people mistype secrets as names. */
  loggedName(name: string | null): string | null {
    return name !== null && this.principalNamed(name) !== null ? name : null;
  }

  isDisabled({ user }: Principal): boolean {
    return user !== null && this.#users.get(user)?.user.disabled === true;
  }

  get openMetrics(): boolean {
    return this.#options.openMetrics === true;
  }

  get openSentinel(): boolean {
    return this.#options.openSentinel === true;
  }

  /** Applies a new version of the cluster's users and tokens. */
  follow({ secret, tokens, users }: KnownUsers): void {
    this.#secret = secret;
    const { first } = this.#options;
    const all = users.length === 0 && first !== null ? [{ ...first, created: 0 }] : users;
    this.#followUsers(all);
    this.#followTokens(tokens);
    this.#followAnonymous();
    this.#notify();
  }

  /** Calls `onChanged` whenever users' rights may have changed, until the returned function is called. */
  watch(onChanged: () => void): () => void {
    this.#watchers.add(onChanged);
    return () => this.#watchers.delete(onChanged);
  }

  #notify(): void {
    for (const onChanged of this.#watchers) onChanged();
  }

  /** As in Redis, a client without a login is the user `default` if that user has `nopass`. */
  #followAnonymous(): void {
    const role = this.#options.anonymous;
    const granted =
      this.#loginOf(DEFAULT_USER, ANY_PASSWORD)?.entitlement ??
      (role === null ? NO_ENTITLEMENT : (this.#ofRole ??= entitlementOf({ grants: [{ role }] })));
    this.anonymous.become(this.#missing !== null ? NO_ENTITLEMENT : this.isOpen ? ADMINISTRATOR : granted);
  }

  #followUsers(users: KnownUsers['users']): void {
    const byName = new Map(users.map((user) => [user.name, user]));
    for (const [name, known] of this.#users) {
      const user = byName.get(name);
      if (user !== undefined && !endsLogins(known, user)) continue;
      for (const principal of [known.principal, ...known.logins.values()]) principal.end();
      this.#users.delete(name);
    }
    for (const user of users) {
      const known = this.#users.get(user.name);
      if (!isDeepStrictEqual(known?.user, user)) this.#users.set(user.name, this.#knownAfter(known, user));
    }
  }

  /** Ends the principals of the passwords that are gone, and gives the other principals the user's present rights. */
  #knownAfter(before: Known | undefined, user: KnownUsers['users'][number]): Known {
    const { created, disabled, name, nopass } = user;
    const hashes =
      disabled === true ? [] : [...hashesOf(user), ...(nopass === true && !this.isExposed ? [ANY_PASSWORD] : [])];
    const logins = new Map(hashes.map((hash) => [hash, before?.logins.get(hash) ?? new Principal(name, null)]));
    for (const [hash, login] of before?.logins ?? []) if (!logins.has(hash)) login.end();
    const principal = before?.principal ?? new Principal(name, null);
    const entitlement = disabled === true ? NO_ENTITLEMENT : entitlementOf(user);
    for (const each of [principal, ...logins.values()]) each.become(entitlement);
    return { created, principal, logins, user };
  }

  #followTokens(tokens: readonly Token[]): void {
    const nowMs = this.#clock.wallMs();
    const valid = new Map(
      tokens.filter(({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > nowMs).map((token) => [token.id, token]),
    );
    for (const [id, { owner, principal, token }] of this.#tokens) {
      const user = this.#users.get(token.user)?.user;
      if (valid.get(id)?.hash === token.hash && user !== undefined && !isDisabledSince(owner.user, user)) continue;
      principal.end();
      this.#tokens.delete(id);
    }
    for (const token of valid.values()) {
      const owner = this.#users.get(token.user);
      if (owner === undefined) continue;
      const principal = this.#tokens.get(token.id)?.principal ?? new Principal(token.user, token.id);
      principal.become(owner.principal.entitlement);
      this.#tokens.set(token.id, { principal, token, owner });
    }
    this.#stopTimer();
    const next = Math.min(...[...valid.values()].map(({ expiresAtMs }) => expiresAtMs ?? Number.POSITIVE_INFINITY));
    if (next === Number.POSITIVE_INFINITY) return;
    this.#stopTimer = this.#scheduler.after(next - nowMs + 1, () => {
      this.#followTokens([...valid.values()]);
      this.#notify();
    });
  }

  /** Signs a request from this replica to another; null if the cluster has no secret yet. */
  signatureOf(request: string): string | null {
    return this.#secret === null ? null : this.#sign(this.#secret, String(this.#clock.wallMs()), request);
  }

  #sign(secret: string, atMs: string, request: string): string {
    return `${atMs}.${createHmac('sha256', secret).update(`${atMs} ${request}`).digest('base64url')}`;
  }

  /** Authenticates a replica's signature of `request` (method and path); null if it is invalid or too old. */
  byReplica(signature: string, request: string): Principal | null {
    const [atMs = ''] = signature.split('.', 1);
    if (this.#secret === null || Math.abs(this.#clock.wallMs() - Number(atMs)) > SIGNED_MS_MAX) return null;
    return sameHash(signature, this.#sign(this.#secret, atMs, request)) ? this.#replica : null;
  }

  /** The principal of a client that a peer authenticated and named on the peer link; for null, the peer itself. */
  byPeer(client: Pick<Principal, 'user' | 'token'> | null): Principal | null | Promise<Principal | null> {
    if (client === null) return this.#replica;
    if (client.user === null) return this.anonymous;
    if (this.#update !== null) return this.#update.then(() => this.byPeer(client));
    return (client.token === null ? this.#users.get(client.user) : this.#tokens.get(client.token))?.principal ?? null;
  }

  close(): void {
    this.#stopTimer();
  }

  /** Authenticates a token; null if it is invalid. Returns a promise while the user list is being updated. */
  byToken(text: string): Principal | null | Promise<Principal | null> {
    return this.#update?.then(() => this.#ownerOf(text)) ?? this.#ownerOf(text);
  }

  #ownerOf(text: string): Principal | null {
    const found = this.#tokens.get(tokenId(text) ?? '');
    if (found === undefined || !sameHash(hashToken(text), found.token.hash)) return null;
    return found.owner.user.disabled === true ? null : found.principal;
  }

  /**
   * Authenticates a password, or one of the user's tokens in its place, from the client at `address`. Returns null for
   * a wrong password or an unknown user, which take equally long. Returns a promise if scrypt must run; it may reject
   * with rate_limited or busy.
   */
  byPassword(name: string, password: string, address = ''): Principal | null | Promise<Principal | null> {
    if (this.#update !== null) return this.#update.then(() => this.byPassword(name, password, address));
    const open = this.#loginOf(name, ANY_PASSWORD);
    if (tokenId(password) !== null) {
      const found = this.#ownerOf(password);
      return (found?.user === name || name === DEFAULT_USER ? found : null) ?? open;
    }
    if (open !== null) return open;
    const key = createHmac('sha256', this.#key).update(`${name}\0${password}`).digest('base64');
    const verified = this.#loginOf(name, this.#verified.get(key) ?? '');
    if (verified !== null) return verified;
    if (this.#wrong.get(key) === this.#stateOf(name)) return null;
    const underWay = this.#verifying.get(key);
    if (underWay !== undefined) return underWay;
    const requester = { network: networkOf(address), user: name.slice(0, NAME_LENGTH_MAX + 1) };
    const guesser = guesserOf(requester);
    const waitMs = (this.#unchecked.get(guesser) ?? 0) > GUESSES_PER_SECOND ? 1000 : this.#guessWaitMs(requester);
    if (waitMs > 0) return Promise.reject(tooManyGuesses(waitMs));
    this.#countUnchecked(guesser, 1);
    const verifying = passwordQueue
      .run(requester, () => this.#verify(key, requester, password))
      .finally(() => {
        this.#verifying.delete(key);
        this.#countUnchecked(guesser, -1);
      });
    this.#verifying.set(key, verifying);
    return verifying;
  }

  #countUnchecked(guesser: string, more: 1 | -1): void {
    const count = (this.#unchecked.get(guesser) ?? 0) + more;
    if (count === 0) this.#unchecked.delete(guesser);
    else this.#unchecked.set(guesser, count);
  }

  #guessWaitMs(requester: Requester): number {
    return this.#guesses.waitMs(guesserOf(requester), this.#clock.monotonicMs());
  }

  /** Checks a password with scrypt. The guess is charged beforehand, and refunded if it is correct. */
  async #verify(key: string, requester: Requester, password: string): Promise<Principal | null> {
    this.#guesses.take(guesserOf(requester), 1, this.#clock.monotonicMs());
    const { user: name } = requester;
    const [user, state] = [this.#users.get(name)?.user, this.#stateOf(name)];
    const found = await passwordAmong(password, user === undefined ? [] : passwordsOf(user));
    if (found === null) {
      remember(this.#wrong, key, state);
      return null;
    }
    this.#guesses.take(guesserOf(requester), -1, this.#clock.monotonicMs());
    remember(this.#verified, key, found.hash);
    const login = this.#loginOf(name, found.hash);
    // Each replica salts the topology's password itself, so that hash changes when the cluster agrees on the user.
    return login === null && this.#stateOf(name) !== state ? await this.#verify(key, requester, password) : login;
  }

  /** Changes whenever a wrong password may have become a correct one. */
  #stateOf(name: string): string {
    const user = this.#users.get(name)?.user;
    return user === undefined ? '' : hashesOf(user).join();
  }
}

function hashesOf(user: User): readonly string[] {
  return passwordsOf(user).map(({ hash }) => hash);
}

function isDisabledSince(before: User, after: User): boolean {
  return after.disabled === true && before.disabled !== true;
}

/** True if all logins by password end: the name was created again, or the user was disabled. The topology's user has revision 0. */
function endsLogins({ created, user: before }: Known, after: KnownUsers['users'][number]): boolean {
  return (created !== 0 && created !== after.created) || isDisabledSince(before, after);
}

function tooManyGuesses(waitMs: number): KvorumError {
  const detail = `More than ${GUESSES_PER_SECOND} wrong passwords a second for this user came from this address: retry in ${waitMs} ms`;
  return new KvorumError('rate_limited', detail, { extra: { retry_after_ms: waitMs } });
}

function guesserOf({ network, user }: Requester): string {
  return `${network} ${user}`;
}

/** Caches a verdict as the newest entry, evicting the oldest beyond VERIFIED_MAX. */
function remember(verdicts: Map<string, string>, key: string, hash: string): void {
  verdicts.delete(key);
  if (verdicts.size >= VERIFIED_MAX) verdicts.delete(verdicts.keys().next().value ?? '');
  verdicts.set(key, hash);
}
