import type { ErrorSpec } from './spec.js';

/** Errors of the CLI's environment: the operating system, and external Redis, PostgreSQL or S3 servers. */
export const TOOL_ERRORS = {
  file_unusable: {
    title: 'A file or directory cannot be used',
    http: 400,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help: 'Check the path, its kind and its permissions. Temporary files go to the directory that TMPDIR names.',
  },
  system_failed: {
    title: 'The operating system could not do an operation',
    http: 500,
    resp: 'ERR',
    exit: 1,
    retry: 'never',
    help:
      'The detail names the operation and the cause, for example a full disk. Any output already written is ' +
      'incomplete.',
  },
  external_unavailable: {
    title: 'The Redis, PostgreSQL or S3 server is unavailable',
    http: 503,
    resp: 'ERR',
    exit: 4,
    retry: 'after',
    help: 'Check the address and state of that server. A mirror retries automatically; an import can be repeated.',
  },
  external_refused: {
    title: 'The Redis, PostgreSQL or S3 server cannot be used as it was named',
    http: 400,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help: 'The detail has the cause. docs/moving-from-redis.md, docs/mirror.md and docs/backup.md say what the commands need from the server.',
  },
  source_unsupported: {
    title: 'The file holds data that Kvorum cannot read',
    http: 400,
    resp: 'ERR',
    exit: 9,
    retry: 'never',
    help: 'Load the file into the server that wrote it, and import from the running server.',
  },
  source_damaged: {
    title: 'The file of Redis is damaged or truncated',
    http: 400,
    resp: 'ERR',
    exit: 9,
    retry: 'never',
    help: 'Save or copy the file again, or import from the running server. redis-check-aof --fix cuts a damaged append-only file.',
  },
  data_left_out: {
    title: 'Some data could not be carried over',
    http: 400,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help: 'The lines that begin with "left out:" name the data and the cause. All else was copied.',
  },
  follow_stopped: {
    title: 'The import cannot keep the cluster equal to Redis',
    http: 409,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help: 'docs/moving-from-redis.md says how to continue, start over or finish.',
  },
  mirror_target_changed: {
    title: 'The target of a mirror does not hold what the mirror wrote',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'after',
    help: 'The target was emptied, dropped, restored or edited. The mirror recopies all keys automatically.',
  },
} satisfies Record<string, ErrorSpec>;
