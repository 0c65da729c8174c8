import { KvorumError } from '../../base/errors/error.js';

/** How long Redis or PostgreSQL may stay silent before the connection counts as broken; `--timeout` replaces it. */
export const SILENCE_MS = 10_000;

export const REDIS_SCHEME = /^rediss?:\/\//i;
export const POSTGRES_SCHEME = /^postgres(?:ql)?:\/\//i;

/** The error for a malformed address. It quotes none of the address, any part of which may be the password. */
export function malformedAddress(form: string): KvorumError {
  const hint = 'In a user or password, percent-encode / ? # % @ as %2F %3F %23 %25 %40';
  return new KvorumError('usage', `The address is not of the form ${form}. ${hint}`);
}

/**
 * Whether an `@` follows the host, outside the value of a parameter. A password with a bare `/`, `?` or `#` causes that, and a URL parser
 * would take a part of the password for the host.
 */
export function hasSplitPassword(url: string): boolean {
  const afterHost = url.replace(/^[^:]*:\/\/[^/?#]*/, '');
  return afterHost.replace(/[?&][a-z_]+=[^&#]*/gi, '').includes('@');
}
