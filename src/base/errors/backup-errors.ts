import type { ErrorSpec } from './spec.js';

/** Errors of backup and restore. */
export const BACKUP_ERRORS = {
  archive_damaged: {
    title: 'An object of the archive is damaged or missing',
    http: 400,
    resp: 'ERR',
    exit: 9,
    retry: 'never',
    help: 'Put the objects back, or restore a time that `kvorum archive verify` still lists.',
  },
  archive_of_other_cluster: {
    title: 'The target holds the archive of another cluster',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: 'Give each cluster its own directory or prefix, also one that was restored, cloned or recovered.',
  },
  time_not_archived: {
    title: 'The archive cannot restore this time',
    http: 400,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: '`kvorum archive show` lists the restorable times. A gap may not affect the keyspace that --keyspace selects.',
  },
  backup_damaged: {
    title: 'The backup is damaged or incomplete',
    http: 400,
    resp: 'ERR',
    exit: 9,
    retry: 'never',
    help:
      'Nothing is restored from a damaged file. Use another copy or an earlier backup; `kvorum restore --verify` ' +
      'checks a file.',
  },
  backup_not_continued: {
    title: 'The backups do not form a chain',
    http: 400,
    resp: 'ERR',
    exit: 9,
    retry: 'never',
    help:
      'List the full backup first, then its incremental backups in order, without gaps. If an earlier backup ' +
      'cannot be continued, take a full one.',
  },
  collection_incomplete: {
    title: 'A collection that was copied in chunks has lost the earlier ones',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help:
      'A pause of 4 minutes, a flush or a forced promotion has discarded them. The destination key is unchanged: ' +
      'repeat the restore, import, MOVE or COPY.',
  },
  kept_keys_differ: {
    title: 'The restore keeps keys that differ from their saved state',
    http: 409,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help:
      'The listed keys lack their saved content, such as the old jobs of a queue. `kvorum export` shows it, and ' +
      '--overwrite with --prefix puts it back in place of the newer writes.',
  },
  keyspace_not_empty: {
    title: 'The keyspace holds keys already',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: '--missing writes only absent keys, and --into restores into another keyspace. --overwrite also reverts newer writes.',
  },
} satisfies Record<string, ErrorSpec>;
