import { createHash, randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { KvorumError } from '../base/errors/error.js';
import { FairQueue, type Requester } from './fair-queue.js';

/** A password as it is kept: it cannot be computed from this. */
export interface PasswordHash {
  /** Of scrypt, the cost: a power of two. */
  readonly cost: number;
  /** Both in base64. */
  readonly salt: string;
  readonly hash: string;
}

/** 32 MiB and about a tenth of a second for each guess. */
const COST = 2 ** 15;
const BLOCK = 8;
const SALT_BYTES = 16;
const HASH_BYTES = 32;
/** At the same time: they run on the threads that write to the disk as well. */
const RUNNING_MAX = 2;
/** That wait for their turn; further ones are refused. */
const WAITING_MAX = 64;
const PASSWORD_BYTES_MIN = 8;
const PASSWORD_BYTES_MAX = 512;

/** Every use of scrypt waits for its turn here. */
export const passwordQueue = new FairQueue(RUNNING_MAX, WAITING_MAX);
/** New passwords come from clients that have logged in: they share one place in the round. */
const NEW_PASSWORDS: Requester = { network: 'new passwords', user: '' };

/** Throws bad_request for one that is too easily guessed. */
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

/** What is compared where there is no such user: the answer takes as long as for one that there is. */
const NO_USER: PasswordHash = {
  cost: COST,
  salt: randomBytes(SALT_BYTES).toString('base64'),
  hash: randomBytes(HASH_BYTES).toString('base64'),
};

/** Takes a tenth of a second, beside the event loop. To be called from a task of `passwordQueue`. */
export async function isPassword(password: string, kept: PasswordHash | null): Promise<boolean> {
  const { cost, hash, salt } = kept ?? NO_USER;
  const found = await derive(password, Buffer.from(salt, 'base64'), cost);
  return timingSafeEqual(found, Buffer.from(hash, 'base64')) && kept !== null;
}

function derive(password: string, salt: Buffer, cost: number): Promise<Buffer> {
  const options = { N: cost, r: BLOCK, p: 1, maxmem: 256 * cost * BLOCK };
  return new Promise((resolve, reject) => {
    scrypt(password, salt, HASH_BYTES, options, (error, hash) => (error === null ? resolve(hash) : reject(error)));
  });
}

const TOKEN = /^kvt_([A-Za-z0-9]{8})_[\w-]{32}$/;
const ID_CHARACTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';

/** `text` is shown once, and only its hash is kept: it is random enough for a hash that is quick to compute. */
export function mintToken(): { readonly id: string; readonly text: string } {
  const id = Array.from(randomBytes(8), (byte) => ID_CHARACTERS.charAt(byte % ID_CHARACTERS.length)).join('');
  return { id, text: `kvt_${id}_${randomBytes(24).toString('base64url')}` };
}

/** The id in a token; null: it is none. */
export function tokenId(text: string): string | null {
  return TOKEN.exec(text)?.[1] ?? null;
}

/** Also matches a token that was cut short, or whose separators are percent-encoded. */
const TOKEN_IN_TEXT = /(kvt(?:_|%5f)[a-z0-9]{8}(?:_|%5f))[\w%-]+/gi;

/** The text with the secret part of each token masked. The id stays, as `kvorum token list` shows it too. */
export function withoutTokens(text: string): string {
  return text.replaceAll(TOKEN_IN_TEXT, '$1[redacted]');
}

/** Of all replicas together. */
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
