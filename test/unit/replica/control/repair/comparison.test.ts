import t from 'tap';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { createPrng } from '../../../../../src/base/prng.js';
import { PAGE_BYTES } from '../../../../../src/kv/page-digest.js';
import { Comparison } from '../../../../../src/replica/control/repair/comparison.js';
import type { AnyMember } from '../../../../../src/replica/groups/any-member.js';

const GROUP = groupId('default', 0);
const IDS = ['n1', 'n2', 'n3'].map(replicaId);

/** A Raft member whose every page is full, and has the hash `digest`. */
class FakeMember {
  readonly engine = 'raft';
  readonly group = GROUP;
  readonly reader = { closed: 0 };
  readonly stats = { snapshotsReceived: 0, integrityMismatches: 0 };
  readonly logEnd = { index: 5, term: 1 };
  readonly memberships = { committed: { index: 0 }, latest: { index: 0, membership: { voters: IDS, outgoing: [] } } };
  isLeader = false;
  afterEntry: (() => void) | null = null;
  appliedIndex = 5;
  appliedTerm = 1;
  digest = 7;
  pages = 1;
  hashed = 0;
  isUp = true;
  damage: string | null = null;
  withholdsState = false;

  digestPage(start: string): object {
    this.hashed++;
    const next = Number(start) + 1;
    return { digest: this.digest, versions: [], next: next < this.pages ? String(next) : null, costBytes: PAGE_BYTES };
  }
}

/** Three members, of which the first leads. Messages arrive at once. */
function group(rateBytes = 2 * 1024 * 1024) {
  const members = [new FakeMember(), new FakeMember(), new FakeMember()] as const;
  members[0].isLeader = true;
  let nowMs = 0;
  const memberOf = (at: number) => members[at] as unknown as AnyMember;
  const comparisons: Comparison[] = members.map((member, at) => {
    return new Comparison({
      self: replicaId(`n${at + 1}`),
      logger: silentLogger,
      prng: createPrng(at),
      members: new Map([[GROUP, memberOf(at)]]),
      rateBytes,
      isSound: () => member.damage === null,
      isUp: (peer) => members[IDS.indexOf(peer)]?.isUp === true,
      send: (_, message) => {
        const to = IDS.indexOf(message.to);
        comparisons[to]?.onMessage(memberOf(to), message, nowMs);
      },
      onDamaged: (_, { message }) => (member.damage = message) !== '',
    });
  });
  const tick = (): void => {
    nowMs += 25;
    for (const comparison of comparisons) comparison.tick(nowMs);
  };
  const run = (seconds: number): void => {
    for (let ticks = 0; ticks < 40 * seconds; ticks++) tick();
  };
  const damaged = () => members.map(({ damage }) => damage !== null);
  return { members, tick, run, damaged, ties: () => comparisons.map(({ ties }) => ties[0]?.peers.join() ?? '') };
}

t.test('the rate paces the pages and the rest, and 0 turns the comparison off', async (t) => {
  const [small, large, off] = [group(), group(), group(0)];
  for (const member of large.members) member.pages = 1000;
  for (const each of [small, large, off]) each.run(60);
  t.equal(small.members[1].hashed, 3);
  t.ok(Math.abs(large.members[1].hashed - (60 - 16) / 0.375) < 4, 'a third of the rate');
  t.equal(off.members[1].hashed, 0);
});

t.test('only the second comparison of a page makes the minority damaged', async (t) => {
  const { damaged, members, run, tick } = group();
  members[2].digest = 8;
  while (members[2].hashed === 0) tick();
  members[2].digest = 7;
  run(40);
  t.strictSame(damaged(), [false, false, false]);
  members[0].digest = 8;
  run(20);
  t.strictSame(damaged(), [true, false, false]);
  t.equal(members[0].damage, 'Its data differs from that of n2, n3 at log index 5');
  t.strictSame(
    members.map(({ withholdsState }) => withholdsState),
    [true, false, false],
  );
});

t.test('a member hashes when it reaches the entry, and abstains at any other', async (t) => {
  for (const [index, term, isCompared] of [
    [5, 1, true],
    [6, 1, false],
    [5, 2, false],
  ] as const) {
    const { members, tick } = group();
    const [leader, , late] = members;
    late.appliedIndex = 4;
    while (leader.hashed === 0) tick();
    t.equal(late.hashed, 0);
    Object.assign(late, { appliedIndex: index, appliedTerm: term });
    late.afterEntry?.();
    t.equal(late.hashed, Number(isCompared));
  }
});

t.test('a tie is a warning, which ends with a clean pass', async (t) => {
  const { damaged, members, run, ties } = group();
  members[2].isUp = false;
  members[1].digest = 8;
  run(40);
  t.strictSame(ties(), ['n2', 'n1', '']);
  t.strictSame(
    members.map(({ stats }) => stats.integrityMismatches),
    [2, 2, 0],
  );
  members[1].digest = 7;
  run(40);
  t.strictSame(ties(), ['', '', '']);
  t.strictSame(damaged(), [false, false, false]);
});

t.test('a member that returns decides a tie, unless a snapshot has filled it', async (t) => {
  for (const snapshotsReceived of [0, 1]) {
    const { damaged, members, run, ties } = group();
    members[2].isUp = false;
    members[1].digest = 8;
    run(20);
    members[2].isUp = true;
    members[2].stats.snapshotsReceived = snapshotsReceived;
    run(40);
    t.strictSame(damaged(), [false, snapshotsReceived === 0, false]);
    t.strictSame(ties(), snapshotsReceived === 0 ? ['', '', ''] : ['n2', 'n1', '']);
  }
});
