/**
 * `retry` is what a client should do: `safe` nothing happened, the same request may be sent again at once; `after`
 * nothing happened, wait and try again; `elsewhere` another replica can answer; `outcome-unknown` it may or may not
 * have taken effect, retry only with the same (client_id, seq); `never` the request itself must change.
 */
export type RetryHint = 'safe' | 'after' | 'elsewhere' | 'outcome-unknown' | 'never';

export interface ErrorSpec {
  /** A summary without a full stop, identical for every occurrence of the error. */
  readonly title: string;
  /** The HTTP status of the error response. */
  readonly http: number;
  /** First word of the Redis error reply, without `-`. */
  readonly resp: string;
  /** Exit code of the command line. */
  readonly exit: number;
  readonly retry: RetryHint;
  /** Explanation and remedy, for docs/errors.md. */
  readonly help: string;
}
