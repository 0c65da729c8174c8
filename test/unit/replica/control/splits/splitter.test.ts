import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { groupId, replicaId, revision, type GroupId } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { votersOnly } from '../../../../../src/engines/raft/membership.js';
import { closingLevel } from '../../../../../src/kv/closing.js';
import { childGroupsOf, type PlacedRecord } from '../../../../../src/replica/control/metadata/records.js';
import { SPLIT_POINT } from '../../../../../src/replica/control/splits/split.js';
import type { SplitReports } from '../../../../../src/replica/control/splits/split-reports.js';
import { Splitter, type SplitterOptions } from '../../../../../src/replica/control/splits/splitter.js';

const VOTERS = ['n1', 'n2', 'n3'].map(replicaId);
const CREATED = revision(1);

function recordOf(engine: string, isHeld: boolean, reported: Partial<SplitReports> = {}): PlacedRecord {
  const reports = {
    copied: [],
    holding: [],
    settled: {},
    memberships: {},
    prepared: {},
    closed: [],
    keys: [],
    ...reported,
  };
  const splitting = { isHeld, mayRollBack: true, reports };
  const config = { name: 'likes', engine, partitions: 1 };
  return { config, database: 99, created: CREATED, revision: isHeld ? 3 : 2, splitting } as unknown as PlacedRecord;
}

/** The splitter of n1, which leads the system group. */
function splitterOf(options: Partial<SplitterOptions> = {}) {
  const reports: string[] = [];
  const down = new Set<string>();
  const reasons: string[] = [];
  const splitter = new Splitter({
    self: VOTERS[0],
    members: new Map(),
    store: {
      leads: true,
      report: (_record: PlacedRecord, { kind }: { kind: string }) => Promise.resolve(reports.push(kind)),
      cancelSplit: (_record: PlacedRecord, reason: string) => Promise.resolve(reasons.push(reason) > 0),
    },
    logger: { warn: () => undefined },
    clock: { monotonicMs: () => 0 },
    electionMs: 300,
    isUp: (id: string) => !down.has(id),
    forwarded: () => 0,
    isRoutingWrites: () => false,
    clusterMembership: () => votersOnly(VOTERS),
    ...options,
  } as unknown as SplitterOptions);
  /** Why it has rolled back by then. */
  const at = (nowMs: number, record: PlacedRecord): string => {
    splitter.check([record], nowMs);
    return reasons.join();
  };
  return { at, down, reports, splitter };
}

t.test('a hold is rolled back 0.5 s after its last step when a replica that it needs is down', async (t) => {
  const { at, down } = splitterOf();
  down.add('n3');
  at(0, recordOf('lww', true));
  const later = recordOf('lww', true, { keys: ['a report'] });
  t.equal(at(2000, later), '');
  t.equal(at(2499, later), '');
  t.matchStrict(at(2500, later), /^n3 could not be reached/);
});

t.test('a link that reconnects during a long final copy cancels no split', async (t) => {
  const { at, down } = splitterOf();
  const record = recordOf('lww', true);
  at(0, record);
  at(5000, record);
  down.add('n3');
  t.equal(at(5400, record), '');
});

t.test('it is rolled back after a minute when all are connected', async (t) => {
  const { at } = splitterOf();
  const record = recordOf('semisync', true, { prepared: { 0: VOTERS.slice(0, 2) } });
  at(0, record);
  t.equal(at(59_999, record), '');
  t.matchStrict(at(60_000, record), /^n3 made no progress/);
});

t.test('a raft split has the time to end without a replica whose link has just been closed', async (t) => {
  const { at, down } = splitterOf();
  const record = recordOf('raft', true);
  at(0, record);
  at(5000, record);
  down.add('n3');
  t.equal(at(5010, record), '');
  t.matchStrict(at(8000, record), /^n3 could not be reached/);
});

t.test('forwarded leaderless writes are taken until all replicas hold theirs, and not after a restart', async (t) => {
  const { at, splitter } = splitterOf();
  at(0, recordOf('lww', false));
  at(1, recordOf('lww', true, { holding: VOTERS.slice(0, 2) }));
  t.ok(splitter.takesForwarded(CREATED));
  at(2, recordOf('lww', true, { holding: VOTERS }));
  t.notOk(splitter.takesForwarded(CREATED));
  const restarted = splitterOf();
  restarted.at(0, recordOf('lww', true));
  t.notOk(restarted.splitter.takesForwarded(CREATED));
});

t.test('the parents stay open for writes that outlast an election, but not for ever', async (t) => {
  const { at, reports, splitter } = splitterOf({ isRoutingWrites: () => true });
  const record = recordOf('lww', true, { holding: VOTERS.slice(1) });
  const stateAt = (nowMs: number): readonly boolean[] => {
    at(nowMs, record);
    return [reports.includes('holding'), splitter.takesForwarded(CREATED)];
  };
  at(0, recordOf('lww', false));
  t.strictSame([0, 899, 900].map(stateAt), [
    [false, true],
    [false, true],
    [true, false],
  ]);
});

t.test('the forwarded requests of other keyspaces delay a hold only briefly', async (t) => {
  const { at, reports } = splitterOf({ forwarded: () => 1 });
  at(0, recordOf('raft', true));
  t.strictSame(reports, []);
  at(250, recordOf('raft', true));
  t.strictSame(reports, ['holding']);
});

for (const engine of ['raft', 'lww']) {
  t.test(`a new incarnation prepares the ${engine} children that its old directory has reported`, async (t) => {
    const parent = groupId('likes~1', 0);
    const member = {
      engine,
      group: parent,
      raft: { role: 'follower' },
      reader: { closingLevel: closingLevel(0, 2) },
      withCheckpoint: () => Promise.resolve(),
    };
    const all = { 0: VOTERS };
    const memberships = { 0: votersOnly(VOTERS) };
    const record = recordOf(engine, true, { holding: VOTERS, settled: all, prepared: all, memberships });
    const lost = new Set(childGroupsOf(record, 0));
    let onReported = (): void => undefined;
    const reported = new Promise<void>((resolve) => (onReported = resolve));
    const splitter = new Splitter({
      self: VOTERS[0],
      members: new Map([[parent, member]]),
      store: { leads: false, isCurrent: () => Promise.resolve(true), report: () => onReported() },
      storage: { checkpoint: () => ({ mark: SPLIT_POINT }) },
      isUp: () => true,
      clusterMembership: () => votersOnly(VOTERS),
      isLost: (child: GroupId) => lost.has(child),
      onPrepared: (children: readonly GroupId[]) => children.forEach((child) => lost.delete(child)),
    } as unknown as SplitterOptions);
    t.strictSame(splitter.unbacked(record), [parent], 'it is not whole before');
    splitter.check([record], 0);
    await reported;
    t.strictSame(splitter.unbacked(record), []);
  });
}

t.test('a replica whose parent is being rebuilt keeps the split in its copy phase', async (t) => {
  const reported: string[] = [];
  let isWhole = false;
  const splitter = new Splitter({
    self: VOTERS[0],
    members: new Map(),
    store: { leads: false, report: async (_: PlacedRecord, { kind }: { kind: string }) => reported.push(kind) },
    clock: { monotonicMs: () => 0 },
    serves: () => isWhole,
  } as unknown as SplitterOptions);
  const checkTwice = async (): Promise<readonly string[]> => {
    for (const _ of [1, 2]) await setImmediate(splitter.check([recordOf('raft', false)], 0));
    return reported;
  };
  t.strictSame(await checkTwice(), []);
  isWhole = true;
  t.strictSame(await checkTwice(), ['copied']);
});

t.test('children that do not open are deleted, and copied anew', async (t) => {
  const record = recordOf('raft', false);
  const damaged = new Set(childGroupsOf(record, 0));
  const reported: string[] = [];
  const member = {
    engine: 'raft',
    reader: {},
    withCheckpoint: () => Promise.resolve(),
    forgetWritten: () => undefined,
  };
  const splitter = new Splitter({
    self: VOTERS[0],
    members: new Map([[groupId('likes~1', 0), member]]),
    storage: {
      groups: () => [...damaged],
      checkpoint: (group: GroupId) => {
        if (damaged.has(group)) throw new KvorumError('checkpoint_corrupt');
        return { mark: null };
      },
      forget: async (group: GroupId) => damaged.delete(group),
    },
    store: {
      persist: () => Promise.resolve(),
      isCurrent: () => Promise.resolve(true),
      report: async (_: PlacedRecord, { kind }: { kind: string }) => reported.push(kind),
    },
    logger: { warn: () => undefined },
    clock: { monotonicMs: () => 0 },
  } as unknown as SplitterOptions);
  for (let checks = 0; checks < 4; checks++) await setImmediate(splitter.check([record], 0));
  t.strictSame([damaged.size, reported], [0, ['copied']]);
});
