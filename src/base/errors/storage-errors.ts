import { spec } from './spec.js';

/**
 * Failures of the machine that leave the data intact (src/storage/machine-failure.ts). Clients get only `disk_full` and `data_dir_gone`; the others are
 * reasons why a replica stopped or did not start.
 */
export const STORAGE_ERRORS = {
  disk_full: spec(
    'The disk is full',
    503,
    'MISCONF',
    5,
    'after',
    'Free space on the disk of the data directory. A refused write had no effect. Reads continue, and writes ' +
      'resume once there is space. If the detail says that deletes go on, deleting keys frees space too.',
  ),
  keyspace_full: spec(
    'The keyspace exceeds its bound, and has no key to evict',
    409,
    'OOM',
    6,
    'never',
    'Delete keys, or raise the bound (docs/cache.md). A refused write had no effect.',
  ),
  data_dir_gone: spec(
    'The data directory was removed',
    503,
    'MISCONF',
    5,
    'elsewhere',
    'The replica refuses writes, which could not be made durable, and still serves reads. Move the directory ' +
      'back; or save the data with `kvorum scan`, stop the replica and replace it.',
  ),
  too_many_open_files: spec(
    'The process has too many open files',
    503,
    'ERR',
    5,
    'after',
    'Raise the limit (`ulimit -n`, `LimitNOFILE=` of systemd), or lower api.connectionsMax.',
  ),
  out_of_memory: spec(
    'The machine has no memory for the replica',
    503,
    'ERR',
    5,
    'after',
    'The memory or the address space (`ulimit -v`) of the process is used up; docs/service.md says how much a replica needs.',
  ),
  data_dir_not_writable: spec(
    'The data directory cannot be written',
    500,
    'ERR',
    1,
    'never',
    'The process needs write permission on the directory, and a writable file system. Fix these, or choose ' +
      'another --data-dir.',
  ),
} as const;
