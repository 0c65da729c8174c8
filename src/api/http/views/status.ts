import { systemClock } from '../../../base/clock.js';
import { allOk } from '../../../observe/health.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { statusOf } from '../../../replica/routing/keyspace-admin.js';
import { VERSION } from '../../../version.js';
import { absencesDocument } from './absences.js';
import { ENGINE_VIEWS, partitionedStatus } from './engines.js';
import { shortageOf } from './semisync.js';
import { quorumRemedy } from '../../../replica/groups/semisync/refusals.js';
import type { BoundView } from '../../../base/eviction.js';
import type { KeyspaceView } from '../../../client/status.js';
import { archiveViews } from '../../archive-status.js';

/** Builds the /status document: this replica, its keyspaces, the topology and its peer links. */
export function statusDocument(router: Router): Record<string, unknown> {
  const checks = router.readiness();
  const level = router.featureLevel;
  return {
    id: router.self,
    cluster: router.cluster,
    region: router.region,
    version: VERSION,
    uptime_ms: Math.round(router.uptimeMs()),
    ready: allOk(checks),
    not_ready: checks.filter(({ ok }) => !ok).map(({ detail, name }) => ({ name, detail })),
    draining: router.draining,
    warnings: router.warnings,
    archives: archiveViews(router),
    time_ms: systemClock.wallMs(),
    cluster_time_ms: router.nowMs(),
    feature_level:
      level === undefined ? null : { current: level.current, supported: level.supported, waits_for: level.waitsFor },
    keyspaces: router.keyspaces.map((keyspace) => ({
      ...(keyspace.partitions === undefined
        ? ENGINE_VIEWS[keyspace.engine].status(keyspace, router.self)
        : partitionedStatus(keyspace, keyspace.partitions)),
      feature_level: statusOf(keyspace).featureLevel,
      ...evictionOf(router, keyspace.name),
    })),
    splits: (router.system?.splits ?? []).map(({ holdsWrites, keyspace, mayCancel, waitsFor }) => ({
      keyspace,
      holds_writes: holdsWrites,
      waits_for: waitsFor,
      may_cancel: mayCancel,
    })),
    ...absencesDocument(router),
    without_write_quorum: router.keyspaces.flatMap((keyspace) => withoutWriteQuorum(router, keyspace)),
    replicas: router.replicas.map(({ id, region, peer, http, redis }) => ({ id, region, peer, http, redis })),
    links: router.links().map((link) => ({
      peer: link.peer,
      address: link.address,
      connected: link.connected,
      encrypted: link.encrypted === true,
      queued_bytes: link.queuedBytes,
      sent_frames: link.sentFrames,
      sent_bytes: link.sentBytes,
      received_frames: link.receivedFrames,
      received_bytes: link.receivedBytes,
      reconnects: link.reconnects,
      closed_by: link.closedBy,
      last_error: link.lastError,
    })),
  };
}

function withoutWriteQuorum(router: Router, keyspace: Keyspace): readonly Record<string, unknown>[] {
  const shortage = keyspace.can.writeQuorum ? shortageOf(router, keyspace) : null;
  if (shortage === null) return [];
  // A placed partition gets new followers, so it need not give up its write quorum.
  const remedy =
    keyspace.partitions?.arePlaced === true && shortage.reachable === 0
      ? `Bring the followers back, or, if they are gone for good: kvorum keyspace recover ${keyspace.name} --plan`
      : quorumRemedy(shortage, router.self, keyspace.name);
  const detail = `${router.self} reaches ${shortage.reachable} of ${shortage.writeQuorum} required followers. ${remedy}`;
  return [{ keyspace: keyspace.name, detail }];
}

/** The account of a keyspace with a bound. */
export function boundViewOf({ accounts }: Router, name: string): { readonly bound?: BoundView } {
  const { options, status } = accounts.of(name);
  if (status === null) return {};
  const { isCounted, maxBytes, policy, storedBytes } = status;
  const scripts = options.boundScripts !== false;
  return { bound: { max_bytes: maxBytes, policy, scripts, stored_bytes: storedBytes, counting: !isCounted } };
}

/** The options of the keyspace's bound at this replica, which `kvorum doctor` compares. */
export function evictionOf(
  { accounts }: Router,
  name: string,
): Pick<KeyspaceView, 'bound_scripts' | 'eviction' | 'max_bytes'> {
  const { boundScripts, eviction, maxBytes } = accounts.of(name).options;
  return {
    ...(eviction !== undefined && { eviction }),
    ...(maxBytes !== undefined && { max_bytes: maxBytes }),
    ...((eviction ?? boundScripts) !== undefined && { bound_scripts: boundScripts !== false }),
  };
}
