import type { ErrorSpec } from './spec.js';

/**
 * Failures of the machine that leave the data intact (src/storage/machine-failure.ts). Clients get only `disk_full` and `data_dir_gone`; the others are
 * reasons why a replica stopped or did not start.
 */
export const STORAGE_ERRORS = {
  disk_full: {
    title: 'The disk is full',
    http: 503,
    resp: 'MISCONF',
    exit: 5,
    retry: 'after',
    help:
      'Free space on the disk of the data directory. A refused write had no effect. Reads continue, and writes ' +
      'resume once there is space. If the detail says that deletes go on, deleting keys frees space too.',
  },
  keyspace_full: {
    title: 'The keyspace exceeds its bound, and has no key to evict',
    http: 409,
    resp: 'OOM',
    exit: 6,
    retry: 'never',
    help: 'Delete keys, or raise the bound with `kvorum keyspace alter` (docs/cache.md). A refused write had no effect.',
  },
  data_dir_gone: {
    title: 'The data directory was removed',
    http: 503,
    resp: 'MISCONF',
    exit: 5,
    retry: 'elsewhere',
    help:
      'The replica refuses writes, which could not be made durable, and still serves reads. Move the directory ' +
      'back; or save the data with `kvorum scan`, stop the replica and replace it.',
  },
  too_many_open_files: {
    title: 'The process has too many open files',
    http: 503,
    resp: 'ERR',
    exit: 5,
    retry: 'after',
    help: 'Raise the limit (`ulimit -n`, `LimitNOFILE=` of systemd), or lower api.connectionsMax.',
  },
  out_of_memory: {
    title: 'The machine has no memory for the replica',
    http: 503,
    resp: 'ERR',
    exit: 5,
    retry: 'after',
    help: 'The memory or the address space (`ulimit -v`) of the process is used up; docs/service.md says how much a replica needs.',
  },
  data_dir_not_writable: {
    title: 'The data directory cannot be written',
    http: 500,
    resp: 'ERR',
    exit: 1,
    retry: 'never',
    help:
      'The process needs write permission on the directory, and a writable file system. Fix these, or choose ' +
      'another --data-dir.',
  },
} satisfies Record<string, ErrorSpec>;
