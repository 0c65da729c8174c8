import type { ErrorSpec } from './spec.js';

/** Errors about leadership, timeouts and membership. */
export const CLUSTER_ERRORS = {
  not_leader: {
    title: 'This replica is not the leader',
    http: 503,
    resp: 'NOTLEADER',
    exit: 5,
    retry: 'elsewhere',
    help: 'The detail names the leader when it is known.',
  },
  no_leader: {
    title: 'There is no leader at the moment',
    http: 503,
    resp: 'CLUSTERDOWN',
    exit: 5,
    retry: 'after',
    help: 'An election takes a few hundred milliseconds and needs a majority of the replicas.',
  },
  busy: {
    title: 'The replica has too much work in progress',
    http: 503,
    resp: 'BUSY',
    exit: 5,
    retry: 'after',
    help: 'The request had no effect. Back off and retry.',
  },
  draining: {
    title: 'The replica is shutting down',
    http: 503,
    resp: 'LOADING',
    exit: 5,
    retry: 'elsewhere',
    help: 'The request had no effect. Use another replica.',
  },
  starting: {
    title: 'The replica is starting',
    http: 503,
    resp: 'LOADING',
    exit: 5,
    retry: 'after',
    help: 'The replica is replaying its write-ahead log; /readyz?verbose shows when it is ready.',
  },
  read_timeout: {
    title: 'The read could not be confirmed in time',
    http: 503,
    resp: 'CLUSTERDOWN',
    exit: 5,
    retry: 'after',
    help: 'No majority confirmed the leader in time; the read had no effect.',
  },
  lost_leadership: {
    title: 'The write was replaced by another leader before it was committed',
    http: 503,
    resp: 'TRYAGAIN',
    exit: 5,
    retry: 'safe',
    help: 'The write certainly did not take effect, and can be retried.',
  },
  outcome_unknown: {
    title: 'The write may or may not have taken effect',
    http: 504,
    resp: 'UNKNOWN',
    exit: 8,
    retry: 'outcome-unknown',
    help: 'Retry with the same client_id and seq, or read back.',
  },
  transfer_failed: {
    title: 'Leadership was not handed over',
    http: 503,
    resp: 'ERR',
    exit: 5,
    retry: 'after',
    help: 'The target did not catch up or did not answer within an election timeout.',
  },
  unknown_replica: {
    title: 'There is no such replica',
    http: 404,
    resp: 'ERR',
    exit: 7,
    retry: 'never',
    help: 'Replicas are listed at /status.',
  },
  // Errors of membership changes.
  change_pending: {
    title: 'A change of membership is still under way',
    http: 503,
    resp: 'TRYAGAIN',
    exit: 5,
    retry: 'after',
    help:
      'Membership changes run one at a time, and a new leader must first commit an entry of its term. The ' +
      'request had no effect; retry it.',
  },
  unknown_member: {
    title: 'There is no such member',
    http: 404,
    resp: 'ERR',
    exit: 7,
    retry: 'never',
    help: 'Members are listed at /admin/members.',
  },
  already_member: {
    title: 'The replica is a member already',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: 'Ids and addresses are unique among members. Repeating a request with the same addresses is not an error.',
  },
  id_removed: {
    title: 'A replica of this id was removed',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: 'Ids are never reused. Start the new replica with an empty data directory and a new id.',
  },
  not_caught_up: {
    title: 'The learner has not caught up',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'after',
    help:
      'A lagging voter would delay every write. Check that the learner is running and connected, then retry, or ' +
      'let the request wait for it.',
  },
  would_lose_quorum: {
    title: 'Too few voters would be reachable',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'after',
    help:
      'The change would leave the group without a quorum. Restore the unreachable replicas, or remove the dead ' +
      'ones first.',
  },
  last_voter: {
    title: 'The last voter cannot be removed',
    http: 409,
    resp: 'ERR',
    exit: 6,
    retry: 'never',
    help: 'Add and promote another replica first; to end a cluster, stop it.',
  },
  not_member: {
    title: 'This replica is not a member of the keyspace',
    http: 503,
    resp: 'CLUSTERDOWN',
    exit: 5,
    retry: 'elsewhere',
    help: 'The replica was removed or has not been added yet; the detail says which. Use another replica.',
  },
  history_lost: {
    title: 'Committed writes of this replica are missing in the rest of the cluster',
    http: 503,
    resp: 'CLUSTERDOWN',
    exit: 5,
    retry: 'elsewhere',
    help:
      'Another replica lost acknowledged writes because its data directory was replaced by an older copy, so ' +
      'this replica stops. Keep a copy of its data directory, which holds the lost writes (`kvorum wal dump` ' +
      'shows them), then remove this replica and add a new one.',
  },
} satisfies Record<string, ErrorSpec>;
