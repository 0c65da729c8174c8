import { describeChange } from '../client/members.js';
import type { DeadReplicaStatus, SplitStatus, Status } from '../client/status.js';

/** The fields of GET /status that the diagnosis reads. */
export interface ExaminedStatus extends Pick<
  Status,
  | 'version'
  | 'not_ready'
  | 'warnings'
  | 'time_ms'
  | 'keyspaces'
  | 'splits'
  | 'without_write_quorum'
  | 'downtimes'
  | 'member_changes'
  | 'dead_replicas'
  | 'tombstones_held'
> {
  readonly replicas: readonly Pick<Status['replicas'][number], 'id' | 'region' | 'peer'>[];
  readonly links: readonly Pick<Status['links'][number], 'peer' | 'connected'>[];
}

/** A replica's status and the time of the request, by which clocks are compared. */
export interface Examined {
  readonly id: string;
  /** The replica's HTTP address, or null if it has none. */
  readonly node: string | null;
  /** The local wall clock at the request and the response, in Unix milliseconds. */
  readonly askedMs: number;
  readonly answeredMs: number;
  /** The replica's status, or the reason why it is unavailable. */
  readonly status: ExaminedStatus | string;
}

export interface Finding {
  /** The replica concerned, or `cluster` for several. */
  readonly replica: string;
  readonly finding: string;
  /** The problem and its remedy. */
  readonly detail: string;
}

type Answered = Examined & { readonly status: ExaminedStatus };

/** The tolerated clock offset. Clocks drive expiry, and operators correlate the logs of several replicas. */
const CLOCK_MS_MAX = 1000;

/** Diagnoses a cluster from each replica's own checks and from comparisons between replicas. */
export function findingsOf(examined: readonly Examined[]): readonly Finding[] {
  const answered = examined.filter((each): each is Answered => typeof each.status !== 'string');
  const down = downReplicas(examined, answered);
  const awaited = awaitedReplicas(examined);
  const regions = downRegions(answered, new Set([...down].filter((id) => !awaited.has(id))));
  const explained = new Set([...[...regions.values()].flat(), ...[...down].filter((id) => awaited.has(id))]);
  return [
    ...[...regions].map(regionDown),
    ...causesFirst([
      ...examined.flatMap((each) => (explained.has(each.id) ? [] : ofReplica(each, down))),
      ...absences(answered),
    ]),
    ...tombstones(answered, down),
    ...writeQuorums(answered),
    ...splits(answered, down),
    ...versions(answered),
    ...clocks(answered),
    ...addresses(answered),
    ...keyspaceOptions(answered),
    ...evictionOptions(answered),
    ...voters(answered),
  ];
}

/** The findings that show a fault: all but those of a change that only waits for the first start of its new replica. */
export function faultsAmong(findings: readonly Finding[], examined: readonly Examined[]): readonly Finding[] {
  const awaited = awaitedReplicas(examined);
  const replaced = statusesOf(examined)
    .flatMap(({ member_changes: changes }) => changes)
    .flatMap(({ id, replaced_by: successor }) => (successor !== null && awaited.has(successor) ? id : []));
  return findings.filter(({ finding, replica }) =>
    finding === 'member_joining' ? !awaited.has(replica) : finding !== 'member_leaving' || !replaced.includes(replica),
  );
}

/** The joining replicas that have yet to start. The change of a replica that is overdue, or has run and stopped, is blocked. */
function awaitedReplicas(examined: readonly Examined[]): ReadonlySet<string> {
  const statuses = statusesOf(examined);
  const linked = statuses.flatMap(({ links }) => links.flatMap(({ connected, peer }) => (connected ? peer : [])));
  const changes = statuses.flatMap(({ member_changes: own }) => own);
  return new Set(
    changes.flatMap(({ blocked, id, state }) => (state === 'joining' && !blocked && !linked.includes(id) ? id : [])),
  );
}

function statusesOf(examined: readonly Examined[]): readonly ExaminedStatus[] {
  return examined.flatMap(({ status }) => (typeof status === 'string' ? [] : status));
}

/** The findings about the cluster that one replica gives for all. The remedy of each may end the later ones. */
const OF_CLUSTER: readonly string[] = [
  'history_lost',
  'peer_not_admitted',
  'address_not_followed',
  'partitions_unavailable',
  'copies_missing',
  'majority_in_one_rack',
  'rewind_unfinished',
  'archive_behind',
  'archive_failing',
];
const OF_CHANGES: readonly string[] = ['member_change_blocked', 'member_joining', 'member_leaving'];

/** Puts the findings about the whole cluster and the membership changes before their symptoms, and drops repetitions of them. */
function causesFirst(findings: readonly Finding[]): readonly Finding[] {
  const ofCluster = OF_CLUSTER.flatMap((name) => findings.filter(({ finding }) => finding === name));
  const causes = [
    ...ofCluster.map((cause) => ({ ...cause, replica: 'cluster' })),
    ...findings.filter(({ finding }) => OF_CHANGES.includes(finding)),
  ];
  const byDetail = new Map(causes.map((cause) => [cause.detail, cause]));
  return [...byDetail.values(), ...findings.filter(({ detail }) => !byDetail.has(detail))];
}

/** The replicas that neither we nor any reachable replica can reach. Peers' warnings about them are redundant. */
function downReplicas(examined: readonly Examined[], answered: readonly Answered[]): ReadonlySet<string> {
  const links = answered.flatMap(({ status }) => status.links);
  const isApart = (id: string): boolean => {
    const own = links.filter(({ peer }) => peer === id);
    return own.length > 0 && !own.some(({ connected }) => connected);
  };
  return new Set(examined.flatMap(({ id, status }) => (typeof status === 'string' && isApart(id) ? id : [])));
}

/** The regions that have several replicas, all of them down. */
function downRegions(answered: readonly Answered[], down: ReadonlySet<string>): ReadonlyMap<string, readonly string[]> {
  const regions = new Map<string, string[]>();
  for (const { id, region } of answered[0]?.status.replicas ?? []) {
    if (region !== null) regions.set(region, [...(regions.get(region) ?? []), id]);
  }
  return new Map([...regions].filter(([, ids]) => ids.length > 1 && ids.every((id) => down.has(id))));
}

function regionDown([region, ids]: readonly [string, readonly string[]]): Finding {
  const detail = `region ${region} is down: ${ids.join(', ')} do not answer, and no other replica has a link with them. Do they run, and is the region cut off?`;
  return { replica: 'cluster', finding: 'region_down', detail };
}

function ofReplica({ id, node, status }: Examined, down: ReadonlySet<string>): Finding[] {
  if (node === null && !down.has(id)) {
    return [{ replica: id, finding: 'not_examined', detail: 'it has no HTTP address to ask' }];
  }
  if (typeof status === 'string') {
    const question = down.has(id)
      ? 'No other replica has a link with it. Does it run?'
      : `Does it run, and can this machine reach ${node}?`;
    return [{ replica: id, finding: 'no_answer', detail: `${status}. ${question}` }];
  }
  const { not_ready: failed, warnings } = status;
  const own = warnings.filter(({ name, peer }) => peer === undefined || !down.has(peer) || OF_CLUSTER.includes(name));
  return [
    ...failed.map(({ detail, name }) => ({ replica: id, finding: `not_ready: ${name}`, detail })),
    ...own.map(({ detail, name }) => ({ replica: id, finding: name, detail })),
  ];
}

const STAY_REASONS: Readonly<Record<DeadReplicaStatus['staying'][number]['reason'], string>> = {
  no_quorum:
    'too few holders are up, or none leads (start them, or in semisync, kvorum leader transfer --to <holder>; if they are gone for good, kvorum keyspace recover --plan)',
  no_replica: 'no other replica is up and not drained (kvorum member add)',
  placement_rules: 'no replica is up in a region and rack that placement allows (kvorum member add)',
};

/** The membership changes, the announced stops and the dead replicas that one replica knows of. */
export function absencesOf(status: Pick<Status, 'dead_replicas' | 'downtimes' | 'member_changes'>): Finding[] {
  const changes = status.member_changes.map((change) => ({
    replica: change.id,
    finding: change.blocked ? 'member_change_blocked' : `member_${change.state}`,
    detail: describeChange(change),
  }));
  const announced = status.downtimes.map(({ replica, until_ms: untilMs }) => {
    const detail = `it keeps its partitions until ${new Date(untilMs).toISOString()}; \`kvorum member downtime ${replica} --minutes 0\` ends that`;
    return { replica, finding: 'downtime_announced', detail };
  });
  const dead = status.dead_replicas.map(({ moving, replica, staying }) => {
    const parts = [
      ...(moving === 0
        ? []
        : [`partitions that are being copied elsewhere: ${moving} (\`kvorum rebalance --status\`)`]),
      ...staying.map(
        ({ keyspace, partitions, reason }) =>
          `partitions of ${keyspace} that stay: ${partitions}, because ${STAY_REASONS[reason]}`,
      ),
    ];
    const done = `no placed partition is left on it. If it is gone for good: \`kvorum member remove ${replica}\`, or member replace; if it returns: \`kvorum rebalance\``;
    return { replica, finding: 'replica_dead', detail: parts.join('; ') || done };
  });
  return [...changes, ...announced, ...dead];
}

/** Reports the absences as the replica with the most links sees them, since an isolated one has outdated metadata. */
function absences(answered: readonly Answered[]): Finding[] {
  const linksOf = ({ status }: Answered): number => status.links.filter(({ connected }) => connected).length;
  const [best] = answered.toSorted((one, other) => linksOf(other) - linksOf(one));
  return best === undefined ? [] : absencesOf(best.status);
}

/** Reports each member that is down and holds back the collection of tombstones. */
function tombstones(answered: readonly Answered[], down: ReadonlySet<string>): Finding[] {
  const all = answered.flatMap(({ status }) => status.tombstones_held);
  return [...down].flatMap((replica) => {
    const held = all.filter((each) => each.replica === replica);
    if (held[0] === undefined) return [];
    const names = [...new Set(held.flatMap(({ keyspaces }) => keyspaces))].join(', ');
    const detail = `the tombstones of ${names} are kept until it returns. If it is gone for good, give up the writes that only it has: ${held[0].remedy}`;
    return [{ replica, finding: 'tombstones_held', detail }];
  });
}

/**
 * Reports keyspaces without a write quorum. Only a leader's view counts, as an isolated replica sees a false shortage.
 */
function writeQuorums(answered: readonly Answered[]): Finding[] {
  const found = new Map<string, string>();
  for (const { id, status } of answered) {
    for (const { detail, keyspace } of status.without_write_quorum) {
      const { leader, leaders = {} } = status.keyspaces.find((each) => each.keyspace === keyspace) ?? {};
      if ((leader === id || id in leaders) && !found.has(keyspace)) found.set(keyspace, detail);
    }
  }
  return [...found].map(([keyspace, detail]) => ({
    replica: 'cluster',
    finding: 'no_write_quorum',
    detail: `keyspace ${keyspace} refuses writes: ${detail}`,
  }));
}

/** Reports each split in progress, as seen by the most advanced replica. */
function splits(answered: readonly Answered[], down: ReadonlySet<string>): Finding[] {
  const found = new Map<string, SplitStatus>();
  for (const split of answered.flatMap(({ status }) => status.splits)) {
    if (found.get(split.keyspace)?.holds_writes !== true) found.set(split.keyspace, split);
  }
  return [...found.values()].map(({ holds_writes: holds, keyspace, may_cancel: mayCancel, waits_for: awaited }) => {
    const names = awaited.map((id) => (down.has(id) ? `${id} (down)` : id));
    const waits = names.length === 0 ? '' : ` waits for ${names.join(', ')}, and`;
    const remedy = mayCancel
      ? `\`kvorum keyspace split ${keyspace} --cancel\` ends it`
      : 'It ends when they are back, or removed';
    const detail = `the split of keyspace ${keyspace}${waits} ${holds ? 'holds all writes' : 'lets writes go on'}. ${remedy}`;
    return { replica: 'cluster', finding: 'split_under_way', detail };
  });
}

function versions(answered: readonly Answered[]): Finding[] {
  const byVersion = grouped(answered, ({ status }) => status.version);
  if (byVersion.size < 2) return [];
  const detail = `${[...byVersion].map(([version, ids]) => `${ids.join(', ')}: ${version}`).join('; ')}. Finish the upgrade (docs/upgrading.md)`;
  return [{ replica: 'cluster', finding: 'versions_differ', detail }];
}

/** Reports clocks that are off the median by more than the tolerance, whenever in its round trip each clock was read. */
function clocks(answered: readonly Answered[]): Finding[] {
  const ahead = answered.map(({ answeredMs, askedMs, id, status: { time_ms: timeMs } }) => ({
    id,
    ms: timeMs - (askedMs + answeredMs) / 2,
    doubtMs: (answeredMs - askedMs) / 2,
  }));
  const middle = medianOf(ahead.map(({ ms }) => ms));
  // A slow response makes the median uncertain too.
  const earliest = medianOf(ahead.map(({ doubtMs, ms }) => ms - doubtMs));
  const latest = medianOf(ahead.map(({ doubtMs, ms }) => ms + doubtMs));
  return ahead.flatMap(({ doubtMs, id, ms }) => {
    if (Math.max(ms - latest, earliest - ms) - doubtMs <= CLOCK_MS_MAX) return [];
    const difference = ms - middle;
    const by = `${(Math.abs(difference) / 1000).toFixed(1)} s ${difference > 0 ? 'ahead of' : 'behind'}`;
    return [{ replica: id, finding: 'clock_differs', detail: `its clock is ${by} the others: does NTP run there?` }];
  });
}

function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? 0;
}

/** Reports replicas whose peer address differs between their peers' topologies or logs. */
function addresses(answered: readonly Answered[]): Finding[] {
  const known = new Map<string, Map<string, string[]>>();
  for (const { id, status } of answered) {
    for (const { id: other, peer } of status.replicas) {
      const byAddress = known.get(other) ?? new Map<string, string[]>();
      known.set(other, byAddress);
      const address = peer ?? 'none';
      if (byAddress.get(address)?.push(id) === undefined) byAddress.set(address, [id]);
    }
  }
  return [...known].flatMap(([replica, byAddress]) => {
    if (byAddress.size < 2) return [];
    const rows = [...byAddress].map(([address, ids]) => `${address} for ${ids.join(', ')}`);
    // An edited topology vouches for the data directory at the new address, which may be an outdated copy.
    const detail = `its peer address is ${rows.join('; ')}: make the topologies the same. If ${replica} has moved, first make sure that it runs on its latest data directory`;
    return [{ replica, finding: 'addresses_differ', detail }];
  });
}

/**
 * Reports the options of leaderless keyspaces that may differ during a rolling change, but not for good: each replica resolves
 * conflicts by its own, and without a keyspace that votes it takes the members from its own topology.
 */
function keyspaceOptions(answered: readonly Answered[]): Finding[] {
  const all = answered.flatMap(({ status }) => status.keyspaces);
  const hasVotes = all.some(
    ({ engine, partitions }) => engine === 'raft' || engine === 'semisync' || partitions !== undefined,
  );
  const fields = ['engine', 'conflicts', ...(hasVotes ? [] : ['members'])];
  return [...new Set(all.map(({ keyspace }) => keyspace))].flatMap((name) =>
    fields.flatMap((field) => {
      const valueAt = ({ status }: Answered): string =>
        [status.keyspaces.find(({ keyspace }) => keyspace === name)?.[field]]
          .flat()
          .filter((it) => typeof it === 'string')
          .toSorted()
          .join(' ');
      const byValue = grouped(
        answered.filter((each) => valueAt(each) !== ''),
        valueAt,
      );
      if (byValue.size < 2) return [];
      const rows = [...byValue].map(([value, ids]) => `${value} at ${ids.join(', ')}`);
      const detail = `keyspace ${name} has the ${field} ${rows.join('; ')}: make the topologies the same`;
      return [{ replica: 'cluster', finding: 'keyspaces_differ', detail }];
    }),
  );
}

/** Reports bounds that differ between replicas: the leader's apply, so a failover could begin to evict. */
function evictionOptions(answered: readonly Answered[]): Finding[] {
  const names = new Set(answered.flatMap(({ status }) => status.keyspaces.map(({ keyspace }) => keyspace)));
  return [...names].flatMap((name) => {
    const byOptions = grouped(answered, ({ status }) => {
      const own = status.keyspaces.find(({ keyspace }) => keyspace === name);
      return own === undefined
        ? ''
        : JSON.stringify({
            eviction: own['eviction'],
            maxBytes: own['max_bytes'],
            boundScripts: own['bound_scripts'] === false ? false : undefined,
          });
    });
    byOptions.delete('');
    if (byOptions.size < 2) return [];
    const rows = [...byOptions].map(([options, ids]) => `${options} at ${ids.join(', ')}`);
    const detail = `keyspace ${name} has ${rows.join('; ')}, and its leader's options apply: make the topologies the same`;
    return [{ replica: 'cluster', finding: 'keyspaces_differ', detail }];
  });
}

/** Reports even numbers of voters, which tolerate no more failures than one voter fewer. */
function voters(answered: readonly Answered[]): Finding[] {
  // The number of voters is about to change.
  if (answered.some(({ status }) => status.member_changes.length > 0)) return [];
  const found = new Map<string, number>();
  for (const { status } of answered) {
    for (const { engine, keyspace, membership } of status.keyspaces) {
      const { voters: ids } = (membership ?? {}) as { readonly voters?: readonly unknown[] };
      if (engine === 'raft' && ids !== undefined) found.set(keyspace, ids.length);
    }
  }
  return [...found].flatMap(([keyspace, count]) => {
    if (count === 0 || count % 2 === 1) return [];
    const detail =
      `keyspace ${keyspace} has ${count} voters, and stops when ${count / 2} are lost, as with ${count - 1}: ` +
      'add or remove one (kvorum member)';
    return [{ replica: 'cluster', finding: 'even_voters', detail }];
  });
}

function grouped(answered: readonly Answered[], by: (each: Answered) => string): Map<string, string[]> {
  const groups = new Map<string, string[]>();
  for (const each of answered) groups.set(by(each), [...(groups.get(by(each)) ?? []), each.id]);
  return groups;
}
