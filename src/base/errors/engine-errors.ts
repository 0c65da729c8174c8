import type { ErrorSpec } from './spec.js';

/** Errors for operations that an engine does not support, or cannot perform with the reachable replicas. */
export const ENGINE_ERRORS = {
  unsupported_by_engine: {
    title: 'The engine of the keyspace does not support this operation',
    http: 409,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help: 'The detail gives the reason, and the keyspaces that support it.',
  },
  crosses_partitions: {
    title: 'The keys of this operation are in different partitions',
    http: 409,
    resp: 'CROSSSLOT',
    exit: 2,
    retry: 'never',
    help:
      'Conditional and atomic operations are limited to one partition. Give the keys a common {tag}, or send one ' +
      'request per key.',
  },
  split_cancelled: {
    title: 'The split was cancelled',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: 'The keyspace keeps its partitions and data, and accepts writes. Split it again when all replicas are up.',
  },
  split_not_cancelled: {
    title: 'The split cannot be cancelled',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: 'The detail gives the reason. A finished split cannot be undone; `kvorum doctor` shows splits in progress.',
  },
  session_token_invalid: {
    title: 'The session token is not valid in this cluster',
    http: 400,
    resp: 'ERR',
    exit: 2,
    retry: 'never',
    help: 'Send the value of X-Kvorum-Session or causal-metadata unchanged, or send none to begin a new session.',
  },
  dependencies_not_satisfied: {
    title: 'Causal dependencies not satisfied; try again later',
    http: 503,
    resp: 'TRYAGAIN',
    exit: 5,
    retry: 'after',
    help:
      'This replica lacks writes that the session has seen; the field `missing` lists them. The request had no ' +
      'effect: retry here or on another replica.',
  },
  causal_history_lost: {
    title: 'Writes that the session has seen no longer exist',
    http: 410,
    resp: 'ERR',
    exit: 1,
    retry: 'never',
    help: 'No remaining replica holds these writes. Drop the token and read again.',
  },
  compacted: {
    title: 'The requested revision has been compacted',
    http: 410,
    resp: 'ERR',
    exit: 1,
    retry: 'elsewhere',
    help: 'Another replica may retain older changes. Otherwise read the current state and watch from its revision.',
  },
  watch_ended: {
    title: 'The watch was ended',
    http: 503,
    resp: 'TRYAGAIN',
    exit: 5,
    retry: 'safe',
    help: 'Resume the watch from the last event id; no change is missed. The detail gives the reason.',
  },
  not_enough_replicas: {
    title: 'Too few members are alive for this consistency',
    http: 503,
    resp: 'NOREPLICAS',
    exit: 5,
    retry: 'after',
    help:
      'Nothing was written. Restore members, or use a lower consistency level. If followers of a semisync ' +
      'keyspace are permanently lost, `kvorum leader transfer --force --write-quorum <n>` lowers its write ' +
      'quorum.',
  },
  not_enough_promises: {
    title: 'Too few members have promised to follow the new leader',
    http: 503,
    resp: 'NOREPLICAS',
    exit: 5,
    retry: 'after',
    help:
      'A promotion with so few promises might lose acknowledged writes. Restore members, or force the promotion ' +
      'and accept the loss.',
  },
  diverged: {
    title: 'This replica has applied writes that the other members do not have',
    http: 409,
    resp: 'ERR',
    exit: 5,
    retry: 'elsewhere',
    help: 'A forced promotion discarded these writes. The replica needs a full sync from the leader before it can lead.',
  },
  unconfirmed: {
    title: 'The leader could not confirm that it still leads',
    http: 503,
    resp: 'TRYAGAIN',
    exit: 5,
    retry: 'after',
    help:
      'Too few followers responded in time. Read with consistency `leader` if a possibly stale result is ' +
      'acceptable.',
  },
  lost_writes_not_found: {
    title: 'There is no such file of lost writes',
    http: 404,
    resp: 'ERR',
    exit: 7,
    retry: 'never',
    help: 'Files are listed at /admin/failovers of the replica that discarded the writes.',
  },
  too_stale: {
    title: 'This replica is further behind than the read allows',
    http: 503,
    resp: 'TRYAGAIN',
    exit: 5,
    retry: 'elsewhere',
    help: 'Ask the leader, or allow more staleness.',
  },
  clock_exhausted: {
    title: 'The Lamport clock is exhausted',
    http: 507,
    resp: 'ERR',
    exit: 1,
    retry: 'never',
    help: 'A member accepted a counter that is far too high. Export the keyspace and import it into a new one.',
  },
} satisfies Record<string, ErrorSpec>;
