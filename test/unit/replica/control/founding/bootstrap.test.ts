import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { replicaId, type ReplicaId } from '../../../../../src/base/brand.js';
import { createPrng } from '../../../../../src/base/prng.js';
import { Bootstrap, type BootstrapReport } from '../../../../../src/replica/control/founding/bootstrap.js';
import type { BootstrapRecord, FirstReplica } from '../../../../../src/storage/storage.js';
import { admissionText } from '../../../../../src/wire/handshake.js';

const [N1, N2, N3, N4] = ['n1', 'n2', 'n3', 'n4'].map(replicaId) as [ReplicaId, ReplicaId, ReplicaId, ReplicaId];
const FIRST = [N1, N2, N3];
const LIST: readonly FirstReplica[] = FIRST.map((id) => ({ id, folder: `${id}-1` }));

interface Options {
  readonly first?: readonly ReplicaId[];
  readonly folder?: string;
  readonly later?: readonly ReplicaId[];
  readonly joining?: boolean;
  readonly record?: BootstrapRecord | null;
}

function formation(self: ReplicaId, options: Options = {}): Bootstrap {
  const { first = FIRST, folder = `${self}-1`, joining = false, later = [], record = null } = options;
  return new Bootstrap({ self, folder, first, later, joining, record });
}

function record(list: readonly FirstReplica[], formed: boolean): BootstrapRecord {
  return { prepared: list, formed, joining: false };
}

/** Makes durable what there is to be; returns how often. */
function settle(one: Bootstrap): number {
  let times = 0;
  for (let next = one.next(); next !== null; next = one.next(), times++) one.onRecorded(next);
  return times;
}

function exchange(...all: readonly Bootstrap[]): void {
  const ids = all.map((one) => one.report(N1).from);
  for (const one of all)
    for (const [at, other] of all.entries()) if (other !== one) other.onMessage(one.report(ids[at] as ReplicaId));
}

t.test('three replicas form in two phases, and not before all have said so', async (t) => {
  const [a, b, c] = [formation(N1), formation(N2), formation(N3)];
  t.equal(settle(a), 0, 'alone nothing happens');
  t.strictSame(a.missing, [N2, N3]);
  exchange(a, b);
  t.equal(settle(a), 0, 'a majority is not enough');
  t.strictSame(a.missing, [N3]);
  exchange(a, b, c);
  t.equal(settle(a), 1, 'phase 1: every folder is known');
  t.strictSame(a.report(N2), { from: N1, to: N2, replicas: LIST, prepared: true, formed: false });
  t.notOk(a.done);
  t.equal(settle(b), 1);
  exchange(a, b, c);
  t.equal(settle(a), 0, 'the third has not made it durable');
  t.strictSame(a.missing, [N3]);
  t.equal(settle(c), 2, 'which knows that all others have: phase 2');
  t.ok(c.done);
  a.onMessage(c.report(N1));
  t.equal(settle(a), 1);
  t.ok(a.done);
  t.strictSame(a.prepared, LIST);
  t.equal(a.blocker, null);
});

t.test('nothing is said before it is durable', async (t) => {
  const [a, b, c] = [formation(N1), formation(N2), formation(N3)];
  exchange(a, b, c);
  t.hasStrict(a.next(), { prepared: LIST });
  t.matchStrict(a.report(N2), { prepared: false }, 'the disk has not confirmed it');
});

t.test('no cluster is formed before the joining replicas of the topology are asked', async (t) => {
  const founder = (): Bootstrap => formation(N1, { first: [N1], later: [N2, N3] });
  const fresh = formation(N2, { first: [N1], joining: true });
  settle(fresh);

  const asking = founder();
  asking.onMessage(fresh.report(N1));
  t.equal(settle(asking), 0, 'a silent replica may be cut off');
  t.strictSame(asking.silent, [N3]);
  asking.onAbsent(N3, true);
  t.equal(settle(asking), 1);
  t.ok(asking.hasFormedAlone);

  const wiped = founder();
  wiped.onAbsent(N3, true);
  wiped.onMessage({ ...fresh.report(N1), members: LIST.map((info) => ({ ...info, peer: null })) });
  t.equal(settle(wiped), 0, 'a joining replica is in a cluster with it');
  t.matchStrict(wiped.blocker, /n2 is in a cluster with n1/);

  const stranger = founder();
  stranger.onMessage({ ...fresh.report(N1), members: [{ id: N2, folder: 'n2-1', peer: null }] });
  settle(stranger);
  t.ok(stranger.joined, 'a cluster exists without it, so it waits to be added');
});

t.test('one replica on its own, and one that joins', async (t) => {
  const alone = formation(N1, { first: [N1] });
  t.strictSame(alone.next(), record([{ id: N1, folder: 'n1-1' }], true), 'at once, with one write');
  const joins = formation(N4, { joining: true });
  t.equal(settle(joins), 1);
  t.ok(joins.done && joins.joined);
  t.strictSame(joins.prepared, []);
});

t.test(
  'data directories from before bootstraps were recorded are formed, and report their names to each other',
  async (t) => {
    const [old, other] = [formation(N1, { record: record([], true) }), formation(N2, { record: record([], true) })];
    t.ok(old.done);
    t.equal(settle(old), 1, 'the list is written down, so that a later topology does not change it');
    const unknown = LIST.map(({ id, folder }) => ({ id, folder: id === N1 ? folder : null }));
    t.strictSame(old.prepared, unknown);
    t.notOk(old.accepts(N2, 'n2-1'), 'nothing counts that comes from a disk that may be another');
    t.ok(old.accepts(N2, null), 'an older version cannot say');
    settle(other);
    old.onMessage(other.report(N1));
    t.equal(settle(old), 1, 'its name is known from now on, and durable');
    t.ok(old.accepts(N2, 'n2-1'));
    t.strictSame(old.prepared[1], { id: N2, folder: 'n2-1' });
    for (const wiped of [formation(N3, { folder: 'n3-2' }), formation(N3, { folder: 'n3-2', joining: true })]) {
      settle(wiped);
      old.onMessage(wiped.report(N1));
      t.equal(settle(old), 0);
      t.notOk(old.accepts(N3, 'n3-2'), 'a wiped disk cannot say that it is formed, whatever its topology says');
      wiped.onMessage(old.report(N3));
      t.matchStrict(wiped.blocker, /n1 has formed the cluster with .*n3.* wiped/);
    }
  },
);

t.test('data directories that a member has refused never bootstrap a cluster (rule M4)', async (t) => {
  // All first replicas were wiped and replaced, one after the other, and their processes still run.
  const wiped = FIRST.map((id) => formation(id, { folder: `${id}-2` }));
  const [first] = wiped;
  const text = admissionText('foreign_folder', 'n2', 'n1');
  first?.onRefused(text);
  t.equal(settle(assertDefined(first, 'n1')), 1, 'and remembers it');
  exchange(...wiped);
  for (const each of wiped) settle(each);
  exchange(...wiped);
  for (const each of wiped) t.notOk(each.done);
  t.matchStrict(first?.blocker, /n2 knows replica n1 with another data directory.*member replace/);
  t.equal(first?.blocker?.split('under a new id').length, 2, 'says once what to do');
  const refused = text;
  const again = formation(N1, { folder: 'n1-2', record: { ...record([], false), refused } });
  exchange(again, ...wiped.slice(1));
  t.equal(settle(again), 0);
  t.notOk(again.done, 'nor after a restart');
});

t.test('a wiped disk is reported by the formed replicas (rule M4)', async (t) => {
  const wiped = formation(N1, { folder: 'n1-2' });
  const [b, c] = [formation(N2, { record: record(LIST, true) }), formation(N3, { record: record(LIST, true) })];
  exchange(wiped, b, c);
  t.equal(settle(wiped), 0);
  t.matchStrict(
    wiped.blocker,
    /n2 has formed the cluster with another data directory of n1: its disk was wiped.*member replace/,
  );
});

t.test(
  'the hole that the bootstrap closes: a wiped replica and one that never ran cannot form without the third',
  async (t) => {
    // n1 and n2 served writes; n3 never ran, n1 is wiped, n2 is down: two fresh replicas of three meet.
    const [wiped, fresh] = [formation(N1, { folder: 'n1-2' }), formation(N3)];
    for (let round = 0; round < 5; round++) {
      exchange(wiped, fresh);
      t.equal(settle(wiped) + settle(fresh), 0);
    }
    t.strictSame(fresh.missing, [N2]);
    const formed = formation(N2, { record: record([], true) });
    settle(formed); // As an upgraded folder, which admits everybody.
    exchange(wiped, fresh, formed);
    t.equal(settle(wiped) + settle(fresh), 0);
    t.matchStrict(wiped.blocker, /another data directory of n1/);
  },
);

t.test('a disk that is wiped during the bootstrap stops it, and both sides say so', async (t) => {
  const prepared = formation(N2, { record: record(LIST, false) });
  const wiped = formation(N1, { folder: 'n1-2' });
  const third = formation(N3);
  prepared.noteDirectory(N1, 'n1-2');
  t.matchStrict(prepared.blocker, /n1 came with another data directory.*first start of the cluster/);
  exchange(wiped, prepared, third);
  t.equal(settle(wiped) + settle(prepared) + settle(third), 0, 'a prepared list is never changed');
  t.matchStrict(wiped.blocker, /n2 has prepared to form the cluster with another data directory of n1/);
  t.matchStrict(third.blocker, /n2 has prepared to form the cluster with another data directory of n1/);
  prepared.noteDirectory(N1, 'n1-1');
  prepared.onMessage(formation(N1).report(N2));
  t.equal(prepared.blocker, null, 'the old disk is back');
});

t.test('before anything is prepared a wiped disk does no harm', async (t) => {
  const [a, b, c] = [formation(N1), formation(N2), formation(N3)];
  exchange(a, b);
  b.onPeerDown(N1);
  t.strictSame(b.missing, [N1, N3], 'a disconnected replica is not counted on');
  const wiped = formation(N1, { folder: 'n1-2' });
  for (let round = 0; round < 3; round++) {
    exchange(wiped, b, c);
    for (const one of [wiped, b, c]) settle(one);
  }
  t.ok(wiped.done && b.done && c.done);
});

t.test('topologies that differ do not form, and say how (rule F5)', async (t) => {
  const [a, b] = [formation(N1), formation(N2, { first: [N1, N2] })];
  exchange(a, b, formation(N3));
  t.equal(settle(a) + settle(b), 0);
  t.matchStrict(a.blocker, /topologies differ: n2 is to form the cluster of n1, n2, n1 of n1, n2, n3/);
  t.matchStrict(b.blocker, /topologies differ/);
});

t.test('a replica that a cluster was formed without joins it, whatever its topology says', async (t) => {
  const late = formation(N4, { first: [...FIRST, N4] });
  late.onMessage(formation(N2, { record: record(LIST, true) }).report(N4));
  t.equal(settle(late), 1);
  t.ok(late.joined && late.done);
  t.equal(late.blocker, null);
  const added = formation(N4, { first: [...FIRST, N4] });
  added.onMessage(formation(N2, { joining: true, record: { prepared: [], formed: false, joining: true } }).report(N4));
  t.equal(settle(added), 0, 'n2 came later itself, and cannot say what the cluster was formed of');
  added.onAdded();
  t.equal(settle(added), 1);
  t.ok(added.joined);
  const wiped = formation(N1, { folder: 'n1-2' });
  wiped.onMessage(formation(N2, { record: record(LIST, true) }).report(N1));
  t.equal(settle(wiped), 0, 'n1 was among them: it has lost its votes');
  const bound = formation(N4, { first: [...FIRST, N4], record: record([...LIST, { id: N4, folder: 'n4-1' }], false) });
  bound.onMessage(formation(N2, { record: record(LIST, true) }).report(N4));
  t.equal(settle(bound), 0, 'others may have formed with what it prepared');
  t.matchStrict(bound.blocker, /n4 is not among them.*empty data directory.*member add/);
});

t.test('an older copy of a data directory does not take part', async (t) => {
  const copy = formation(N1);
  for (const other of [N2, N3]) copy.onMessage(formation(other, { record: record(LIST, true) }).report(N1));
  t.equal(settle(copy), 0, 'though the list names its folder');
  t.matchStrict(copy.blocker, /n2 has formed the cluster with this data directory of n1.*rolled back to an older copy/);
});

/** A data directory's whole history, and the replica that runs on it. */
interface Node {
  folder: string;
  record: BootstrapRecord | null;
  running: Bootstrap;
}

interface World {
  readonly nodes: Map<ReplicaId, Node>;
  readonly wire: BootstrapReport[];
  /** By folder: what was ever durable there. */
  readonly prepared: Map<string, string>;
  readonly formed: { readonly folder: string; readonly list: readonly FirstReplica[] }[];
  wipes: number;
}

function start(world: World, id: ReplicaId): void {
  const node = world.nodes.get(id) as Node;
  node.running = formation(id, { folder: node.folder, record: node.record });
}

/** A crash may come before the disk has it, or after, but before anybody else could know. */
function persist(world: World, id: ReplicaId, crash: 'before' | 'after' | null): void {
  const node = world.nodes.get(id) as Node;
  const next = node.running.next();
  if (next === null) return;
  if (crash !== 'before') {
    const list = JSON.stringify(next.prepared);
    const earlier = world.prepared.get(node.folder);
    if (earlier !== undefined && earlier !== list) throw new Error(`${node.folder} prepared twice`);
    world.prepared.set(node.folder, list);
    if (next.formed) world.formed.push({ folder: node.folder, list: next.prepared });
    node.record = next;
  }
  if (crash === null) node.running.onRecorded(next);
  else start(world, id);
}

function checkWorld({ formed, prepared }: World): void {
  for (const { list } of formed) {
    for (const { folder } of list) {
      // Never formed with a folder that did not durably prepare the same list.
      if (prepared.get(folder ?? '') !== JSON.stringify(list)) throw new Error(`${folder} had no part in it`);
    }
    for (const other of formed) {
      const same = JSON.stringify(other.list) === JSON.stringify(list);
      const apart = list.every(({ folder }) => !other.list.some((there) => there.folder === folder));
      // Never two clusters that differ, unless every single disk was wiped between them.
      if (!same && !apart) throw new Error('two clusters share a folder');
    }
  }
}

t.test('random: crashes, losses, copies, delays and wiped disks at any point (rule M4)', async (t) => {
  let formedRuns = 0;
  let blockedRuns = 0;
  for (let seed = 1; seed <= 3000; seed++) {
    const prng = createPrng(seed);
    const world: World = { nodes: new Map(), wire: [], prepared: new Map(), formed: [], wipes: 0 };
    const wipesMax = prng.between(0, 3);
    for (const id of FIRST) {
      world.nodes.set(id, { folder: `${id}-1`, record: null, running: formation(id) });
    }
    const any = (): ReplicaId => FIRST[prng.between(0, 2)] as ReplicaId;
    for (let step = 0; step < 120; step++) {
      const id = any();
      const node = world.nodes.get(id) as Node;
      const choice = prng.between(0, 99);
      if (choice < 40) world.wire.push(node.running.report(any()));
      else if (choice < 75) {
        const message = world.wire[prng.between(0, world.wire.length - 1)];
        if (message !== undefined && message.from !== message.to)
          world.nodes.get(message.to)?.running.onMessage(message);
      } else if (choice < 88) persist(world, id, null);
      else if (choice < 92) persist(world, id, prng.between(0, 1) === 0 ? 'before' : 'after');
      else if (choice < 95) start(world, id);
      else if (choice < 97) node.running.onPeerDown(any());
      else if (world.wipes < wipesMax) {
        world.wipes++;
        node.folder = `${id}-${world.wipes + 1}`;
        node.record = null;
        start(world, id);
      }
      checkWorld(world);
    }
    // A quiet end: everybody speaks, everything arrives.
    for (let round = 0; round < 4; round++) {
      exchange(...[...world.nodes.values()].map(({ running }) => running));
      for (const id of FIRST) for (let at = 0; at < 3; at++) persist(world, id, null);
    }
    checkWorld(world);
    const running = [...world.nodes.values()].map((node) => node.running);
    if (world.wipes === 0) t.ok(running.every(({ done }) => done) || t.fail(`seed ${seed}: not formed`));
    if (running.every(({ done }) => done)) formedRuns++;
    for (const one of running) {
      if (one.done) continue;
      blockedRuns++;
      if (one.blocker === null) t.fail(`seed ${seed}: blocked without a word`);
    }
  }
  t.ok(formedRuns > 500 && blockedRuns > 200, `${formedRuns} runs formed, ${blockedRuns} replicas blocked`);
});
