import { spec } from './spec.js';

/** Errors of the CLI's environment: the operating system, and external Redis or PostgreSQL servers. */
export const TOOL_ERRORS = {
  file_unusable: spec(
    'A file or directory cannot be used',
    400,
    'ERR',
    2,
    'never',
    'Check the path, its kind and its permissions. Temporary files go to the directory that TMPDIR names.',
  ),
  system_failed: spec(
    'The operating system could not do an operation',
    500,
    'ERR',
    1,
    'never',
    'The detail names the operation and the cause, for example a full disk. Any output already written is ' +
      'incomplete.',
  ),
  external_unavailable: spec(
    'The Redis or PostgreSQL server is unavailable',
    503,
    'ERR',
    4,
    'after',
    'Check the address and state of that server. A mirror retries automatically; an import can be repeated.',
  ),
  external_refused: spec(
    'The Redis or PostgreSQL server cannot be used as it was named',
    400,
    'ERR',
    2,
    'never',
    'The detail has the cause. docs/moving-from-redis.md and docs/mirror.md say what import and mirror need from the server.',
  ),
  source_unsupported: spec(
    'The file holds data that Kvorum cannot read',
    400,
    'ERR',
    9,
    'never',
    'Load the file into the server that wrote it, and import from the running server.',
  ),
  source_damaged: spec(
    'The file of Redis is damaged or truncated',
    400,
    'ERR',
    9,
    'never',
    'Save or copy the file again, or import from the running server. redis-check-aof --fix cuts a damaged append-only file.',
  ),
  data_left_out: spec(
    'Some data could not be carried over',
    400,
    'ERR',
    2,
    'never',
    'docs/moving-from-redis.md lists the causes, and what to do about each.',
  ),
  follow_stopped: spec(
    'The import cannot keep the cluster equal to Redis',
    409,
    'ERR',
    2,
    'never',
    'docs/moving-from-redis.md says how to continue, start over or finish.',
  ),
  mirror_target_changed: spec(
    'The target of a mirror does not hold what the mirror wrote',
    409,
    'ERR',
    6,
    'after',
    'The target was emptied, dropped, restored or edited. The mirror recopies all keys automatically.',
  ),
} as const;
