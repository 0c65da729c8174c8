import type { ReplicaId } from '../../../base/brand.js';
import { hasLeader } from '../../../base/engines.js';
import { followersOf, type EngineStatus } from '../../../engines/engine.js';
import { isMet, majority, requirementOf, type Use } from '../../../replica/groups/common/levels.js';
import { LEVELS, type Keyspace, type Router } from '../../../replica/router.js';
import { leaderlessControlOf, membershipsOf, statusOf } from '../../../replica/routing/keyspace-admin.js';
import { shortageOf } from './semisync.js';

/** The values of `?consistency=` that can be served now. */
interface AvailableLevels {
  readonly reads: readonly string[];
  readonly writes: readonly string[];
}

const NAMES = ['eventual', 'bounded:<ms>', ...LEVELS, 'strong'] as const;
/** Read levels that a replica serves without any other. */
const HERE: ReadonlySet<string> = new Set(['eventual', 'session', 'one', 'local_one']);

/** Returns the other live members, judged by the engine's failure detection, or else by the peer links. */
function othersAlive(router: Router, { isRemote }: Keyspace, engine: EngineStatus): readonly ReplicaId[] {
  if (hasLeader(engine) && engine.role === 'leader') {
    return followersOf(engine)
      .filter(({ isAlive }) => isAlive)
      .map(({ peer }) => peer);
  }
  if (isRemote === true || hasLeader(engine)) {
    const connected = router.links().filter((link) => link.connected);
    return connected.map(({ peer }) => peer);
  }
  return engine.members.filter(({ alive }) => alive).map(({ id }) => id);
}

/** Returns the quorum sizes, leader included, for committing a write and for confirming a read. */
function neededWithLeader(
  { isRemote }: Keyspace,
  engine: EngineStatus,
  members: readonly ReplicaId[],
): { write: number; read: number } {
  // Replicas that do not hold a partition do not know its write quorum.
  if (isRemote === true || engine.engine !== 'semisync') return { write: majority(members), read: majority(members) };
  return { write: engine.writeQuorum + 1, read: members.length - engine.promises + 1 };
}

function levelsOfGroup(router: Router, group: Keyspace): AvailableLevels {
  const { engine } = statusOf(group);
  const { voters: members } = membershipsOf(group).latest.membership;
  const others = othersAlive(router, group, engine);
  const alive = members.filter((member) => member === router.self || others.includes(member));
  const regionOf = (id: ReplicaId): string | null => regionIn(router, id);
  const scope = { self: router.self, members, regionOf, racks: router.racks };
  // A remote partition is unavailable if none of its members is alive.
  if (alive.length === 0) return { reads: [], writes: [] };
  const answered = (name: string, use: Use): boolean => {
    const level = LEVELS.find((each) => each === name) ?? 'one';
    return isMet(requirementOf(level, scope, use), (member) => alive.includes(member));
  };
  if (!group.can.order) {
    const names = NAMES.filter((name) => name !== 'strong');
    return {
      writes: names.filter((name) => answered(name, 'write')),
      reads: names.filter((name) => answered(name.startsWith('bounded') ? 'all' : name, 'read')),
    };
  }
  const leader = group.leader();
  // The leader of a remote partition is unknown until it has answered, so one is assumed.
  const isLed = leader === null ? group.isRemote === true : alive.includes(leader.id);
  const { read, write } = neededWithLeader(group, engine, members);
  return {
    reads: NAMES.filter((name) => HERE.has(name) || (isLed && alive.length >= read)),
    writes:
      isLed && alive.length >= write && shortageOf(router, group) === null
        ? NAMES.filter((name) => answered(name, 'write'))
        : [],
  };
}

/** Returns the levels that every partition of the keyspace can serve. */
function availableLevels(router: Router, keyspace: Keyspace): AvailableLevels {
  const groups = (keyspace.partitions?.groups ?? [keyspace]).map((group) => levelsOfGroup(router, group));
  return {
    reads: NAMES.filter((name) => groups.every(({ reads }) => reads.includes(name))),
    writes: NAMES.filter((name) => groups.every(({ writes }) => writes.includes(name))),
  };
}

function regionIn({ replicas }: Router, id: ReplicaId): string | null {
  return replicas.find((replica) => replica.id === id)?.region ?? null;
}

/** Returns the shortest round trip to a replica that any leaderless keyspace has measured; null if none has. */
function roundTripMs({ keyspaces }: Router, id: ReplicaId): number | null {
  const all = keyspaces.flatMap((keyspace) => leaderlessControlOf(keyspace)?.roundTripMs(id) ?? []);
  return all.length === 0 ? null : Math.round(Math.min(...all) * 10) / 10;
}

function replicaDocument(router: Router, id: ReplicaId): Record<string, unknown> {
  const isSelf = id === router.self;
  const connected = isSelf || router.links().some((link) => link.peer === id && link.connected);
  return { id, connected, round_trip_ms: isSelf ? 0 : connected ? roundTripMs(router, id) : null };
}

/** Builds the /admin/regions document, for all regions or `only` one. */
export function regionsDocument(router: Router, only: string | undefined): Record<string, unknown> {
  const regions = [...new Set(router.replicas.map(({ region }) => region))];
  return {
    id: router.self,
    region: router.region,
    regions: regions
      .filter((region) => only === undefined || region === only)
      .map((region) => {
        const there = router.replicas.filter((replica) => replica.region === region);
        return { region, replicas: there.map(({ id }) => replicaDocument(router, id)) };
      }),
    keyspaces: router.keyspaces.map((keyspace) => ({
      keyspace: keyspace.name,
      engine: keyspace.engine,
      ...availableLevels(router, keyspace),
    })),
  };
}
