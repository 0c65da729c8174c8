import { Buffer } from 'node:buffer';
import { createHmac, timingSafeEqual } from 'node:crypto';
import { assert, assertDefined } from '../../../base/assert.js';
import type { Dot } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import {
  HAS_COUNTER,
  HAS_EPOCH,
  HAS_REVISION,
  isLabel,
  readEntries,
  TOKEN_MAC_BYTES,
  TOKEN_VERSION,
} from '../../../base/session-format.js';
import type { Seen } from '../../router.js';
import type { Session, SessionKey, SessionTokenOptions, SessionTokens } from '../../session-tokens.js';

/** Maximum length of a token, in characters: proxies limit all headers together to 8 KiB. */
export const TOKEN_CHARACTERS_MAX = 4096;
/** Maximum number of keyspaces and origins in one token, combined (rule D3). */
export const TOKEN_ENTRIES_MAX = 64;

/** The usual form of a writer id, which is stored as eight bytes; any other is stored as text. */
const SHORT_WRITER_ID = /^[0-9a-f]{16}$/;
const BASE64URL = /^[A-Za-z0-9_-]+$/;

/** Signs and verifies tokens, as base64url. src/base/session-format.ts describes their contents. */
export function createSessionTokens(options: SessionTokenOptions): SessionTokens {
  return new SignedTokens(options);
}

class SignedTokens implements SessionTokens {
  readonly #options: SessionTokenOptions;
  readonly #keys = new Map<number, Buffer>();
  readonly #signing: SessionKey;

  constructor(options: SessionTokenOptions) {
    this.#options = options;
    this.#signing = assertDefined(options.keys[0], 'tokens are signed with a key');
    for (const { id, secret } of options.keys) {
      assert(Number.isInteger(id) && id >= 0 && id <= 255, 'the id of a key is a byte');
      assert(secret.length >= 16, 'a key has 128 bits or more');
      // Derive a key per cluster, so that tokens of another cluster with the same secret do not verify.
      this.#keys.set(id, createHmac('sha256', secret).update(`kvorum session 1 ${options.cluster}`).digest());
    }
    assert(this.#keys.size === options.keys.length, 'ids of keys are unique');
  }

  decode(token: string): Session {
    if (token.length > TOKEN_CHARACTERS_MAX) throw invalid('the token is too long');
    if (!BASE64URL.test(token)) throw invalid('the token is not base64url');
    const bytes = Buffer.from(token, 'base64url');
    if (bytes.length < 2 + TOKEN_MAC_BYTES || bytes.toString('base64url') !== token)
      throw invalid('the token is truncated');
    const body = bytes.subarray(0, -TOKEN_MAC_BYTES);
    const key = this.#keys.get(body[1] ?? 0);
    // Verify the MAC first, so that a forged token is never parsed.
    if (
      body[0] !== TOKEN_VERSION ||
      key === undefined ||
      !timingSafeEqual(sign(key, body), bytes.subarray(-TOKEN_MAC_BYTES))
    ) {
      throw invalid('the token was not issued by this cluster');
    }
    const session = readEntries(body);
    if (session === null) throw invalid('the token was issued by another version');
    return session;
  }

  encode(session: Session): string {
    const token = this.#encode(session) ?? this.#encode(this.#pruned(session));
    if (token !== null) return token;
    const detail = `The session spans more than ${TOKEN_ENTRIES_MAX} keyspaces and origins: begin another one`;
    throw new KvorumError('session_token_invalid', detail);
  }

  #encode(session: Session): string | null {
    if (entriesOf(session) > TOKEN_ENTRIES_MAX) return null;
    const key = assertDefined(this.#keys.get(this.#signing.id), 'the signing key is known');
    const body = writeSession(session, this.#signing.id);
    const token = Buffer.concat([body, sign(key, body)]).toString('base64url');
    return token.length <= TOKEN_CHARACTERS_MAX ? token : null;
  }

  #pruned(session: Session): Session {
    const options = this.#options;
    if (options.isFullyReplicated === undefined) return session;
    const pruned = new Map<string, Seen>();
    for (const [keyspace, seen] of session) {
      const dots = (seen.dots ?? []).filter((dot) => options.isFullyReplicated?.(keyspace, dot) !== true);
      if (dots.length > 0 || seen.revision !== undefined || isLabel(keyspace)) pruned.set(keyspace, { ...seen, dots });
    }
    return pruned;
  }
}

function invalid(why: string): KvorumError {
  return new KvorumError('session_token_invalid', `The session token is not valid: ${why}`);
}

function sign(key: Buffer, body: Uint8Array): Buffer {
  // Digest to a string: a Buffer digest allocates its own memory, which adds half of the HMAC's cost.
  return Buffer.from(createHmac('sha256', key).update(body).digest('binary').slice(0, TOKEN_MAC_BYTES), 'binary');
}

function entriesOf(session: Session): number {
  let entries = 0;
  for (const [name, { dots }] of session) entries += isLabel(name) ? 0 : Math.max(1, dots?.length ?? 0);
  return entries;
}

function writeSession(session: Session, keyId: number): Buffer {
  const out: number[] = [TOKEN_VERSION, keyId];
  number(out, session.size);
  for (const [keyspace, seen] of session) {
    const { counter, dots = [], epoch, revision: seenRevision } = seen;
    text(out, keyspace);
    number(out, flagsOf(seen));
    if (seenRevision !== undefined) number(out, seenRevision);
    if (counter !== undefined) number(out, counter);
    if (epoch !== undefined) number(out, epoch);
    number(out, dots.length);
    for (const dot of dots) writeDot(out, dot);
  }
  return Buffer.from(out);
}

function flagsOf({ counter, epoch, revision: seenRevision }: Seen): number {
  const first = seenRevision === undefined ? 0 : HAS_REVISION;
  return first | (counter === undefined ? 0 : HAS_COUNTER) | (epoch === undefined ? 0 : HAS_EPOCH);
}

function writeDot(out: number[], { origin, seq }: Dot): void {
  const at = origin.lastIndexOf('~');
  const writerId = origin.slice(at + 1);
  text(out, origin.slice(0, at));
  if (SHORT_WRITER_ID.test(writerId)) {
    number(out, 0);
    out.push(...Buffer.from(writerId, 'hex'));
  } else {
    text(out, writerId); // Never empty, so length 0 can mark the short form.
  }
  number(out, seq);
}

function number(out: number[], value: number): void {
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) out.push((rest % 0x80) | 0x80);
  out.push(rest);
}

function text(out: number[], value: string): void {
  const bytes = Buffer.from(value);
  number(out, bytes.length);
  out.push(...bytes);
}
