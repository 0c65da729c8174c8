import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { replicaId, type ReplicaId } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import type { IncarnationsMessage, IncarnationTable } from '../../../../../src/engines/messages.js';
import type { Command } from '../../../../../src/kv/types.js';
import {
  readReplacements,
  replacementsPut,
  type Replacements,
} from '../../../../../src/replica/control/repair/incarnations.js';
import { Replacer, type ReplacerOptions } from '../../../../../src/replica/control/repair/replacer.js';
import type { ReadWaiter, WriteWaiter } from '../../../../../src/replica/router.js';
import { FakeStore } from '../../../../fixtures/fake-store.js';

const [N1, N2, N3] = [replicaId('n1'), replicaId('n2'), replicaId('n3')];
const NO_TABLE: IncarnationTable = { epoch: 0, replicas: [] };
const REFUSAL = { asks: true, refusal: 'no majority' };

function tableOf(id: ReplicaId, folder: string, retired: string, epoch = 1): IncarnationTable {
  return { epoch, replicas: [{ id, folder, retired: [retired] }] };
}

/** The surroundings of the Replacer of n1, whose directory is `own`. Peers are known with `old`, and present `new`. */
class Bench {
  readonly replacer: Replacer;
  readonly events: string[] = [];
  readonly sent: Partial<IncarnationsMessage>[] = [];
  readonly store = new FakeStore();
  /** The ReadIndex requests that await a quorum. */
  readonly reads: ReadWaiter[] = [];
  readonly raft = { role: 'leader', hasQuorumContact: (): boolean => true };
  readonly admission = {
    open: true,
    foldersOf: () => ['old'],
    onDisowned: (): boolean => false,
    shutsOut: (): boolean => false,
    onRefused: () => this.events.push('refused'),
  };
  readonly links = {
    quarantined: [] as ReplicaId[],
    connected: [N3],
    isQuarantined: (peer: ReplicaId): boolean => this.links.quarantined.includes(peer),
    isUp: (): boolean => true,
    folderOf: (): string => 'new',
    lacksTable: (): boolean => false,
    sendTable: (to: ReplicaId, fields: object) => this.sent.push({ to, ...fields }),
  };
  readonly storage = {
    folder: 'own',
    formation: { prepared: [] as object[] },
    repair: { incarnations: NO_TABLE, rebuildsAll: false },
    recordRepair: (repair: { incarnations: IncarnationTable; rebuildsAll: boolean }): void => {
      this.storage.repair = repair;
      this.events.push('recorded');
    },
  };

  constructor(options: Partial<ReplacerOptions> = {}) {
    const { admission, events, links, raft, reads, storage, store } = this;
    const system = {
      raft,
      reader: store,
      get revision() {
        return store.revision;
      },
      memberships: { committed: { membership: { voters: [N1, N2, N3] } } },
      reads: { read: (waiter: ReadWaiter) => reads.push(waiter) },
      writes: { submit: (command: Command, waiter: WriteWaiter) => waiter.onResult(0, store.apply(command)) },
    };
    this.replacer = new Replacer({
      self: N1,
      isAuto: true,
      isStuck: () => true,
      replacementsMax: undefined,
      storage: storage as never,
      links: links as never,
      clock: { wallMs: () => 0 } as never,
      logger: silentLogger,
      admission: () => admission as never,
      system: () => system as never,
      isEmpty: () => true,
      isLearner: () => false,
      onAdmitted: () => undefined,
      isRebuilt: () => false,
      isRebuildStuck: () => false,
      holdsOnlyCopy: () => null,
      onAdmitting: () => events.push('admitting'),
      onAdopted: (peers) => events.push(`adopted [${peers.join()}]`),
      onRetiring: () => events.push('retiring'),
      onRetired: () => events.push('retired'),
      ...options,
    });
  }

  get record(): Replacements {
    return readReplacements(this.store);
  }

  commit(change: Partial<Replacements>): void {
    this.store.apply({ operations: [replacementsPut({ ...this.record, ...change })] });
  }

  /** Delivers a table from n2. */
  hear(fields: Partial<IncarnationsMessage>): this {
    this.replacer.onTable({
      type: 'incarnations',
      from: N2,
      to: N1,
      asks: false,
      claims: false,
      refusal: '',
      ...NO_TABLE,
      ...fields,
    });
    return this;
  }

  /** Connects n2 with an unknown directory. */
  meet(claims = true): this {
    this.links.quarantined = [N2];
    this.hear({ claims }).replacer.check();
    return this;
  }

  async confirm(): Promise<void> {
    for (const waiter of this.reads.splice(0)) waiter.onReadable(0, this.store);
    await setImmediate();
  }
}

t.test('an empty directory claims its name only while it is refused', async (t) => {
  const claims = (bench: Bench): unknown[] => [bench.hear(REFUSAL).sent[0]?.claims, bench.replacer.waitsBecause];
  t.strictSame(claims(new Bench()), [true, 'no majority']);
  t.strictSame(claims(new Bench({ isEmpty: () => false })), [false, null], 'not with log entries');
  t.strictSame(claims(new Bench({ isAuto: false })), [false, null], 'not without repair.auto');
  t.strictSame(claims(new Bench().hear(tableOf(N1, 'own', 'old'))), [false, null], 'not once it is admitted');
  const founder = new Bench();
  founder.storage.formation.prepared.push({ id: N1 });
  t.strictSame(claims(founder), [false, null], 'not after it has prepared a cluster');
  t.strictSame(new Bench().hear({ asks: true }).sent, [{ to: N2, claims: false }], 'not without a refusal');
});

t.test('a learner with entries claims its name only in the cluster of these entries', async (t) => {
  const claims = (known: string, isLearner = true, table = NO_TABLE): unknown => {
    const bench = new Bench({ isEmpty: () => false, isLearner: () => isLearner });
    bench.admission.foldersOf = () => [known];
    return bench.hear({ ...REFUSAL, ...table }).sent[0]?.claims;
  };
  t.equal(claims('new'), true);
  t.equal(claims('foreign'), false);
  t.equal(claims('new', false), false, 'not as a voter');
  t.equal(claims('new', true, tableOf(N1, 'other', 'own')), false, 'not once it is retired');
});

t.test('a table is adopted only if it is known to be of this cluster', async (t) => {
  const ofThird = tableOf(N3, 'new', 'old');
  t.strictSame(new Bench().hear(ofThird).events, ['recorded', 'adopted [n3]']);
  t.strictSame(new Bench().meet().hear(ofThird).events, [], 'not from a quarantined peer');
  t.strictSame(new Bench().meet().hear(tableOf(N2, 'new', 'foreign')).events, [], 'even if it names that peer');
  t.strictSame(
    new Bench().meet().hear(tableOf(N2, 'new', 'old')).events,
    ['recorded', 'adopted [n2]'],
    "unless it retires the peer's known directory",
  );
  const outsider = new Bench();
  outsider.admission.open = false;
  t.strictSame(outsider.hear(ofThird).events, [], 'not before this replica is admitted');
  const disowned = new Bench();
  disowned.admission.onDisowned = () => true;
  t.strictSame(disowned.hear({ ...ofThird, ...REFUSAL }).events, [], 'not in a second cluster');
});

t.test('a table must continue the known one', async (t) => {
  const known = tableOf(N3, 'new', 'old', 2);
  const bench = new Bench().hear(known);
  for (const table of [tableOf(N3, 'newer', 'new', 1), tableOf(N3, 'foreign', 'old', 3)])
    t.strictSame(bench.hear(table).storage.repair, { incarnations: known, rebuildsAll: false });
});

t.test('admission and retirement are prepared, then recorded, then acted on', async (t) => {
  const [admitted, retired] = [new Bench(), new Bench()];
  for (const { admission } of [admitted, retired]) admission.open = false;
  t.strictSame(admitted.hear(tableOf(N1, 'own', 'old')).events, ['admitting', 'recorded', 'adopted []']);
  t.strictSame([admitted.replacer.isReplacement, admitted.storage.repair.rebuildsAll], [true, true]);
  t.strictSame(retired.hear(tableOf(N1, 'new', 'own')).events, ['retiring', 'recorded', 'retired']);
  t.equal(retired.replacer.isReplacement, false);
});

t.test('the leader grants a claim once a quorum has confirmed it', async (t) => {
  const bench = new Bench().meet();
  bench.replacer.check();
  t.strictSame([bench.reads.length, bench.record.table], [1, NO_TABLE]);
  await bench.confirm();
  t.strictSame([bench.record.table, bench.record.rebuilding], [tableOf(N2, 'new', 'old'), N2]);
  bench.replacer.check();
  t.strictSame(bench.events, ['recorded', 'adopted [n2]']);
});

t.test('no claim is granted if its conditions end during the confirmation', async (t) => {
  const changes: Record<string, (bench: Bench) => unknown> = {
    'no quorum answers': ({ reads }) => reads.pop()?.onError(0, new KvorumError('no_leader')),
    'the leader is deposed': ({ raft }) => (raft.role = 'follower'),
    'the quorum is lost': ({ raft }) => (raft.hasQuorumContact = () => false),
    'the system group changes': ({ store }) => store.put('other', Buffer.from('1'), 0),
    'the claimant leaves': ({ links }) => (links.quarantined = []),
    'the claimant has yet another directory': ({ links }) => (links.folderOf = () => 'newer'),
  };
  for (const [name, change] of Object.entries(changes)) {
    const bench = new Bench().meet();
    change(bench);
    await bench.confirm();
    t.strictSame(bench.record.table, NO_TABLE, name);
  }
});

t.test('a claim waits for an obstacle, which the claimant is told', async (t) => {
  const held = new Bench({ holdsOnlyCopy: () => 'an obstacle' }).meet();
  t.strictSame(held.sent, [{ to: N2, asks: true, refusal: 'an obstacle' }]);
  const second = new Bench({ isRebuildStuck: () => true });
  second.commit({ rebuilding: N3 });
  t.matchStrict(second.meet().replacer.waiting[0]?.reason, /^n3 is still being rebuilt.*keyspace recover --plan/);
  for (const bench of [held, second, new Bench().meet(false)]) {
    await bench.confirm();
    t.strictSame(bench.record.table, NO_TABLE);
  }
});

t.test('a grant continues the adopted table if the record is older', async (t) => {
  const bench = new Bench().hear(tableOf(N3, 'new', 'old', 5)).meet();
  await bench.confirm();
  t.hasStrict(bench.record.table, { epoch: 6, replicas: [{ id: N3 }, { id: N2 }] });
});

t.test('a replacement reports the end of its rebuild', async (t) => {
  for (const isRebuilt of [false, true]) {
    const bench = new Bench({ isRebuilt: () => isRebuilt });
    bench.commit({ table: tableOf(N1, 'own', 'old'), rebuilding: N1 });
    bench.replacer.check();
    bench.replacer.check();
    t.strictSame([bench.record.rebuilding, bench.replacer.isBusy], isRebuilt ? [null, false] : [N1, true]);
  }
});

t.test('the table is repeated until a peer has confirmed it', async (t) => {
  const { links, replacer, sent } = new Bench();
  for (const lacksTable of [true, false]) {
    links.lacksTable = () => lacksTable;
    replacer.check();
  }
  t.strictSame(sent, [{ to: N3, asks: true }]);
});
