import { archiveWarnings, rewindWarnings } from '../api/archive-status.js';
import { groupLabel, type ReplicaId } from '../base/brand.js';
import { systemClock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import { backgroundScheduler, type Scheduler } from '../base/scheduler.js';
import { performance } from '../base/timers.js';
import type { Metrics } from '../observe/metrics.js';
import {
  certificateWarnings,
  IMPORT_REMEDY,
  WarningJudge,
  type FollowerPosition,
  type Vitals,
  type Warning,
} from '../observe/warnings.js';
import { OrderedMember } from '../replica/groups/ordered/member.js';
import type { Replica } from '../replica/loop/replica.js';
import type { Router } from '../replica/router.js';
import type { Certificates } from '../tls/certificates.js';
import type { Transport } from '../transport/transport.js';
import { partitionWarnings, rackWarnings } from './partition-warnings.js';
import { repairWarnings } from './repair-warnings.js';
import { intentOf } from '../replica/control/members/intents.js';

const POLL_MS = 5000;

export interface WarningSources {
  readonly replica: Replica;
  /** Absent where no archive can be recorded. */
  readonly router?: Router;
  readonly transport: Pick<Transport, 'status'>;
  readonly metrics: Metrics;
  readonly logger: Logger;
  readonly restarts: number;
  /** The replica's TLS certificates; null without TLS. */
  readonly certificates?: Pick<Certificates, 'infos'> | null;
  /** The full-disk monitor; absent for an in-memory replica. */
  readonly space?: { readonly left: Vitals['disk'] } | null;
  /** The full-heap monitor; absent when replicas share a heap. */
  readonly heap?: { readonly share: number } | undefined;
  readonly scheduler?: Pick<Scheduler, 'every'>;
}

/** Samples the replica's health every few seconds, and logs when each warning begins and ends. */
export class Warnings {
  readonly #sources: WarningSources;
  readonly #judge = new WarningJudge();
  readonly #stop: () => void;
  #all: readonly Warning[] = [];

  constructor(sources: WarningSources) {
    this.#sources = sources;
    this.#stop = (sources.scheduler ?? backgroundScheduler).every(POLL_MS, () => this.#poll());
    sources.metrics.onScrape((sink) => {
      for (const { name } of this.all) sink.set('kvorum_warning', 1, { name });
    });
  }

  /**
   * The active warnings. Those of certificates, repairs and bounds are computed afresh, as operators ask right after a start,
   * a reload or a repair.
   */
  get all(): readonly Warning[] {
    const others = this.#all.filter(
      ({ name }) =>
        !/^(archive_|certificate_|copy_|copies_|majority_|partitions_|keyspace_|replica_empty$|import_|founder_|address_not_|peer_not_admitted$|history_lost$)/.test(
          name,
        ),
    );
    const down = this.#expectedLinks().flatMap(({ connected, peer, via }) =>
      connected && via === undefined ? [] : peer,
    );
    const lasting = others.filter(({ name, peer = '' }) => name !== 'peer_unreachable' || down.includes(peer));
    const certificates = certificateWarnings({ certificates: this.#certificates() });
    return [...lasting, ...certificates, ...this.#ofGroups()];
  }

  #ofGroups(): readonly Warning[] {
    const { replica, router } = this.#sources;
    const { risk } = replica.note;
    return [
      ...(risk === null ? [] : [{ name: 'founder_unguarded', detail: risk } as const]),
      ...(replica.declared?.needRestart ?? []).map((keyspace): Warning => ({
        name: 'copies_missing',
        detail: `Keyspace ${keyspace} was declared again: restart ${replica.self} to open its copy`,
      })),
      ...(replica.declared?.depleted ?? []).map((keyspace): Warning => ({
        name: 'copies_missing',
        detail:
          `Keyspace ${keyspace} was declared again, and needs a quorum of the copies from before its deletion. ` +
          'If it has had no leader since, although all members run, delete it from every topology, and use another name',
      })),
      ...undeclaredWarnings(replica),
      ...admissionWarnings(replica),
      ...this.#losses(),
      ...(replica.moveGuard?.refused ?? []).map(([id, address]): Warning => ({
        name: 'address_not_followed',
        detail:
          `${id} runs at the new address ${address}, but one of its groups has no leader without it, or was deleted from a topology. Start any member that is down. ` +
          `Otherwise, only if this is the latest data directory of ${id}, put the address into one running member's topology, and restart that member. ` +
          `If the latest data directory is lost, rebuild ${id} (docs/repair.md)`,
      })),
      ...repairWarnings(replica.repair.status()),
      ...partitionWarnings(replica),
      ...rackWarnings(replica),
      ...importWarnings(replica),
      ...boundWarnings(replica),
      ...(router === undefined ? [] : rewindWarnings(router)),
      // A replica that is cut off from the system group misses the archiver's reports.
      ...(router === undefined || replica.system?.member.caughtUp === false ? [] : archiveWarnings(router)),
    ];
  }

  /** The members that have stopped with `history_lost`. `kvorum doctor` would otherwise only ask whether they run. */
  #losses(): readonly Warning[] {
    const { replica } = this.#sources;
    const losses = [...replica.members.values()].flatMap((member) =>
      member instanceof OrderedMember ? [...member.logCheck.losses] : [],
    );
    return [...new Map(losses)].flatMap(([holder, detail]) =>
      replica.cluster.ids.includes(holder) && !replica.transport.isUp(holder) ? { name: 'history_lost', detail } : [],
    );
  }

  #poll(): void {
    const { logger } = this.#sources;
    const before = new Set(this.#all.map(({ name }) => name));
    this.#all = [...this.#judge.judge(this.#vitals()), ...this.#ofGroups()];
    const ended = new Set(before);
    for (const { detail, name } of this.#all) {
      ended.delete(name);
      // FsyncMonitor has already logged `slow_disk`.
      if (!before.has(name) && name !== 'slow_disk') logger.warn(name, { detail });
    }
    for (const name of ended) logger.info('warning_ended', { warning: name });
  }

  #vitals(): Vitals {
    const { heap, metrics, replica, restarts, space } = this.#sources;
    return {
      nowMs: performance.now(),
      slowDisk: replica.disk.trouble,
      disk: space?.left ?? null,
      heapShare: heap?.share ?? null,
      blockedMs: metrics.blockedMs(),
      slowRequests: metrics.slowRequests(),
      links: this.#expectedLinks(),
      followers: [...ofRaft(replica), ...ofSemisync(replica)],
      restarts,
      certificates: this.#certificates(),
      uptimeMs: replica.uptimeMs(),
    };
  }

  /** The links that should be up: none from or to a removed replica, and none to an absent one that is neither a member nor overdue. */
  #expectedLinks(): Vitals['links'] {
    const { replica, transport } = this.#sources;
    if (replica.departure.stage === 'removed') return [];
    const { cluster, system } = replica;
    const mayBeAbsent = (peer: ReplicaId): boolean => {
      if (system === null) return false;
      if (intentOf(system.reconciler.intents, peer)?.stage === 'awaited') return system.isAwaited(peer);
      return cluster.ownStatus !== 'unknown' && !cluster.ids.includes(peer);
    };
    return transport
      .status()
      .filter(({ peer }) => !replica.addresses.isRemoved(peer))
      .filter(({ isAbsent, peer }) => !mayBeAbsent(peer) || isAbsent !== true);
  }

  #certificates(): NonNullable<Vitals['certificates']> {
    return (this.#sources.certificates?.infos ?? []).map(
      ({ authorityExpiresMs, expiresMs, file, port, problem, refused }) => {
        const leftMs = Math.min(expiresMs, authorityExpiresMs ?? expiresMs) - systemClock.wallMs();
        return { port, file, refused, problem, leftMs };
      },
    );
  }

  close(): void {
    this.#stop();
  }
}

function admissionWarnings({ admission: { refusedPeers, unfoundedBecause } }: Replica): Warning[] {
  return [
    ...refusedPeers.map((refused): Warning => ({ name: 'peer_not_admitted', ...refused })),
    ...(unfoundedBecause === null ? [] : [{ name: 'keyspace_undeclared', detail: unfoundedBecause } as const]),
  ];
}

function undeclaredWarnings(replica: Replica): Warning[] {
  const names = [...(replica.declared?.adopted.keys() ?? [])].sort();
  if (names.length === 0) return [];
  const detail =
    `the topology lacks keyspace${names.length === 1 ? '' : 's'} ${names.join(', ')}, which the cluster still serves. ` +
    'Add the declaration, and restart the replica. A keyspace ends only when it is deleted from every topology that lists it';
  return [{ name: 'keyspace_undeclared', detail }];
}

function importWarnings({ members }: Replica): Warning[] {
  const groups = [...members.values()].filter(
    (member) => member instanceof OrderedMember && member.reader.isImporting === true,
  );
  const keyspaces = new Set(groups.map(({ group }) => groupLabel(group).replace(/\/\d+$/, '')));
  const detail = `${[...keyspaces].sort().join(', ')}: no key expires or is evicted during an import --follow. ${IMPORT_REMEDY}`;
  return groups.length === 0 ? [] : [{ name: 'import_unfinished', detail }];
}

function ofRaft({ raftMembers }: Replica): FollowerPosition[] {
  return raftMembers.flatMap((member) => {
    const { group, raft } = member;
    if (raft.role !== 'leader') return [];
    const { lastIndex: last, progress } = raft.status();
    return progress.map(({ matchIndex: has, peer }) => ({
      group,
      peer,
      has,
      last,
      chunks: member.chunksAckedBy(peer),
    }));
  });
}

function ofSemisync({ semisyncMembers }: Replica): FollowerPosition[] {
  return semisyncMembers.flatMap((member) => {
    const { core, group } = member;
    if (core?.role !== 'leader') return [];
    const { followers, lastIndex: last } = core.status();
    return followers.map(({ durableIndex: has, peer }) => ({
      group,
      peer,
      has,
      last,
      chunks: member.chunksAckedBy(peer),
    }));
  });
}

function boundWarnings({ accounts }: Replica): Warning[] {
  return [...accounts.all].flatMap(({ bound, name, refusal }) => {
    if (refusal === null) return [];
    const cause =
      bound?.isSoft === true
        ? `${name} exceeds maxmemory (${bound.maxBytes} bytes), and refuses Redis writes`
        : refusal.message;
    const remedy = `delete keys, or raise the bound with kvorum keyspace alter ${name} --max-bytes`;
    return { name: 'keyspace_full', detail: `${cause}: ${remedy} (docs/cache.md)` };
  });
}
