import { isKvorumError, KvorumError } from '../../../base/errors/error.js';

/** The members of the errors that the S3 client throws. */
interface ClientError {
  readonly name?: string;
  readonly message?: string;
  readonly code?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
  /** Set if the answer could not be parsed. */
  readonly $responseBodyText?: string;
}

const SERVER_TEXT_CHARS_MAX = 300;
/** Errors that pass, although their status is 400 or 409. */
const TRANSIENT_NAMES: ReadonlySet<string> = new Set(['RequestTimeout', 'OperationAborted', 'TimeoutError']);
const NETWORK_CODE = /^(?:E[A-Z]+|EAI_AGAIN|ERR_STREAM_PREMATURE_CLOSE)$/;

export function nameOf(error: unknown): string {
  return (error as ClientError).name ?? '';
}

/** The HTTP status of the answer that caused the error; 0 if there was none. */
export function statusOf(error: unknown): number {
  return (error as ClientError).$metadata?.httpStatusCode ?? 0;
}

export function isTransient(error: unknown): boolean {
  const status = statusOf(error);
  if (status === 408 || status === 429 || (status >= 500 && status !== 501)) return true;
  return TRANSIENT_NAMES.has(nameOf(error)) || NETWORK_CODE.test((error as ClientError).code ?? '');
}

/**
 * Translates an error of the client. The result has no `cause`, and masks `secrets`, because servers echo the headers of a
 * request that they refuse.
 */
export function s3Failure(what: string, error: unknown, secrets: readonly string[]): KvorumError {
  let reason = reasonOf(error);
  for (const secret of secrets) reason = reason.replaceAll(secret, '***').replaceAll(encodeURIComponent(secret), '***');
  reason = reason.replaceAll(/[\p{Cc}\p{Cf}]+/gu, ' ').slice(0, SERVER_TEXT_CHARS_MAX);
  return new KvorumError(isTransient(error) ? 'external_unavailable' : 'external_refused', `${what}: ${reason}`);
}

function reasonOf(error: unknown): string {
  const { $responseBodyText, code = '', message = '', name = '' } = error as ClientError;
  const status = statusOf(error);
  if (name === 'TimeoutError' && code === '') return 'the server did not answer in time';
  if (status === 0) return message === '' ? code : message;
  if ($responseBodyText !== undefined || /^(?:Unknown|Error$)/.test(name)) return `HTTP ${status}, and no answer of S3`;
  return `${/^Unknown(?:Error)?$|^$/.test(message) ? '' : `${message} `}(${name}, HTTP ${status})`;
}

/** Replaces the error of a source of credentials, whose message may quote a `credential_process` or its output. */
export function credentialsFailure(error: unknown): Error {
  if (isKvorumError(error)) return error; // It is about the proxy to STS.
  const { code, name } = error as ClientError;
  const remedy = 'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check the profile or role';
  const message = `no credentials were found (${code ?? name}): ${remedy}`;
  return Object.assign(new Error(message), isTransient(error) ? { code: 'EAGAIN' } : {});
}
