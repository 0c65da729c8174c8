import { createHash, randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { KvorumError } from '../base/errors/error.js';
import { FairQueue, type Requester } from './fair-queue.js';

/** A salted scrypt hash of a password, as stored. */
export interface PasswordHash {
  /** The scrypt cost parameter N, a power of two. */
  readonly cost: number;
  /** The salt and the derived hash, both in base64. */
  readonly salt: string;
  readonly hash: string;
}

/** One password of a user. With `isOfSha256`, scrypt was given the password's SHA-256 in hexadecimal, which is all that `#hash` tells. */
export interface Password extends PasswordHash {
  readonly isOfSha256: boolean;
}

/** A password, or its SHA-256 in hexadecimal. */
export type Secret = { readonly text: string } | { readonly sha256: string };

/** The scrypt cost of new hashes: 32 MiB and about a tenth of a second per guess. */
const COST = 2 ** 15;
const BLOCK = 8;
const SALT_BYTES = 16;
const HASH_BYTES = 32;
/** Maximum concurrent scrypt runs; they share libuv's thread pool with disk I/O. */
const RUNNING_MAX = 2;
/** Maximum number of queued scrypt runs; further ones are refused. */
const WAITING_MAX = 64;
const PASSWORD_BYTES_MIN = 8;
export const PASSWORD_BYTES_MAX = 512;

/** The queue through which every scrypt run of the process passes. */
export const passwordQueue = new FairQueue(RUNNING_MAX, WAITING_MAX);
/** The queue identity shared by all new passwords, which come from authenticated clients. */
const NEW_PASSWORDS: Requester = { network: 'new passwords', user: '' };

/** Validates a new password's type and length. Throws bad_request. */
export function checkedPassword(password: unknown): string {
  const bytes = typeof password === 'string' ? Buffer.byteLength(password) : 0;
  if (typeof password === 'string' && bytes >= PASSWORD_BYTES_MIN && bytes <= PASSWORD_BYTES_MAX) return password;
  throw new KvorumError('bad_request', `A password has ${PASSWORD_BYTES_MIN} to ${PASSWORD_BYTES_MAX} bytes`);
}

export async function hashPassword(password: string): Promise<PasswordHash> {
  const salt = randomBytes(SALT_BYTES);
  const hash = await passwordQueue.run(NEW_PASSWORDS, () => derive(password, salt, COST));
  return { cost: COST, salt: salt.toString('base64'), hash: hash.toString('base64') };
}

/** A dummy hash checked for unknown users, so that timing does not reveal which users exist. */
const NO_USER: Password = {
  isOfSha256: true,
  cost: COST,
  salt: randomBytes(SALT_BYTES).toString('base64'),
  hash: randomBytes(HASH_BYTES).toString('base64'),
};

/** The input of scrypt; null if the secret does not tell it. */
function inputOf(secret: Secret, isOfSha256: boolean): string | null {
  if ('sha256' in secret) return isOfSha256 ? secret.sha256 : null;
  return isOfSha256 ? createHash('sha256').update(secret.text).digest('hex') : secret.text;
}

/**
 * Hashes and compares the passwords of one request, off the event loop. Each run of scrypt takes a tenth of a second, so the
 * passwords of a user share their salt, and no run is repeated.
 */
export class PasswordHasher {
  readonly #derived = new Map<string, Buffer>();
  /** The new salt of each user. A change that is made again after a conflict then finds its hashes ready. */
  readonly #salts = new Map<string, string>();
  readonly #takesSha256: boolean;
  readonly #run: (task: () => Promise<Buffer>) => Promise<Buffer>;

  /** Without `takesSha256`, an only password is hashed as release 0.10 reads it. `run` queues a run of scrypt. */
  constructor(
    takesSha256: boolean,
    run = (task: () => Promise<Buffer>): Promise<Buffer> => passwordQueue.run(NEW_PASSWORDS, task),
  ) {
    this.#takesSha256 = takesSha256;
    this.#run = run;
  }

  async #derive(input: string, { cost, salt }: Omit<PasswordHash, 'hash'>): Promise<Buffer> {
    const key = `${cost} ${salt} ${input}`;
    const derived = this.#derived.get(key) ?? (await this.#run(() => derive(input, Buffer.from(salt, 'base64'), cost)));
    this.#derived.set(key, derived);
    return derived;
  }

  /** The stored passwords that the secret is. */
  async matching(secret: Secret, stored: readonly Password[]): Promise<readonly Password[]> {
    const found: Password[] = [];
    for (const each of stored) {
      const input = inputOf(secret, each.isOfSha256);
      if (input !== null && timingSafeEqual(await this.#derive(input, each), Buffer.from(each.hash, 'base64')))
        found.push(each);
    }
    return found;
  }

  /** Hashes a new password of a user, who has or had `others`. */
  async hash(user: string, secret: Secret, others: readonly Password[], isOnly: boolean): Promise<Password> {
    const isOfSha256 = this.#takesSha256 || !isOnly || 'sha256' in secret;
    const drawn = this.#salts.get(user) ?? randomBytes(SALT_BYTES).toString('base64');
    this.#salts.set(user, drawn);
    const { cost = COST, salt = drawn } = others.find((each) => each.isOfSha256) ?? {};
    const hash = await this.#derive(inputOf(secret, isOfSha256) ?? '', { cost, salt });
    return { cost, salt, hash: hash.toString('base64'), isOfSha256 };
  }
}

/** The stored password that `text` is, or null. Takes as long for a user without one. Call it from a `passwordQueue` task. */
export async function passwordAmong(text: string, stored: readonly Password[]): Promise<Password | null> {
  const [found = null] = await new PasswordHasher(true, (task) => task()).matching(
    { text },
    stored.length > 0 ? stored : [NO_USER],
  );
  return found;
}

function derive(password: string, salt: Buffer, cost: number): Promise<Buffer> {
  const options = { N: cost, r: BLOCK, p: 1, maxmem: 256 * cost * BLOCK };
  return new Promise((resolve, reject) => {
    scrypt(password, salt, HASH_BYTES, options, (error, hash) => (error === null ? resolve(hash) : reject(error)));
  });
}

const TOKEN = /^kvt_([A-Za-z0-9]{8})_[\w-]{32}$/;
const ID_CHARACTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';

/** Generates a token. `text` is shown once and only its hash is stored; it is random enough for a fast hash. */
export function mintToken(): { readonly id: string; readonly text: string } {
  const id = Array.from(randomBytes(8), (byte) => ID_CHARACTERS.charAt(byte % ID_CHARACTERS.length)).join('');
  return { id, text: `kvt_${id}_${randomBytes(24).toString('base64url')}` };
}

/** Extracts a token's id; null if the text is not a token. */
export function tokenId(text: string): string | null {
  return TOKEN.exec(text)?.[1] ?? null;
}

/** Matches a token within text, even if it is truncated or its separators are percent-encoded. */
const TOKEN_IN_TEXT = /(kvt(?:_|%5f)[a-z0-9]{8}(?:_|%5f))[\w%-]+/gi;

/** The text with the secret part of each token masked. The id stays, as `kvorum token list` shows it too. */
export function withoutTokens(text: string): string {
  return text.replaceAll(TOKEN_IN_TEXT, '$1[redacted]');
}

/** Generates the secret that all replicas share for signing requests. */
export function mintSecret(): string {
  return randomBytes(HASH_BYTES).toString('base64url');
}

export function hashToken(text: string): string {
  return createHash('sha256').update(text).digest('base64');
}

export function sameHash(one: string, other: string): boolean {
  const [first, second] = [Buffer.from(one), Buffer.from(other)];
  return first.length === second.length && timingSafeEqual(first, second);
}
