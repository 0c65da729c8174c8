import { acknowledged, type Statistics } from '../../lab/sim/runner/statistics.js';
import type { SweepResult } from '../../lab/sim/sweep.js';
import { formatDuration } from './sim-progress.js';
import { printTable } from './table.js';

const ENDED_BY: Readonly<Record<SweepResult['endedBy'], string>> = {
  seeds: 'all seeds are done',
  violation: 'a violation',
  time: 'the time is over',
  stop: 'it was stopped',
};

/** Prints simulation statistics to stdout, with the timing of the sweep if there was one. */
export function printSummary(statistics: Statistics, sweep: SweepResult | null): void {
  const { clients } = statistics;
  const rows = [
    ['seeds', statistics.runs],
    ['simulated time', formatDuration(statistics.virtualMs)],
    ['events', statistics.events],
    ['messages', statistics.messages],
    ['operations acknowledged', acknowledged(statistics)],
    ['operations refused', clients.failed],
    ['operations unknown', clients.unknown],
    ['requests repeated', clients.retries + clients.duplicatesSent],
    ['leaders elected', statistics.elections],
    ['leaders changed', statistics.leaderChanges],
    ['checkpoints', statistics.checkpoints],
    ['snapshots installed', statistics.snapshotsInstalled],
    ['membership changes', statistics.membershipChanges],
    ['splits done', statistics.splits],
    ['replicas upgraded', statistics.upgrades],
    ['leadership transfers', statistics.transfers],
    ['crashes', statistics.crashes],
    ['power losses', statistics.powerLosses],
    ['pauses', statistics.pauses],
    ['links cut', statistics.cuts],
    ['replicas stopped by their disks', statistics.selfStops],
    ['disks damaged', statistics.damagedDisks],
    ['syncs lost', statistics.lostSyncs],
    ['disks that lied and lost power', statistics.lyingDisks],
    ['logs of them that were refused', statistics.liesNoticed],
    ['starts refused', statistics.refusedStarts],
    ...(statistics.leaderless.gossipRounds > 0 ? leaderlessRows(statistics) : []),
    ...(statistics.semisync.epochs > 0 ? semisyncRows(statistics) : []),
    ...workloadRows(statistics),
    ...(Object.values(statistics.repair).some((count) => count > 0) ? repairRows(statistics) : []),
    ['seeds with hardly an operation', statistics.poorRuns],
    ['keys undecided', statistics.undecidedKeys],
  ].map(([name, value]) => [String(name), String(value)]);
  printTable(['what', 'count'], rows);
  if (sweep === null) return;
  const { endedBy, violations, wallMs } = sweep;
  const ratio = wallMs > 0 ? statistics.virtualMs / wallMs : 0;
  process.stdout.write(
    `\n${statistics.runs} seeds in ${formatDuration(wallMs)}, ${ratio.toFixed(0)} times as fast as time; ` +
      `${violations.length} violations; ended because ${ENDED_BY[endedBy]}\n`,
  );
  for (const { detail, invariant, seed } of violations) {
    process.stdout.write(`seed ${seed}: ${invariant}: ${detail}\n`);
  }
}

function leaderlessRows({ excused, leaderless }: Statistics): (readonly [string, number])[] {
  return [
    ['gossip rounds', leaderless.gossipRounds],
    ['batches sent', leaderless.batchesSent],
    ['batches sent for nothing', leaderless.duplicates],
    ['full syncs', leaderless.fullSyncs],
    ['writer ids renewed', leaderless.renewals],
    ['disks wiped', leaderless.wipes],
    ['disks rolled back', leaderless.rollbacks],
    ['batches lost with all their disks', leaderless.lostBatches],
    ['concurrent values overwritten', leaderless.conflicts],
    ['tombstones collected', leaderless.tombstonesCollected],
    ['requests that waited for a session', leaderless.waits],
    ['sessions refused', leaderless.refusals],
    ['reads repaired', leaderless.readRepairs],
    ['states compared', leaderless.rootsCompared],
    ['merged keys compared with the specification', leaderless.mergedKeys],
    ['inconclusive seeds: faults outside the fault model', excused],
  ];
}

function semisyncRows({ semisync }: Statistics): (readonly [string, number])[] {
  return [
    ['epochs', semisync.epochs],
    ['write quorums changed', semisync.quorumChanges],
    ['promotions by an operator', semisync.promotions],
    ['of these by force, with too few promises', semisync.forced],
    ['seeds in which that may have lost something', semisync.lossyRuns],
    ['acknowledged entries lost by it', semisync.lost],
    ['entries discarded and reported', semisync.discarded],
    ['logs replaced as a whole', semisync.rebuilds],
    ['writes refused for lack of followers', semisync.notEnough],
    ['strong reads not confirmed', semisync.unconfirmed],
    ['bounded reads', semisync.boundedReads],
    ['bounded reads refused', semisync.tooStale],
    ['states compared', semisync.digests],
  ];
}

function workloadRows(statistics: Statistics): (readonly [string, number])[] {
  if (statistics.calm.messages + statistics.calm.lastingFaults > 0) return calmRows(statistics);
  return Object.values(statistics.mixed).some((count) => count > 0) ? mixedRows(statistics) : [];
}

function calmRows({ calm }: Statistics): (readonly [string, number])[] {
  return [
    ...Object.entries(calm.operations).map(([name, count]) => [`planned: ${name}`, count] as const),
    ['operations begun during another', calm.overlaps],
    ['lasting faults avoided', calm.lastingFaults],
    ['reconnections', calm.reconnections],
    ['messages heard', calm.messages],
    ['requests that took over a second', calm.pauses],
  ];
}

function mixedRows({ members, mixed, revert }: Statistics): (readonly [string, number])[] {
  return [
    ['keyspaces dropped', mixed.drops],
    ['partitions moved', mixed.moves],
    ['replicas added', members.added],
    ['replicas removed', members.removed],
    ['replicas replaced', members.replaced],
    ['member changes that ended amid faults', members.endedInFaults],
    ['member changes withdrawn', members.withdrawn],
    ['lost hosts removed', members.deadRemoved],
    ['removals without a handover', members.givenUp],
    ['local reads that depended on a session', mixed.sessionReads],
    ['positions of a dropped keyspace refused', mixed.historiesRefused],
    ['watch events', mixed.watchEvents],
    ['watches resumed', mixed.watchesResumed],
    ['watches compacted', mixed.watchesCompacted],
    ['locks held', mixed.locksHeld],
    ['locks lost', mixed.locksLost],
    ['transfers between accounts', mixed.transfers],
    ['keys expired', mixed.keysExpired],
    ['jobs pushed', mixed.jobsPushed],
    ['jobs popped without blocking', mixed.jobsPopped],
    ['jobs popped by blocking commands', mixed.jobsPoppedBlocking],
    ['collections renamed', mixed.collectionsRenamed],
    ['hash fields seen to expire', mixed.fieldsExpired],
    ['collections compared with their model', mixed.collectionsCompared],
    ['function libraries loaded', mixed.librariesLoaded],
    ['functions called', mixed.functionsCalled],
    ['undos', revert.undos],
    ['keys undone', revert.keysUndone],
    ['rewinds', revert.rewinds],
    ['keys rewound', revert.keysRewound],
    ['undos and rewinds that ended amid faults', revert.amidFaults],
    ['disasters: forced promotions', mixed.forcedPromotions],
    ['disasters: partitions recovered', mixed.partitionsRecovered],
    ['disasters: majorities recovered', mixed.majoritiesRecovered],
    ['disasters: restores', mixed.restores],
    ['disasters in a split', mixed.disastersInSplits],
    ['fencing tokens taken in disasters', mixed.disasterTokens],
    ['keys that a survivor has kept', mixed.keysSurvived],
  ];
}

export function summaryDocument(engine: string, sweep: SweepResult, replay: readonly string[]): unknown {
  const { endedBy, statistics, violations, wallMs } = sweep;
  return { schemaVersion: 1, engine, ok: violations.length === 0, endedBy, wallMs, violations, replay, statistics };
}

function repairRows({ repair }: Statistics): (readonly [string, number])[] {
  return [
    ['disks lost under self-repair', repair.wipes],
    ['old directories returned', repair.returns],
    ['files damaged', repair.damagedFiles],
    ['new incarnations admitted', repair.replacements],
    ['groups set aside', repair.groupsSetAside],
    ['only copies unmounted', repair.unmounts],
    ['seeds with a grown cluster', repair.grown],
    ['majorities lost', repair.outages],
    ['seeds with every copy damaged', repair.beyondRepair],
  ];
}
