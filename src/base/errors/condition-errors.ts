import type { ErrorSpec } from './spec.js';

/** Errors about failed conditions, locks and client sessions. */
export const CONDITION_ERRORS = {
  key_not_found: {
    title: 'Key does not exist',
    http: 404,
    resp: 'ERR',
    exit: 7,
    retry: 'never',
    help: 'The key is absent at the revision that was read.',
  },
  key_exists: {
    title: 'Key exists already',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: 'Create only succeeds on an absent key.',
  },
  cas_mismatch: {
    title: 'The current value is not the expected one',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: 'The response carries the current value.',
  },
  precondition_failed: {
    title: 'The precondition does not hold',
    http: 412,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: 'The response carries the current ETag.',
  },
  wrong_type: {
    title: 'The key holds another type',
    http: 409,
    resp: 'WRONGTYPE',
    exit: 6,
    retry: 'never',
    help:
      'A hash, list, set, sorted set or stream has no value: read it with `GET /kv/{key}/elements`, and change it ' +
      'with `POST /commands`. A put or delete replaces a key of any type.',
  },
  command_failed: {
    title: 'The command replied with an error',
    http: 400,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help: 'The detail is the error line of the Redis command, which has changed nothing.',
  },
  not_an_integer: {
    title: 'value is not an integer or out of range',
    http: 400,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help: 'INCR and related commands need a 64-bit decimal integer.',
  },
  integer_overflow: {
    title: 'increment or decrement would overflow',
    http: 400,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help: 'The result must fit a signed 64-bit integer.',
  },
  value_would_be_too_large: {
    title: 'The resulting value would be too long',
    http: 413,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help: 'APPEND may not grow a value beyond limits.valueBytes.',
  },
  // Locks of the client library.
  lock_timeout: {
    title: 'The lock was not acquired in time',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'after',
    help:
      'Another client holds the lock, or the cluster did not respond in time; the message says which. Wait ' +
      'longer, or retry.',
  },
  lock_lost: {
    title: 'The lock may belong to another client',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help:
      'The lock was not renewed in time, its key was deleted, or the client was closed. Stop the work that it protects; ' +
      'writes with its fencing token may be refused.',
  },
  // Client sessions.
  stale_seq: {
    title: 'The sequence number is older than the last one',
    http: 409,
    resp: 'STALESEQ',
    exit: 6,
    retry: 'never',
    help: 'Only the last result of a client is kept; use increasing sequence numbers.',
  },
  session_evicted: {
    title: 'The client session was evicted',
    http: 409,
    resp: 'SESSIONEVICTED',
    exit: 6,
    retry: 'never',
    help: 'The outcome of earlier requests is no longer known. Read back, then continue with a new client_id.',
  },
  session_conflict: {
    title: 'The sequence number was used for another request',
    http: 409,
    resp: 'SESSIONCONFLICT',
    exit: 6,
    retry: 'never',
    help: 'Two processes share a client_id, or a sequence number was used twice.',
  },
  session_rewound: {
    title: 'The request has run before a rewind of its keys',
    http: 409,
    resp: 'SESSIONREWOUND',
    exit: 6,
    retry: 'never',
    help: 'The repetition had no effect, and the rewind may have taken back the first run. Read back, and if the write is missing, send it with a higher seq.',
  },
} satisfies Record<string, ErrorSpec>;
